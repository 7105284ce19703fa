//! A node's read time stands still while only other nodes store records. Reads in several parts
//! must not be pinned to it.

use crate::access::{make_key, operator};
use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{claim, key};
use api_types::json::envelope_json;
use model::Record;
use serde_json::{Value, json};
use std::process::Command;
use std::time::Duration;
use stemedb_client::{NodeClient, WriteSession};

/// The read time stops about a second after a node's last write.
const IDLE_AFTER: Duration = Duration::from_secs(2);

/// The subject whose writes the idle node does not store.
const LAST: &str = "z://last";

#[expect(
    clippy::disallowed_methods,
    reason = "real processes follow the real clock"
)]
fn let_nodes_fall_idle() {
    std::thread::sleep(IDLE_AFTER);
}

fn store(client: &NodeClient, predicate: &str, version: u64) -> Record {
    store_on(client, LAST, predicate, version)
}

fn store_on(client: &NodeClient, subject: &str, predicate: &str, version: u64) -> Record {
    let record = claim(&key(1), subject, predicate, &format!("v{version}"), version);
    let body = envelope_json(record.envelope());
    let reply = client.post("/v1/records", &[], "application/x-ndjson", &body);
    reply.unwrap().taken().unwrap();
    record
}

/// Reads without a write token, as another user does.
fn read(client: &NodeClient, path: &str, terms: &[(&str, String)]) -> Value {
    let stranger = client.clone().in_session(WriteSession::default());
    stranger.get(path, terms).unwrap().taken().unwrap()
}

fn last_winner(page: &Value) -> &Value {
    let answers = page["result"]["answers"].as_array().unwrap();
    &answers.last().unwrap()["winner"]["object"]["value"]
}

/// Stores a first claim on [`LAST`], and returns an owner of it and the node that is then idle.
fn owner_and_idle_node(cluster: &ProcessCluster) -> [usize; 2] {
    until("the cluster is whole", || cluster.whole());
    store_on(&cluster.clients[0], "a://first", "is", 1);
    let id = store(&cluster.clients[0], "is", 1).id().to_string();
    until("all is replicated", || cluster.rested());
    let is_owner = |node: &usize| cluster.own_records(*node).contains(&id);
    let (owners, others): (Vec<_>, Vec<_>) = (0..3).partition(is_owner);
    let_nodes_fall_idle();
    [owners[0], others[0]]
}

#[test]
fn the_javascript_client_gets_the_present_time_from_an_idle_node() {
    let cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let [owner, idle] = owner_and_idle_node(&cluster);
    store(&cluster.clients[owner], "is", 2);
    let program = format!(
        r#"import {{ AgentKey, Memory }} from "../sdk/javascript/stemedb.js";
        const memory = new Memory("{}", await AgentKey.create());
        const answer = await memory.ask("{LAST}", "is", {{ as_of: await memory.now() }});
        console.log(answer.value);"#,
        cluster.urls()[idle]
    );
    let output = Command::new("node")
        .args(["--input-type=module", "--eval", &program])
        .output();
    let Ok(output) = output else {
        assert!(std::env::var_os("CI").is_none(), "there is no Node.js");
        eprintln!("left out: there is no Node.js");
        return;
    };
    assert_eq!(output.stdout, b"v2\n", "{output:?}");
}

#[test]
fn an_idle_node_shows_the_latest_write_in_every_part_of_a_read() {
    let cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let [owner, idle] = owner_and_idle_node(&cluster).map(|it| cluster.clients[it].clone());

    let before = read(&owner, "/v1/table", &[]);
    let from = before["meta"]["as_of"].as_str().unwrap().to_owned();
    store(&owner, "is", 2);
    let changes = read(&idle, "/v1/changes", &[("from", from)]);

    let mut terms = vec![("predicate", "is".to_owned()), ("limit", "1".to_owned())];
    let first = read(&idle, "/v1/query", &terms);
    let cursor = first["meta"]["cursor"].as_str().unwrap();
    terms.push(("cursor", cursor.to_owned()));
    let second = read(&idle, "/v1/query", &terms);

    store(&owner, "forbidden", 1);
    let constraints = read(&idle, "/v1/constraints", &[("context", LAST.to_owned())]);

    make_key(&operator(&cluster), &["root"]);
    let scopes = ["read a://", "read z://", "write z://"];
    let (access_key, _) = make_key(&operator(&cluster), &scopes);
    let [owner, idle] = [owner, idle].map(|it| it.with_key(Some(access_key.clone())));
    for client in [&owner, &idle] {
        until("the node knows the key", || {
            let reply = client.get("/v1/access", &[]).unwrap();
            let rights = reply.taken().map_err(|it| it.to_string())?;
            let is_known = rights["key"].is_string();
            is_known.then_some(()).ok_or(rights.to_string())
        });
    }
    let_nodes_fall_idle();
    store(&owner, "is", 3);
    let [one, all] = ["one", "all"].map(|consistency| {
        let terms = [("predicate", "is"), ("consistency", consistency)];
        let terms = terms.map(|(name, value)| (name, value.to_owned()));
        read(&idle, "/v1/query", &terms)
    });

    let changed = &changes["result"]["counts"]["changed"];
    let winners = [&second, &one, &all].map(last_winner);
    let is_forbidden = constraints["result"]["forbidden"][0].is_object();
    assert_eq!(
        json!([changed, winners, is_forbidden]),
        json!([1, ["v2", "v3", "v3"], true])
    );
}
