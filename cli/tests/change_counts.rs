//! `GET /v1/changes/count` counts the changes that `GET /v1/changes` lists.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::folder::NodeFolder;
use crate::support::{claim, client, get, key, post, vote};
use api_types::json::envelope_json;
use model::Record;
use serde_json::{Value, json};
use std::ops::Range;

/// More pages than any count here needs.
const PAGES_MAX: usize = 50;

/// Reads all pages of a count or a list, and adds up its new, changed and gone answers.
fn total(node: &NodeFolder, request: &str) -> [u64; 3] {
    let access_key = std::fs::read_to_string(node.folder.path().join("reader.key"));
    let mut total = [0; 3];
    let mut cursor = String::new();
    for _ in 0..PAGES_MAX {
        let mut get = client().get(format!("{}/v1/{request}{cursor}", node.node.url));
        if let Ok(key) = &access_key {
            get = get.bearer_auth(key.trim());
        }
        let page: Value = serde_json::from_str(&get.send().unwrap().text().unwrap()).unwrap();
        let counts = page["result"].get("counts").unwrap_or(&page["result"]);
        for (sum, kind) in total.iter_mut().zip(["new", "changed", "gone"]) {
            *sum += counts[kind].as_u64().unwrap_or_else(|| panic!("{page}"));
        }
        match page["meta"]["cursor"].as_str() {
            Some(next) => cursor = format!("&cursor={next}"),
            None => return total,
        }
    }
    panic!("{request} has no last page");
}

fn count(node: &NodeFolder, from: &str, terms: &str) -> [u64; 3] {
    total(node, &format!("changes/count?from={from}&{terms}"))
}

/// Like [`count`], and checks the result against the list.
fn listed_count(node: &NodeFolder, from: &str, terms: &str) -> [u64; 3] {
    let listed = total(node, &format!("changes?from={from}&{terms}&aliases=follow"));
    assert_eq!(count(node, from, terms), listed, "{terms}");
    listed
}

fn now(node: &NodeFolder) -> String {
    let page = node.json("query s://none is");
    page["meta"]["as_of"].as_str().unwrap().to_owned()
}

fn read(node_url: &str, request: &str) -> Value {
    let (status, text) = get(&client(), &format!("{node_url}/v1/{request}"));
    assert_eq!(status, 200, "{text}");
    serde_json::from_str(&text).unwrap()
}

fn send(node: &NodeFolder, records: &[Record]) {
    send_to(&node.node.url, records);
}

fn send_to(node_url: &str, records: &[Record]) {
    let lines = Vec::from_iter(records.iter().map(|it| envelope_json(it.envelope())));
    let url = format!("{node_url}/v1/records");
    let (status, said) = post(&client(), &url, &lines.join(&b'\n')).unwrap();
    assert!(status == 200 && !said.contains("refused"), "{said}");
}

#[test]
fn an_alias_changes_answers_when_it_is_added_and_when_it_is_removed() {
    let node = NodeFolder::start();
    node.add_curator();
    // One subject has more questions than are compared at once.
    let wide = (0..300).map(|it| claim(&key(1), "s://old", &format!("p{it}"), "one", 2));
    let others = ["s://new", "s://z"].map(|it| claim(&key(2), it, "p0", "two", 1));
    send(&node, &Vec::from_iter(wide.chain(others)));
    let apart = now(&node);
    node.run("alias add s://old s://new");
    send(&node, &[claim(&key(2), "s://z", "p0", "three", 2)]);
    assert_eq!(listed_count(&node, &apart, "prefix=s://"), [299, 2, 0]);
    assert_eq!(count(&node, &apart, "subject=s://new"), [299, 1, 0]);
    assert_eq!(count(&node, &apart, "prefix=s://&only=claimed"), [0, 1, 0]);
    let joined = now(&node);
    node.run("alias remove s://old s://new");
    assert_eq!(listed_count(&node, &joined, "prefix=s://"), [0, 1, 299]);
}

#[test]
fn an_alias_of_predicates_changes_answers() {
    let node = NodeFolder::start();
    node.add_curator();
    let [older, newer] = [(1, "colour"), (2, "color")]
        .map(|(it, name)| claim(&key(it), "s://1", name, name, it.into()));
    send(&node, &[older, newer]);
    let from = now(&node);
    node.run("alias add --predicate color colour");
    assert_eq!(listed_count(&node, &from, "prefix=s://"), [0, 1, 0]);
}

#[test]
fn unlinking_a_key_changes_the_answers_that_its_claims_had_replaced() {
    let node = NodeFolder::start();
    node.write("a.csv", "id,is\n1,old\n");
    let import = "import a.csv --subject s://{id} --header 1 --source Office";
    node.run(&format!("{import} --confidence 0.9 --key-dir one"));
    node.run("identity join Office --key-dir two");
    let second = node.json("identity show Office --key-dir two")["agent_id"].clone();
    let second = second.as_str().unwrap();
    node.run(&format!("identity link {second} --key-dir one"));
    node.run("assert s://1 is new --key Office --key-dir two --confidence 0.2");
    let from = now(&node);
    node.run(&format!("identity unlink {second} --key-dir one"));
    let terms = "prefix=s://&lens=confidence";
    assert_eq!(listed_count(&node, &from, terms), [0, 1, 0]);
}

