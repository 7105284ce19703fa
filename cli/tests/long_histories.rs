//! An old claim that still decides an answer is read, however many claims have followed it.

use crate::support::folder::NodeFolder;
use api_types::json::envelope_json;
use model::{RecordBody, Timestamp, acceptance};
use signing::key_folder::KeyFolder;

/// More claims than any read takes without being asked for all.
const LATER_CLAIMS: u64 = 1_050;

/// A node with the curator `cat`, and the keys `ann`, `bob` and `cy`.
fn start() -> NodeFolder {
    let node = NodeFolder::start();
    node.add_curator();
    for name in ["ann", "bob", "cy"] {
        node.run(&format!("identity add --name {name} --out keys/{name}.key"));
    }
    node
}

/// Asserts a claim, and returns its id.
fn assert(node: &NodeFolder, words: &str) -> String {
    let receipt = node.json(&format!("assert {words}"));
    receipt["id"].as_str().unwrap().to_owned()
}

/// Asserts a claim, and then restates it many times, each a millisecond later.
fn repeat(node: &NodeFolder, words: &str, key: &str) {
    let id = assert(node, &format!("{words} --key {key}"));
    let url = format!("{}/v1/records/{id}", node.node.url);
    let (_, text) = crate::support::get(&crate::support::client(), &url);
    let first = api_types::json::parse_envelope(text.as_bytes(), None).unwrap();
    let mut claim = first.body().assertion().unwrap().clone();
    let keys = KeyFolder::new(&node.folder.path().join("keys"), true).stored();
    let key = &keys.iter().find(|it| it.key.name == key).unwrap().key;
    let mut lines = String::new();
    for _ in 0..LATER_CLAIMS {
        claim.timestamp = Timestamp::from_ms(claim.timestamp.ms() + 1).unwrap();
        let body = RecordBody::from(claim.clone());
        let record = acceptance::sign(body, std::slice::from_ref(&key.secret)).unwrap();
        lines += str::from_utf8(&envelope_json(record.envelope())).unwrap();
        lines += "\n";
    }
    node.write("later.ndjson", &lines);
    node.run("import later.ndjson");
}

/// Checks the answer to a question in both kinds of query, and in the table.
#[track_caller]
fn check(node: &NodeFolder, subject: &str, predicate: &str, expected: &str) {
    for consistency in ["one", "all"] {
        let line = format!("query {subject} {predicate} --consistency {consistency}");
        let winner = &node.json(&line)["result"]["answers"][0]["winner"];
        assert_eq!(winner["object"]["value"], expected, "{line}");
    }
    let table = node.prints(&format!("show table --prefix {subject} --csv"));
    let mut cells = table.lines().last().unwrap().split(',');
    assert!(cells.any(|it| it == expected), "{table}");
}

#[test]
fn a_prefix_curators_old_correction_under_an_alias_still_supersedes() {
    let node = start();
    node.run("agent curator add bob --prefix a://");
    node.run("alias add b://x a://x --key cat");
    let wrong = assert(&node, "b://x p wrong --key ann --source-class regulatory");
    assert(&node, &format!("b://x p right --parent {wrong} --key bob"));
    repeat(&node, "b://x p right", "bob");
    check(&node, "a://x", "p", "right");
}

#[test]
fn an_old_claim_still_supersedes_its_authors_claim_under_another_name() {
    let node = start();
    node.run("alias add b://x a://x --key cat");
    let wrong = assert(&node, "a://x p wrong --key ann");
    let long_ago = "--timestamp 2020-01-01T00:00:00Z";
    assert(
        &node,
        &format!("b://x p fix --parent {wrong} --key ann {long_ago}"),
    );
    repeat(
        &node,
        "b://x p right --timestamp 2021-01-01T00:00:00Z",
        "ann",
    );
    check(&node, "a://x", "p", "right");
}

#[test]
fn an_old_claim_with_a_period_still_counts_when_a_rule_chooses_one_source() {
    let node = start();
    node.run("predicate rule set lat --together lon --key cat");
    for claim in [
        "lat north --key ann",
        "lon east --key ann",
        "lat north --key cy",
        "lat south --key bob",
        "lon west --key bob",
    ] {
        assert(&node, &format!("c://t {claim} --valid-from 2020-01-01"));
    }
    repeat(&node, "c://t lon east", "ann");
    check(&node, "c://t", "lat", "north");
}
