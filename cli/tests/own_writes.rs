//! A client reads its writes at any node, and with a current read those of all clients.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{alias, claim, client, key};
use api_types::json::envelope_json;
use api_types::{MAY_BE_INCOMPLETE, READ_CURRENT, READ_HEADER, STALE, WRITE_TOKEN};
use model::{AgentId, Record};
use serde_json::Value;
use stemedb_client::NodeClient;

/// Starts three nodes, and waits until each treats `key(1)` as a curator.
fn curated_cluster(settings: &[(&'static str, &str)]) -> ProcessCluster {
    let cluster = ProcessCluster::start_with(3, settings);
    let curator = AgentId(key(1).verifying_key().to_bytes()).to_string();
    cluster.done(0, &["agent", "curator", "add", &curator]);
    let first = alias(&key(1), "first://a", "first://b");
    at(&cluster, 0).submit(&first).unwrap();
    for node in 0..3 {
        until("the curator counts", || {
            let listed = read(&at(&cluster, node), "/v1/aliases");
            listed.contains("first://a").then_some(()).ok_or(listed)
        });
    }
    cluster
}

fn at(cluster: &ProcessCluster, node: usize) -> NodeClient {
    NodeClient::new(&cluster.urls()[node]).unwrap()
}

/// Returns the response body for `path`, retrying on 503 and while the search index is behind.
fn read(node: &NodeClient, path: &str) -> String {
    let mut text = String::new();
    until(path, || {
        let reply = node.get(path, &[]).map_err(|error| error.to_string())?;
        text = String::from_utf8(reply.body).unwrap();
        assert!([200, 503].contains(&reply.status), "{path}: {text}");
        let is_final = reply.status == 200 && !text.contains(r#"behind":true"#);
        is_final.then_some(()).ok_or(text.clone())
    });
    text
}

/// Builds claims in enough partitions that each pair of nodes owns some.
fn claims() -> Vec<Record> {
    let said = |number| claim(&key(2), &format!("own://{number}"), "is", "written", 1);
    (0..24).map(said).collect()
}

fn write_all(node: &NodeClient, records: &[Record], ack: &str) {
    let lines = Vec::from_iter(records.iter().map(|it| envelope_json(it.envelope())));
    let path = format!("/v1/records?ack={ack}");
    let reply = node.post(&path, &[], "application/x-ndjson", &lines.join(&b'\n'));
    let results = String::from_utf8(reply.unwrap().body).unwrap();
    assert_eq!(
        results.matches("created").count(),
        records.len(),
        "{results}"
    );
}

fn assert_shows(node: &NodeClient, path: &str, records: &[Record]) {
    let answer = read(node, path);
    for id in records.iter().map(Record::id) {
        assert!(
            answer.contains(&id.to_string()),
            "{path} lacks {id}: {answer}"
        );
    }
}

#[test]
fn every_live_node_has_a_global_record_once_it_is_acknowledged() {
    let patient = [("STEMEDB_WRITE_OWNER_DEADLINE_MS", "10s")];
    let cluster = curated_cluster(&[LONG_DEADLINES.as_slice(), &patient].concat());
    let mut numbers = 0..;
    for round in 0..9 {
        // On a busy machine a write may skip a slow node, which its token then names as a gap.
        // Retry in that case.
        until("the token of a write has no gap", || {
            let number = numbers.next().unwrap();
            let alias = [alias(
                &key(1),
                &format!("a://{number}"),
                &format!("b://{number}"),
            )];
            let writer = at(&cluster, round % 3);
            writer.submit(&alias[0]).unwrap();
            if let Some(token) = writer.session().token().filter(|it| it.contains("g-")) {
                return Err(token);
            }
            (0..3).for_each(|node| {
                assert_shows(&at(&cluster, node), "/v1/aliases?limit=1000", &alias)
            });
            Ok(())
        });
    }
    let ask = |token: &str| {
        let request = client().get(format!("{}/v1/aliases", cluster.urls()[0]));
        request.header(WRITE_TOKEN, token).send().unwrap()
    };
    let refusal: Value = serde_json::from_str(&ask("null").text().unwrap()).unwrap();
    assert_eq!(refusal["field"], WRITE_TOKEN);
    let foreign = ask("t-0000000000000001.0000000000000001");
    assert_eq!(foreign.headers()[MAY_BE_INCOMPLETE], "true");
    assert!(!ask("").headers().contains_key(MAY_BE_INCOMPLETE));
}

#[test]
fn a_node_that_missed_writes_shows_them_though_another_is_down() {
    let mut cluster = curated_cluster(&[]);
    let writer = at(&cluster, 0);
    let claims = claims();
    let alias = [alias(&key(1), "other://0", "own://0")];
    cluster.kill(2);
    write_all(&writer, &[&claims[..], &alias].concat(), "default");
    let token = writer.session().token().unwrap();
    assert_eq!(token.matches("g-").count(), 2, "{token}");
    cluster.kill(0);
    cluster.run(2);
    let reader = at(&cluster, 2).in_session(writer.session().clone());
    assert_shows(&reader, "/v1/aliases", &alias);
    assert_shows(
        &reader,
        "/v1/query?subject=other://0&aliases=follow",
        &claims[..1],
    );
    assert_shows(&reader, "/v1/query?prefix=own://", &claims);
    assert_shows(&reader, "/v1/feed?follow=false&from=start", &claims);
}

#[test]
fn a_current_read_shows_the_writes_of_other_clients_or_fails() {
    let mut cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let url = cluster.urls().remove(2);
    let get = |path: &str| client().get(format!("{url}{path}"));
    let current = |path: &str| get(path).header(READ_HEADER, READ_CURRENT).send();
    let claims = claims();
    cluster.kill(2);
    write_all(&at(&cluster, 0), &claims, "default");
    // A third of the claims are then only hints on node 1.
    cluster.kill(0);
    cluster.run(2);
    for path in ["/v1/table", "/v1/query?prefix=own://"] {
        until(path, || {
            let reply = current(path).map_err(|error| error.to_string())?;
            let status = reply.status();
            let text = reply.text().unwrap();
            if status == 503 {
                return Err(text);
            }
            let has_row = |number| text.contains(&format!(r#""own://{number}""#));
            assert!((0..claims.len()).all(has_row), "{text}");
            assert!(!text.contains(r#""freshness_ms":null"#), "{text}");
            Ok(())
        });
    }
    let misspelt = get("/v1/aliases").header(READ_HEADER, "latest");
    assert_eq!(misspelt.send().unwrap().status(), 400);

    cluster.kill(1);
    assert_eq!(current("/v1/aliases").unwrap().status(), 503);
    until("an ordinary read is marked as stale", || {
        let reply = get("/v1/aliases").send().unwrap();
        let is_marked = reply.status() == 200 && reply.headers().contains_key(STALE);
        is_marked.then_some(()).ok_or(reply.status())
    });
}

#[test]
fn a_current_read_works_when_a_node_dies_just_after_another_has_returned() {
    let mut cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let claims = claims();
    write_all(&at(&cluster, 0), &claims, "default");
    let url = format!("{}/v1/table", cluster.urls()[2]);
    let assert_table = || {
        let reply = client().get(&url).header(READ_HEADER, READ_CURRENT).send();
        let text = reply.unwrap().text().unwrap();
        assert_eq!(text.matches("own://").count(), claims.len(), "{text}");
    };
    cluster.kill(0);
    // From now on current reads avoid node 0 for a while.
    assert_table();
    cluster.run(0);
    until("the cluster is whole again", || cluster.whole());
    cluster.kill(1);
    assert_table();
}

#[test]
#[ignore = "a slow variant"]
fn a_node_that_wakes_from_a_pause_serves_no_old_rows_without_a_mark() {
    let cluster = curated_cluster(&[]);
    let claims = claims();
    until("the cluster is at rest", || cluster.rested());
    cluster.freeze(2);
    until("the pause is noticed", || {
        let down = cluster.metric(0, r#"stemedb_members{state="down"}"#);
        (down > 0.0).then_some(()).ok_or("no node is down")
    });
    write_all(&at(&cluster, 0), &claims, "default");
    let reader = at(&cluster, 2);
    cluster.thaw(2);
    until("the table is fresh", || {
        let text = read(&reader, "/v1/table");
        if text.contains(r#""freshness_ms":null"#) || text.contains(r#""stale":true"#) {
            return Err(text);
        }
        assert_eq!(text.matches("own://").count(), claims.len(), "{text}");
        Ok(())
    });
}

#[test]
fn feeds_that_end_show_the_writes_at_the_first_try_also_just_after_a_kill() {
    let mut cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let writer = at(&cluster, 0);
    let reader = at(&cluster, 1).in_session(writer.session().clone());
    let claims = claims();
    let assert_feeds = |records: &[Record]| {
        let reply = reader.get("/v1/feed?follow=false&from=start", &[]).unwrap();
        let text = String::from_utf8(reply.body).unwrap();
        let shows = |record: &Record| text.contains(&record.id().to_string());
        assert!(records.iter().all(shows), "{text}");
    };
    write_all(&writer, &claims[..4], "default");
    (0..20).for_each(|_| assert_feeds(&claims[..4]));
    cluster.kill(2);
    write_all(&writer, &claims[4..], "default");
    assert_feeds(&claims);
}

#[test]
fn writes_with_one_copy_are_read_while_a_node_is_down_and_never_missed_in_silence() {
    let mut cluster = ProcessCluster::start(3);
    let writer = at(&cluster, 0);
    let claims = claims();
    cluster.kill(2);
    write_all(&writer, &claims, "1");
    let reader = at(&cluster, 1).in_session(writer.session().clone());
    assert_shows(&reader, "/v1/query?prefix=own://", &claims);
    assert!(!read(&reader, "/v1/query?prefix=own://").contains("may_be_incomplete"));

    cluster.kill(0);
    cluster.run(2);
    let alone = at(&cluster, 2);
    until("it takes a write", || alone.submit(&claims[0]).map(drop));
    cluster.kill(1);
    write_all(&alone, &[alias(&key(1), "a://b", "c://d")], "1");
    cluster.kill(2);
    cluster.run(0);
    cluster.run(1);
    let reader = at(&cluster, 0).in_session(alone.session().clone());
    let answer = read(&reader, "/v1/query?prefix=own://");
    assert!(answer.contains(r#""may_be_incomplete":true"#), "{answer}");
}