#[test]
fn votes_change_answers_under_a_lens_that_counts_them() {
    let node = NodeFolder::start();
    node.add_curator();
    node.run("alias add s://other s://joined");
    let mut votes = Vec::new();
    for subject in ["s://joined", "s://plain"] {
        let claims = [1, 2].map(|it| claim(&key(it), subject, "is", &it.to_string(), it.into()));
        votes.extend([3, 4, 5].map(|voter| vote(&key(voter), subject, claims[0].id())));
        send(&node, &claims);
    }
    let from = now(&node);
    send(&node, &votes);
    let by_votes = "lens=vote_aware_consensus";
    let counts = listed_count(&node, &from, &format!("prefix=s://&{by_votes}"));
    assert_eq!(counts, [0, 2, 0]);
    for subject in ["s://joined", "s://other", "s://plain"] {
        let terms = format!("subject={subject}&{by_votes}");
        assert_eq!(count(&node, &from, &terms), [0, 1, 0], "{subject}");
    }
}

#[test]
fn a_key_with_many_prefixes_reaches_the_last_page() {
    let node = NodeFolder::start();
    let from = now(&node);
    let claims = ["s://1", "s://8", "s://9"].map(|it| claim(&key(1), it, "is", "new", 1));
    send(&node, &claims);
    let mut root = node.command("key add root --root --out root.key");
    assert!(
        root.env("STEMEDB_DATA_DIR", "data")
            .output()
            .unwrap()
            .status
            .success()
    );
    let rights = String::from_iter((1..9).map(|it| format!(" --read s://{it}")));
    node.run(&format!(
        "key add reader --access-key root.key --out reader.key{rights}"
    ));
    assert_eq!(listed_count(&node, &from, "prefix=s://"), [2, 0, 0]);
}

#[test]
fn only_the_series_with_a_new_claim_count_as_claimed_however_old_its_date() {
    let node = NodeFolder::start();
    node.add_curator();
    node.run("alias add s://old/c s://c");
    let reading = |subject: &str, day: u32| {
        let [from, to] = [day, day + 1].map(|day| format!("2025-01-{day:02}T00:00:00Z"));
        let times = format!("--valid-from {from} --valid-to {to} --timestamp {from}");
        node.run(&format!("assert {subject} is {day} {times}"))
    };
    for day in 2..=16 {
        for subject in ["s://a", "s://b", "s://old/c"] {
            reading(subject, day);
        }
    }
    let from = now(&node);
    let page = node.json("query s://b is --valid-at 2025-01-16");
    let last = page["result"]["answers"][0]["winner"]["id"].as_str();
    node.run(&format!("retract {}", last.unwrap()));
    reading("s://a", 1);
    reading("s://old/c", 1);
    let counts = |terms: &str| count(&node, &from, terms);
    assert_eq!(counts("prefix=s://"), [2, 0, 1]);
    assert_eq!(counts("prefix=s://&only=claimed"), [2, 0, 0]);
    assert_eq!(counts("subject=s://b"), [0, 0, 1]);
    assert_eq!(counts("subject=s://b&only=claimed"), [0, 0, 0]);
    for subject in ["s://a", "s://c", "s://old/c"] {
        let terms = format!("subject={subject}&only=claimed");
        assert_eq!(counts(&terms), [1, 0, 0]);
    }
}

#[test]
fn a_count_is_the_same_while_an_owner_is_down() {
    let mut cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    until("the cluster is whole", || cluster.whole());
    let url = cluster.urls().remove(0);
    let read = |request: &str| read(&url, request);
    let store = |subjects: Range<u32>, value: &str, time: u64| {
        let claims = subjects.map(|it| claim(&key(1), &format!("s://{it}"), "is", value, time));
        send_to(&url, &Vec::from_iter(claims));
        until("all is replicated", || cluster.rested());
    };
    store(0..60, "old", 1);
    let from = read("table?prefix=s://")["meta"]["as_of"].clone();
    store(20..90, "new", 2);
    let count = format!("changes/count?prefix=s://&from={}", from.as_str().unwrap());
    let expected = json!({"new": 30, "changed": 40, "gone": 0});
    assert_eq!(read(&count)["result"], expected);
    cluster.kill(1);
    assert_eq!(read(&count)["result"], expected);
    assert_eq!(read(&format!("{count}&only=claimed"))["result"], expected);
}

#[test]
fn an_import_counts_its_changes_while_a_restarted_nodes_clock_is_ahead() {
    let mut cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    until("the cluster is whole", || cluster.whole());
    let path = |name: &str| cluster.folder().join(name).display().to_string();
    let (file, keys) = (path("towns.csv"), path("keys"));
    let words = ["import", &file, "--yes", "--json", "--key-dir", &keys];
    for edition in 0..2 {
        std::fs::write(&file, format!("id,size\na{edition},1\nb{edition},2\n")).unwrap();
        let done: Value = cluster.done(0, &words).parse().unwrap();
        assert_eq!(done["answers"]["new"], 2, "{done}");
        cluster.kill(2);
        cluster.run(2);
    }
}
