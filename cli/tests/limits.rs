//! A key's read and write limits apply across all nodes, and survive restarts.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{NodeServer, access_key, claim, key, without_load_notices};
use api_types::json::envelope_json;
use host::clock::{NodeClock as _, SystemClock};
use host::stop::StopRequest;
use model::Record;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::process::Command;
use std::time::Duration;
use stemedb_client::NodeClient;

const NODES: usize = 3;

/// Runs `stemedb key` with a node's machine key, and returns its output.
fn on_keys(cluster: &ProcessCluster, node: usize, arguments: &[&str]) -> String {
    let done = Command::new(env!("CARGO_BIN_EXE_stemedb"))
        .arg("key")
        .args(arguments)
        .args(["--admin-url", cluster.admins[node].url()])
        .env("STEMEDB_DATA_DIR", cluster.data_dir(node))
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&done.stderr);
    assert!(done.status.success(), "{arguments:?}: {said}");
    String::from_utf8(done.stdout).unwrap()
}

/// Creates a key with `limit` (a flag and its value), and returns a client with that key for each
/// node.
fn limited(cluster: &ProcessCluster, limit: [&str; 2]) -> Vec<NodeClient> {
    let file = cluster.folder().join("team.key");
    let out = ["--out", file.to_str().unwrap()];
    on_keys(cluster, 0, &["create", "operators", "--root"]);
    let new = ["create", "team", "--read", "*", "--write", "*"];
    on_keys(cluster, 0, &[&new[..], &limit, &out].concat());
    let key = Some(access_key(&file));
    let clients = cluster.clients.iter();
    let clients: Vec<_> = clients
        .map(|client| client.clone().with_key(key.clone()))
        .collect();
    until("all nodes know the key", || {
        let ask = |client: &NodeClient| client.get("/v1/predicates", &[]).unwrap().status;
        let said: Vec<_> = clients.iter().map(ask).collect();
        match said == [200; NODES] {
            true => Ok(()),
            false => Err(format!("{said:?}")),
        }
    });
    clients
}

/// Uploads records, and returns the error code or, on success, the status of each.
fn store(client: &NodeClient, records: &[Record]) -> Vec<String> {
    let lines = records
        .iter()
        .map(|record| envelope_json(record.envelope()));
    let lines = lines.collect::<Vec<_>>().join(&b'\n');
    let reply = client.post("/v1/records", &[], "application/x-ndjson", &lines);
    let said = String::from_utf8(reply.unwrap().body).unwrap();
    let outcome_of = |line: &str| {
        let line: Value = serde_json::from_str(line).unwrap();
        let outcome = line.get("code").unwrap_or(&line["status"]);
        outcome.as_str().unwrap().to_owned()
    };
    said.lines().map(outcome_of).collect()
}

/// Waits until all nodes agree on the bytes stored by the team's key, and returns that number.
fn stored_everywhere(cluster: &ProcessCluster, expected: Option<u64>) -> u64 {
    let mut stored = 0;
    until("all nodes know what is stored", || {
        let list = |node| {
            let keys: Value =
                serde_json::from_str(&on_keys(cluster, node, &["list", "--json"])).unwrap();
            let keys = keys["keys"].as_array().unwrap().iter();
            let stored = keys.filter_map(|key| key["stored_bytes"].as_u64());
            stored.max().unwrap()
        };
        let sizes: Vec<_> = (0..NODES).map(list).collect();
        stored = sizes[0];
        let is_expected = expected.is_none_or(|expected| expected == stored);
        match sizes == [stored; NODES] && stored > 4096 && is_expected {
            true => Ok(()),
            false => Err(format!("{sizes:?}")),
        }
    });
    stored
}

