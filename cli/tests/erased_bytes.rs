//! After `stemedb record erase`, no data folder or backup contains the erased text. Tested with
//! both index engines, on one node and on three.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::{alias, claim, key, vote};
use api_types::json::envelope_json;
use model::Record;
use serde_json::{Value, json};
use std::path::Path;

/// A marker that occurs in all erased records, and nowhere else.
const MARK: &str = "quillfeather";
const SUBJECT: &str = "hr://quillfeather";
const ZEROS: &[u8] = &[0; 4096];

/// Lists the files below `folder` that contain `MARK`, as text or in hex (as in models and
/// cursors).
fn marked_files(folder: &Path) -> Vec<String> {
    let hex: String = MARK.bytes().map(|byte| format!("{byte:02x}")).collect();
    let mut found = Vec::new();
    // Ignore errors: running nodes may delete files during the walk.
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.is_dir() {
            found.extend(marked_files(&path));
        } else if let Ok(bytes) = std::fs::read(&path) {
            // Segments and journals end in megabytes of zeros, which are slow to search.
            let blocks = bytes.chunks(ZEROS.len());
            let blocks: Vec<_> = blocks.filter(|block| *block != ZEROS).collect();
            let bytes = blocks.concat();
            let text = String::from_utf8_lossy(&bytes);
            if text.contains(MARK) || text.contains(&hex) {
                found.push(path.display().to_string());
            }
        }
    }
    found
}

/// Builds claims that are not erased. They have few values and many authors, so that a learned
/// model stores the values.
fn witnesses() -> Vec<Record> {
    let by_three = |number: u8| {
        let value = ["well", "ill"][usize::from(number % 2)];
        let agents = (number..number + 3).map(|turn| key(1 + turn % 7));
        agents.map(move |agent| claim(&agent, &format!("hr://{number}"), "is", value, 1))
    };
    (0..48).flat_map(by_three).collect()
}

fn erase_and_search(nodes: usize, engine: &str) {
    let mut cluster = ProcessCluster::prepare(nodes);
    let backups = cluster.folder().join("backups");
    for node in 0..nodes {
        cluster.set(node, "STEMEDB_INDEX_ENGINE", engine);
        cluster.set(node, "STEMEDB_LOG_SEGMENT_BYTES_MAX", "4MiB");
        cluster.set(node, "STEMEDB_BACKUP_ADDRESS", backups.to_str().unwrap());
        cluster.set(node, "STEMEDB_BACKUP_EVERY_MS", "86400000");
        cluster.run(node);
    }
    until("the nodes are ready", || {
        (0..nodes).try_for_each(|node| cluster.ready(node))
    });
    let json = |arguments: &[&str]| -> Value {
        serde_json::from_str(&cluster.done(0, &[arguments, &["--json"]].concat())).unwrap()
    };

    // One claim is erased by its id, the others with their subject.
    let by_id = claim(&key(1), "hr://0", "quillfeather_of", "quillfeather lane", 1);
    let first = claim(&key(1), SUBJECT, "is", MARK, 1);
    let mut records = vec![
        claim(&key(2), SUBJECT, "is", MARK, 1),
        claim(&key(1), SUBJECT, "quillfeather_at", "home", 1),
        vote(&key(2), SUBJECT, first.id()),
        alias(&key(1), "hr://other", SUBJECT),
        first,
        by_id.clone(),
    ];
    records.extend(witnesses());
    let lines = records
        .iter()
        .map(|record| envelope_json(record.envelope()));
    let lines = lines.collect::<Vec<_>>().join(&b'\n');
    until("all are stored", || {
        let all = [("ack", "all".to_owned())];
        let stored = cluster.clients[0].post("/v1/records", &all, "application/x-ndjson", &lines);
        let said = String::from_utf8(stored.unwrap().body).unwrap();
        let taken = said.matches("\"created\"").count() + said.matches("\"exists\"").count();
        (taken == records.len()).then_some(()).ok_or(said)
    });
    until("a model is stored", || {
        let learned = cluster.command(0, &["learn"]);
        let said = String::from_utf8(learned.stderr).unwrap();
        learned.status.success().then_some(()).ok_or(said)
    });
    for node in 0..nodes {
        until("a search finds the subject", || {
            let found = cluster.clients[node].get("/v1/search", &[("q", MARK.to_owned())]);
            let found = String::from_utf8(found.unwrap().body).unwrap();
            found.contains(SUBJECT).then_some(()).ok_or(found)
        });
        cluster.done(node, &["query", SUBJECT, "quillfeather_at"]);
        cluster.done(node, &["backup"]);
    }
    until("every kind of file holds the mark", || {
        let files = marked_files(cluster.folder());
        let has = |part: &str| files.iter().any(|file| file.contains(part));
        let parts = ["/wal/", "/db/", "/search/", "/audit/", "/backups/"];
        parts
            .into_iter()
            .all(has)
            .then_some(())
            .ok_or(format!("{files:?}"))
    });

    let preview = json(&["erase", "--subject", SUBJECT]);
    let kinds = json!({"alias": 1, "assertion": 3, "vote": 1});
    assert_eq!(
        (&preview["status"], &preview["kinds"]),
        (&json!("preview"), &kinds)
    );
    assert_eq!(preview["learned_records"], 1, "{preview}");
    let id = by_id.id().to_string();
    cluster.done(0, &["erase", &id, "--yes", "--backups"]);
    let erased = json(&["erase", "--subject", SUBJECT, "--yes", "--backups"]);
    assert_eq!(
        (&erased["status"], &erased["ids"]),
        (&json!("erased"), &preview["ids"])
    );
    assert_eq!(marked_files(cluster.folder()), [""; 0]);

    let status = |record: &Record| {
        let found = cluster.clients[nodes - 1].get(&format!("/v1/records/{}", record.id()), &[]);
        found.unwrap().status
    };
    let statuses: Vec<_> = records[..8].iter().map(status).collect();
    assert_eq!(statuses, [410, 410, 410, 410, 410, 410, 200, 200]);
    let sent = json(&["audit", "--requests", "--limit", "1", "--id", &id]);
    assert_eq!(sent["request"], "POST /v1/records?ack=all");
    let checked = cluster.done(0, &["audit", "--check"]);
    assert!(checked.contains("/v1/query?subject=*"), "{checked}");
    cluster.done(0, &["verify", "--backup", backups.to_str().unwrap()]);
}

