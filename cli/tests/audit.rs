//! The audit log of real nodes records every query with its client, survives a kill, and lets every
//! answer be verified later.

use crate::support::cluster::until;
use crate::support::{NodeServer, claim, key};
use api_types::json::envelope_json;
use serde_json::Value;
use std::process::Command;
use stemedb_client::NodeClient;

/// Runs `stemedb cluster audit --json`, and returns one value per logged query.
fn audit(server: &NodeServer, arguments: &[&str]) -> Vec<Value> {
    let at = [
        "--json",
        "--url",
        &server.url,
        "--admin-url",
        &server.admin_url,
        "audit",
    ];
    let output = Command::new(env!("CARGO_BIN_EXE_stemedb"))
        .args(at)
        .args(arguments)
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout)
        .unwrap()
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

/// Asks a node about a subject.
fn ask(server: &NodeServer, subject: &str) {
    let node = NodeClient::new(&server.url).unwrap();
    node.get("/v1/query", &[("subject", subject.to_owned())])
        .unwrap()
        .taken()
        .unwrap();
}

#[test]
fn each_question_is_noted_and_its_answer_can_be_checked_again() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    let store = |server: &NodeServer, record: &model::Record| {
        let node = NodeClient::new(&server.url).unwrap();
        let body = envelope_json(record.envelope());
        node.post("/v1/assert", &[], "application/json", &body)
            .unwrap()
            .taken()
            .unwrap();
    };
    let first = claim(&key(1), "test://a", "is", "old", 1);
    store(&server, &first);
    ask(&server, "test://a");
    ask(&server, "test://b");
    until("both questions are noted", || {
        match audit(&server, &[]).len() {
            2 => Ok(()),
            noted => Err(format!("{noted} are")),
        }
    });
    server.kill();
    let server = NodeServer::start(folder.path(), &[]);
    // A later claim does not change the audited answers.
    store(&server, &claim(&key(1), "test://a", "is", "new", 2));
    let noted = audit(&server, &["--check"]);
    let questions: Vec<_> = noted
        .iter()
        .map(|question| question["subject"].as_str().unwrap())
        .collect();
    assert_eq!(questions, ["test://b", "test://a"]);
    let last = &noted[1];
    assert_eq!(
        (last["is_same"].as_bool(), last["address"].as_str()),
        (Some(true), Some("127.0.0.1"))
    );
    assert!(
        last["agent"].as_str().unwrap().starts_with("stemedb/"),
        "{last}"
    );
    assert_eq!(last["ids"], serde_json::json!([first.id().to_string()]));
    let id = first.id().to_string();
    let until_then = &u64::MAX.to_string()[..13];
    until(
        "the check is noted, too, since it asked again",
        || match audit(&server, &["--id", &id, "--until", until_then]).len() {
            2 => Ok(()),
            noted => Err(format!("{noted} questions are")),
        },
    );
    server.terminate();
    let server = NodeServer::start(folder.path(), &["--audit-bytes-max", "0"]);
    ask(&server, "test://c");
    assert!(audit(&server, &["test://c"]).is_empty());
}

#[test]
fn an_answer_that_was_cut_is_noted_as_it_was_sent() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &["--http-answer-bytes-max", "2KiB"]);
    let node = NodeClient::new(&server.url).unwrap();
    for agent in 1..=8 {
        let body = envelope_json(claim(&key(agent), "test://a", "is", "x", 1).envelope());
        let stored = node.post("/v1/assert", &[], "application/json", &body);
        stored.unwrap().taken().unwrap();
    }
    let question = [("subject", "test://a"), ("predicate", "is")];
    for part in [None, Some(("claims", "1")), Some(("claims_from", "6"))] {
        let asked = question.into_iter().chain(part);
        let asked: Vec<_> = asked.map(|(name, text)| (name, text.to_owned())).collect();
        node.get("/v1/query", &asked).unwrap().taken().unwrap();
    }
    until("all are noted", || match audit(&server, &[]).len() {
        3 => Ok(()),
        noted => Err(format!("{noted} are")),
    });
    let noted = audit(&server, &["--check"]);
    let is_same = noted.iter().map(|one| one["is_same"].as_bool());
    assert_eq!(is_same.collect::<Vec<_>>(), [Some(true); 3]);
    until("a search tells of the cut", || {
        let found = node.get("/v1/search", &[("q", "x".to_owned())]).unwrap();
        let found = found.taken().map_err(|not_yet| not_yet.to_string())?;
        let from = found.pointer("/result/hits/0/claims_from");
        from.map(drop).ok_or(found.to_string())
    });
}