#[test]
fn a_key_stores_no_more_than_it_may_through_all_nodes_and_restarts() {
    let mut cluster = ProcessCluster::start_with(NODES, &LONG_DEADLINES);
    let clients = limited(&cluster, ["--storage", "4KiB"]);
    let said = |number: u64| {
        let value = "x".repeat(1400);
        claim(&key(1), &format!("test://{number}"), "is", &value, number)
    };
    // Only all three writes together reach the limit, whenever the nodes exchange their counts.
    for (number, client) in (1..).zip(&clients) {
        assert_eq!(store(client, &[said(number)]), ["created"]);
    }
    let stored = stored_everywhere(&cluster, None);
    let is_over = || {
        for client in &clients {
            let outcomes = store(client, &[said(1), said(99)]);
            assert_eq!(outcomes, ["exists", "storage_exceeded"]);
            let subject = [("subject", "test://1".to_owned())];
            assert!(client.get("/v1/query", &subject).unwrap().is_success());
        }
    };
    is_over();
    let list = on_keys(&cluster, 0, &["list"]);
    assert!(list.contains("4.00 KiB"), "{list}");

    (0..NODES).for_each(|node| cluster.kill(node));
    (0..NODES).for_each(|node| cluster.run(node));
    until("the cluster is back", || {
        (0..NODES).try_for_each(|node| cluster.ready(node))
    });
    assert_eq!(stored_everywhere(&cluster, Some(stored)), stored);
    is_over();
    on_keys(&cluster, 1, &["rotate", "team"]);
    stored_everywhere(&cluster, Some(stored));
    is_over();
    cluster.stop();
}

#[test]
fn a_list_beyond_its_agents_rate_is_stored_whole() {
    let cluster = ProcessCluster::start(NODES);
    let client = &limited(&cluster, ["--agent-rate", "10"])[0];
    let object = |it: u8| json!({"object": {"type": "Number", "value": it}});
    let request = json!({
        "act": "say", "subject": "test://list", "predicate": "has", "list": true,
        "values": Vec::from_iter((0..35).map(object)),
        "agent": model::AgentId(key(1).verifying_key().to_bytes()).to_string(),
        "now": SystemClock::start().wall_ms(),
    });
    (client.act(&serde_json::from_value(request).unwrap(), &key(1))).unwrap();
    let answers = client.periods("test://list", "has").unwrap();
    assert_eq!(json!(answers)[0]["beside"].as_array().unwrap().len(), 34);
    cluster.stop();
}

#[test]
fn a_runaway_agent_leaves_the_others_of_its_key_their_records() {
    const MOST: u32 = 20;
    let cluster = ProcessCluster::start(NODES);
    let clients = limited(&cluster, ["--agent-rate", &MOST.to_string()]);
    let clock = SystemClock::start();
    let pause = StopRequest::default();
    let mut number = 0;
    let mut taken = 0;
    while clock.monotonic() < Duration::from_secs(8) {
        for client in &clients {
            number += 1;
            let by = |agent: u8, at: u64| {
                let subject = format!("test://{agent}/{at}");
                claim(&key(agent), &subject, "is", "x", at)
            };
            let runaway = (0..50).map(|at| by(1, number * 100 + at));
            let outcomes = store(client, &runaway.chain([by(2, number)]).collect::<Vec<_>>());
            let (quiet, runaway) = outcomes.split_last().unwrap();
            assert_eq!(quiet, "created", "{outcomes:?}");
            let others = runaway
                .iter()
                .filter(|outcome| *outcome != "quota_exceeded");
            taken += others
                .inspect(|outcome| assert_eq!(*outcome, "created"))
                .count();
        }
        pause.wait(Duration::from_millis(250));
    }
    let wanted = f64::from(MOST) * clock.monotonic().as_secs_f64();
    // Each node starts with one second's allowance, and learns the others' usage a second later.
    let beyond = f64::from(MOST) * (2 * NODES - 1) as f64;
    let taken = f64::from(u32::try_from(taken).unwrap());
    let is_held = taken >= 0.7 * wanted && taken <= wanted + beyond;
    assert!(is_held, "{taken} were taken, not {wanted}");
    cluster.stop();
}