#[test]
#[ignore = "a soak"]
fn no_byte_of_any_folder_or_backup_holds_an_erased_string() {
    std::thread::scope(|scope| {
        for (nodes, engine) in [(1, "sled"), (1, "fjall"), (3, "sled"), (3, "fjall")] {
            scope.spawn(move || erase_and_search(nodes, engine));
        }
    });
}

#[test]
fn a_text_index_that_was_left_behind_is_removed_whether_search_is_on_or_off() {
    for is_on in ["true", "false"] {
        let mut cluster = ProcessCluster::prepare(1);
        cluster.set(0, "STEMEDB_SEARCH_ENABLED", is_on);
        cluster.run(0);
        until("the node is ready", || cluster.ready(0));
        let body = envelope_json(claim(&key(1), SUBJECT, "is", MARK, 1).envelope());
        let stored = cluster.clients[0].post("/v1/assert", &[], "application/json", &body);
        stored.unwrap().taken().unwrap();
        cluster.terminate(0);
        // Simulate the leftovers of a failed text index, in a numbered folder that the next start
        // does not reuse.
        let failed = cluster.data_dir(0).join("search/7");
        std::fs::create_dir_all(&failed).unwrap();
        std::fs::write(failed.join("0.term"), MARK).unwrap();
        cluster.run(0);
        until("the node is ready again", || cluster.ready(0));
        cluster.done(0, &["erase", "--subject", SUBJECT, "--yes"]);
        assert_eq!(marked_files(cluster.folder()), [""; 0], "{is_on}");
    }
}

#[test]
fn the_notes_of_an_erasure_reach_all_nodes_from_each() {
    // One of three nodes holds only a copy of the global partition.
    let cluster = ProcessCluster::start(3);
    for node in 0..3 {
        let subject = format!("hr://{node}");
        let body = envelope_json(claim(&key(1), &subject, "is", MARK, 1).envelope());
        let stored = cluster.clients[node].post("/v1/assert", &[], "application/json", &body);
        stored.unwrap().taken().unwrap();
        cluster.done(node, &["record", "erase", "--subject", &subject, "--yes"]);
    }
    for node in 0..3 {
        cluster.done(node, &["node", "repair", "--now"]);
    }
}
