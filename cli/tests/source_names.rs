//! Source titles in answers while one node of the cluster is down.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{claim, key};
use api_types::json::envelope_json;
use host::clock::{NodeClock as _, SystemClock};
use model::record::{Brief, Content, Source, SourceClass};
use model::{Record, RecordBody, RecordId, acceptance};
use std::time::Duration;

/// Number of claims that cite a source which was never stored.
const UNKNOWN: u8 = 20;

fn sign(body: impl Into<RecordBody>) -> Record {
    acceptance::sign(body.into(), &[key(1)]).unwrap()
}

/// Builds a source, a claim that cites it, and claims whose sources no node has.
fn records() -> Vec<Record> {
    let plain = claim(&key(1), "test://a", "is", "so", 1);
    let plain = plain.body().assertion().unwrap();
    let source = sign(Source {
        authors: plain.authors.clone(),
        timestamp: plain.timestamp,
        title: Brief::new("Handbook").unwrap(),
        url: Brief::new("").unwrap(),
        content: Content::new("").unwrap(),
        source_class: SourceClass::Expert,
    });
    let unknown = (1..=UNKNOWN).map(|byte| RecordId([byte; 32]));
    let claims = unknown.chain([source.id()]).map(|id| {
        let mut assertion = plain.clone();
        assertion.source_hash = Some(id);
        sign(assertion)
    });
    claims.chain([source]).collect()
}

#[test]
fn a_source_that_never_came_holds_up_no_answer() {
    let mut cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let client = &cluster.clients[0];
    for record in records() {
        let body = envelope_json(record.envelope());
        let route = match record.body().assertion() {
            Some(_) => "/v1/assert",
            None => "/v1/sources",
        };
        let stored = client.post(route, &[], "application/json", &body);
        stored.unwrap().taken().unwrap();
    }
    until("each owner has the claims", || cluster.rested());

    cluster.freeze(2);
    let clock = SystemClock::start();
    let page = client.get("/v1/query", &[("subject", "test://a".to_owned())]);
    let page = page.unwrap().taken().unwrap();
    let took = clock.monotonic();
    assert!(took < Duration::from_secs(5), "it waited {took:?}");
    let sources = page["meta"]["sources"].as_object().unwrap().values();
    let titles: Vec<_> = sources.map(|source| &source["title"]).collect();
    assert_eq!(titles, ["Handbook"]);

    cluster.kill(2);
    let output = cluster.command(0, &["query", "test://a", "--csv"]);
    let [rows, said] = [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap());
    assert!(output.status.success(), "{said}");
    assert_eq!(
        said.matches("source titles may be missing").count(),
        1,
        "{said}"
    );
    assert_eq!(rows.lines().count(), 2 + usize::from(UNKNOWN), "{rows}");
    assert_eq!(rows.matches("Handbook").count(), 1, "{rows}");
    cluster.stop();
}

#[test]
fn whoever_only_cites_a_source_is_not_shown_as_that_source() {
    let cluster = ProcessCluster::start_with(1, &LONG_DEADLINES);
    let mut records = records().split_off(UNKNOWN.into());
    let plain = claim(&key(2), "test://b", "is", "so", 1);
    let mut citing = plain.body().assertion().unwrap().clone();
    citing.source_hash = records.last().map(Record::id);
    records.push(acceptance::sign(citing.into(), &[key(2)]).unwrap());
    for record in records {
        let body = envelope_json(record.envelope());
        let stored = cluster.clients[0].post("/v1/records", &[], "application/x-ndjson", &body);
        assert!(stored.unwrap().is_success());
    }
    let [own, cited] = ["test://a", "test://b"]
        .map(|subject| String::from_utf8(cluster.command(0, &["query", subject]).stdout).unwrap());
    assert!(own.contains("Handbook") && !own.contains("citing"), "{own}");
    assert!(cited.contains(", citing Handbook"), "{cited}");
}