/// Stores 6 MB on one question.
fn store_long_question(client: &NodeClient) {
    let text = "word ".repeat(12_000);
    let claims = (1..=100).map(|agent| claim(&key(agent), "test://long", "is", &text, 1));
    store(client, &claims.collect::<Vec<_>>());
}

/// Fetches the long question's answer in parts, and returns each part's claim count. Asserts that
/// no part exceeds `bytes_max`.
fn parts_of_long_question(client: &NodeClient, bytes_max: usize) -> Vec<usize> {
    let mut parts = Vec::new();
    let mut ids = BTreeSet::new();
    let mut from = None;
    loop {
        let asked = [
            ("subject", "test://long"),
            ("predicate", "is"),
            ("lens", "none"),
        ];
        let mut asked = asked.map(|(name, value)| (name, value.to_owned())).to_vec();
        asked.push(("consistency", "all".to_owned()));
        asked.extend(from.map(|from| ("claims_from", from)));
        let reply = client.get("/v1/query", &asked).unwrap();
        assert!(reply.body.len() <= bytes_max, "{}", reply.body.len());
        let page = reply.taken().unwrap();
        let claims = page["result"]["answers"][0]["candidates"]
            .as_array()
            .unwrap();
        assert!(
            claims
                .iter()
                .all(|claim| ids.insert(claim["id"].to_string()))
        );
        parts.push(claims.len());
        let Some(next) = page.pointer("/meta/more_claims/0/claims_from") else {
            return parts;
        };
        from = Some(next.to_string());
    }
}

#[test]
fn a_long_answer_comes_in_parts_of_the_size_that_is_set_and_commands_join_them() {
    let size = ("STEMEDB_HTTP_ANSWER_BYTES_MAX", "4MiB");
    let cluster = ProcessCluster::start_with(NODES, &[&LONG_DEADLINES[..], &[size]].concat());
    store_long_question(&cluster.clients[0]);
    for client in &cluster.clients {
        assert_eq!(parts_of_long_question(client, 4 << 20), [50, 50]);
    }
    // The first part of the answer uses up the key's byte allowance for that second.
    limited(&cluster, ["--bytes", "2000000"]);
    let rows = Command::new(env!("CARGO_BIN_EXE_stemedb"))
        .args([
            "skeptic",
            "test://long",
            "--consistency",
            "all",
            "--jsonl",
            "--all",
        ])
        .env("STEMEDB_URL", cluster.clients[0].url())
        .env("STEMEDB_ACCESS_KEY_FILE", cluster.folder().join("team.key"))
        .env("STEMEDB_KEY_DIR", cluster.folder().join("keys"))
        .output()
        .map(without_load_notices)
        .unwrap();
    assert_eq!(String::from_utf8_lossy(&rows.stderr), "");
    let rows = String::from_utf8(rows.stdout).unwrap();
    assert_eq!(rows.lines().collect::<BTreeSet<_>>().len(), 100);
    cluster.stop();
}

#[test]
fn without_keys_a_metered_address_gets_a_quarter_of_the_places() {
    let folder = tempfile::tempdir().unwrap();
    let flags = ["--meter-enabled=true", "--http-inflight-requests-max=8"];
    let node = NodeServer::start(folder.path(), &flags);
    let client = NodeClient::new(&node.url).unwrap();
    store_long_question(&client);
    assert_eq!(parts_of_long_question(&client, usize::MAX), [100]);
    let http = crate::support::client();
    let follow = || http.get(format!("{}/v1/feed?from=now", node.url)).send();
    let mut feeds = Vec::new();
    // The requests before may still hold their places for a moment.
    until("two feeds are open", || {
        while feeds.len() < 2 {
            feeds.push(follow()?.error_for_status()?);
        }
        Ok::<_, reqwest::Error>(())
    });
    assert_eq!(follow().unwrap().status(), 429);
}
