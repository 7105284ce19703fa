//! The default lens on three nodes: it uses the definitions and settings in force at the query's
//! time, and works with nodes and commands of earlier releases.

use crate::lens_settings::restart;
use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{claim, client, get, key, program, released};
use api_types::json::envelope_json;
use model::lens::Rule;
use serde_json::{Value, json};
use std::process::Command;

const NODES: usize = 3;
const QUESTION: &str = "subject=geo://CM&predicate=capital";

/// Writes claims by five authors. Three state Yaoundé, in two spellings; the fifth has the newest
/// claim.
fn write_claims(cluster: &ProcessCluster) {
    let values = ["Yaoundé", "Yaounde", "Yaoundé", "Douala", "Douala"];
    for (author, value) in (1..).zip(values) {
        let timestamp = 1 + u64::from(author == 5);
        let record = claim(&key(author), "geo://CM", "capital", value, timestamp);
        let body = envelope_json(record.envelope());
        until("a claim is stored", || {
            let stored = cluster.clients[1].post("/v1/assert", &[], "application/json", &body);
            stored.and_then(|reply| reply.taken()).map(drop)
        });
    }
    until("each owner has the claims", || cluster.rested());
}

/// Queries a node, and returns the response both raw and parsed.
fn reply(cluster: &ProcessCluster, node: usize, terms: &str) -> (String, Value) {
    let url = format!("{}/v1/query?{QUESTION}{terms}", cluster.urls()[node]);
    let mut text = String::new();
    until("the node answers", || {
        let (status, body) = get(&client(), &url);
        text = body;
        (status == 200).then_some(()).ok_or(text.clone())
    });
    let parsed = serde_json::from_str(&text).unwrap();
    (text, parsed)
}

/// Returns the raw text of a query's `result`, for byte-wise comparison.
fn result(cluster: &ProcessCluster, node: usize, terms: &str) -> String {
    let (text, _) = reply(cluster, node, terms);
    text.rsplit_once(",\"meta\":").unwrap().0.to_owned()
}

/// Waits until a time after all writes so far is stable on every node, and returns it as an `as_of`
/// parameter.
fn stable_time(cluster: &ProcessCluster) -> String {
    let stamp = |node, name: &str| {
        let (_, page) = reply(cluster, node, "");
        page["meta"][name].as_str()?.parse::<model::Stamp>().ok()
    };
    let now = (0..NODES).filter_map(|node| stamp(node, "as_of")).max();
    until("the time is stable", || {
        let record = claim(&key(9), "other://a", "is", "so", now.unwrap().ms());
        let body = envelope_json(record.envelope());
        drop(cluster.clients[1].post("/v1/assert", &[], "application/json", &body));
        let is_stable = (0..NODES).all(|node| stamp(node, "stable_at") >= now);
        is_stable.then_some(()).ok_or("not yet")
    });
    format!("&as_of={}", now.unwrap())
}

fn until_all_answer(cluster: &ProcessCluster, lens: &str, value: &str) {
    for node in 0..NODES {
        until("the default answer", || {
            let (text, page) = reply(cluster, node, "");
            let answer = &page["result"]["answers"][0];
            let lenses = [&answer["lens"], &page["meta"]["lens"]];
            let is_it = lenses == [lens; 2] && answer["winner"]["object"]["value"] == value;
            is_it.then_some(()).ok_or(text)
        });
    }
}

#[test]
fn the_default_follows_settings_and_definitions_and_past_answers_stay() {
    let cluster = ProcessCluster::start_with(NODES, &LONG_DEADLINES);
    write_claims(&cluster);
    until_all_answer(&cluster, "evidence", "Yaoundé");
    let (_, page) = reply(&cluster, 0, "");
    let answer = &page["result"]["answers"][0];
    let counts = ["supporting", "opposing", "confidence", "confidence_kind"];
    let counts = counts.map(|name| answer[name].clone());
    assert_eq!(counts, [json!(2), json!(2), json!(0.6), json!("share")]);
    assert_eq!(answer["values"][0]["variants"][0]["value"], "Yaounde");
    let explanation = answer["explanation"].as_str().unwrap();
    assert!(explanation.contains("3 of 5 sources"), "{explanation}");
    let (_, exact) = reply(&cluster, 0, "&compare=exact");
    assert_eq!(exact["result"]["answers"][0]["tie"], true);
    let past = stable_time(&cluster);
    let before = result(&cluster, 0, &past);

    cluster.done(0, &["settings", "set", "--default-lens", "authority"]);
    until_all_answer(&cluster, "authority", "Douala");
    let file = cluster.folder().join("curator.key");
    let file = file.to_str().unwrap();
    cluster.done(0, &["keygen", "--out", file]);
    cluster.done(0, &["curator", "add", file]);
    let lens = "vote_aware_consensus";
    cluster.done(
        0,
        &["predicate", "set", "capital", "--lens", lens, "--key", file],
    );
    until_all_answer(&cluster, lens, "Yaoundé");
    cluster.done(
        0,
        &["gold", "add", "--key", file, "geo://CM", "capital", "Buea"],
    );
    cluster.done(
        0,
        &[
            "predicate",
            "set",
            "capital",
            "--lens",
            "evidence",
            "--key",
            file,
        ],
    );
    until_all_answer(&cluster, "evidence", "Buea");
    for node in 0..NODES {
        assert_eq!(result(&cluster, node, &past), before);
    }
    cluster.stop();
}

#[test]
#[ignore = "needs earlier releases"]
fn nodes_of_two_releases_send_the_same_bytes_and_an_upgrade_changes_no_past_answer() {
    for released in released() {
        let mut cluster = ProcessCluster::prepare(NODES);
        cluster.install(0, &released);
        (0..NODES).for_each(|node| cluster.run(node));
        until("two releases are one cluster", || cluster.whole());
        write_claims(&cluster);
        let past = stable_time(&cluster);
        // This build does not implement lens versions before 4.
        if reply(&cluster, 0, "").1["meta"]["lens_version"] != 4 {
            cluster.stop();
            continue;
        }
        let rules = Rule::ALL.iter().filter(|rule| **rule != Rule::Evidence);
        let named = rules.map(|rule| format!("{past}&lens={}", rule.as_str()));
        let terms: Vec<_> = named.chain([past.clone()]).collect();
        let results = |cluster: &ProcessCluster, node| {
            Vec::from_iter(terms.iter().map(|terms| result(cluster, node, terms)))
        };
        let expected = results(&cluster, 0);
        (1..NODES).for_each(|node| assert_eq!(results(&cluster, node), expected));
        restart(&mut cluster, 0, &program());
        until_all_answer(&cluster, "authority", "Douala");
        (0..NODES).for_each(|node| assert_eq!(results(&cluster, node), expected));
        cluster.stop();
    }
}

#[test]
#[ignore = "needs earlier releases"]
fn released_commands_work_against_the_new_default() {
    for released in released() {
        let cluster = ProcessCluster::start_with(NODES, &LONG_DEADLINES);
        write_claims(&cluster);
        for words in ["query", "skeptic", "layered", "query --lens evidence"] {
            let mut command = Command::new(&released);
            command.args(words.split(' ')).args(["geo://CM", "capital"]);
            let output = command
                .env("STEMEDB_URL", &cluster.urls()[0])
                .output()
                .unwrap();
            assert!(output.status.success(), "{words}: {output:?}");
            assert!(String::from_utf8_lossy(&output.stdout).contains("Douala"));
        }
        cluster.stop();
    }
}
