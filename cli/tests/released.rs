//! Rolling upgrades from earlier releases to this build while a client writes, with one node rolled
//! back once. Also queries a node right after its upgrade, when it reuses or rebuilds the old
//! index.
//!
//! The released binaries are not in the repository. `RELEASED` lists their paths, colon-separated;
//! `.ci/full` sets it to the releases beside the checkout. Without it, the tests print a notice
//! and are skipped.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::{NodeServer, claim, client, get, key, post, program, released};
use crate::upgrade::{replace, write_during};
use api_types::json::envelope_json;
use host::clock::{NodeClock as _, SystemClock};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

const NODES: usize = 3;
/// The node that is rolled back and upgraded again, after the others already run this build.
const UNDECIDED: usize = 1;
/// Enough claims that rebuilding the index takes seconds.
const REBUILT_CLAIMS: u64 = 60_000;

#[test]
#[ignore = "needs earlier releases"]
fn a_released_cluster_is_upgraded_under_writes_and_a_node_may_go_back() {
    released().iter().for_each(|program| upgrade_from(program));
}

#[test]
#[ignore = "needs earlier releases"]
fn an_upgraded_node_answers_right_or_tells_how_long_its_rebuild_takes() {
    released().iter().for_each(|program| rebuild_after(program));
}

/// Checks that an upgraded node never answers from a half-built index. The log's last record
/// replaces its first, so such an answer would be stale.
fn rebuild_after(released: &Path) {
    let folder = tempfile::tempdir().unwrap();
    let client = client();
    let ann = key(1);
    let old = NodeServer::try_start_program(released, folder.path(), &[], &[]).unwrap();
    let said = |number| match number {
        0 => claim(&ann, "project://x", "deadline", "January", 1_000),
        REBUILT_CLAIMS => claim(&ann, "project://x", "deadline", "February", 2_000),
        _ => claim(&ann, &format!("other://{number}"), "is", "there", 1_000),
    };
    let line = |number| [envelope_json(said(number).envelope()), vec![b'\n']].concat();
    for numbers in Vec::from_iter(0..=REBUILT_CLAIMS).chunks(1_000) {
        let lines: Vec<_> = numbers.iter().copied().flat_map(line).collect();
        let (_, receipts) = post(&client, &format!("{}/v1/records", old.url), &lines).unwrap();
        assert_eq!(receipts.matches("created").count(), numbers.len());
    }
    assert!(old.terminate().success());
    let released_index = index_folders(folder.path());

    let new = NodeServer::start(folder.path(), &[]);
    let question = format!(
        "{}/v1/query?subject=project://x&predicate=deadline",
        new.url
    );
    let clock = SystemClock::start();
    let mut refusals = Vec::new();
    let mut answer = Value::Null;
    until("the index is whole", || match get(&client, &question) {
        (200, page) => {
            answer = serde_json::from_str::<Value>(&page).unwrap()["result"]["answers"][0].take();
            Ok(())
        }
        (status, refusal) => {
            assert_eq!(status, 503, "{refusal}");
            refusals.push(refusal.clone());
            Err(refusal)
        }
    });
    let took = clock.monotonic();
    assert_eq!(answer["winner"]["object"]["value"], "February", "{answer}");
    assert_eq!(answer["excluded"][0]["reason"], "outdated", "{answer}");
    let tells = |part: &str| refusals.iter().any(|refusal| refusal.contains(part));
    assert!(new.terminate().success());
    let is_rebuilt = index_folders(folder.path()) != released_index;
    eprintln!("{}: index rebuilt: {is_rebuilt}", released.display());
    assert_eq!(tells("rebuilding from the log"), is_rebuilt, "{refusals:?}");
    // The estimate of the time left appears after a second or two; a fast machine finishes before
    // that.
    assert!(
        !is_rebuilt || took < Duration::from_secs(4) || tells(" left"),
        "{refusals:?}"
    );
}

/// Lists a stopped node's index folders. A rebuild creates a new folder.
fn index_folders(data_dir: &Path) -> BTreeSet<PathBuf> {
    let entries = std::fs::read_dir(data_dir.join("db")).unwrap();
    let paths = entries.map(|entry| entry.unwrap().path());
    let is_index = |path: &PathBuf| {
        let name = path.file_name().unwrap().to_string_lossy();
        name.starts_with("index-")
    };
    let folders: BTreeSet<_> = paths.filter(is_index).collect();
    assert!(!folders.is_empty(), "no index in {}", data_dir.display());
    folders
}

fn upgrade_from(released: &Path) {
    let mut cluster = ProcessCluster::prepare(NODES);
    for node in 0..NODES {
        cluster.install(node, released);
        cluster.run(node);
    }
    until("the released nodes are one cluster", || cluster.whole());
    let shipped = program();
    let shipped = shipped.to_str().unwrap();
    let written = write_during(&mut cluster, |cluster, away| {
        (0..NODES).for_each(|node| replace(cluster, node, shipped, away));
        replace(cluster, UNDECIDED, released.to_str().unwrap(), away);
        replace(cluster, UNDECIDED, shipped, away);
    });
    until("nothing lacks a copy", || cluster.rested());
    assert!(written.len() > 10, "only {} writes", written.len()); // how many depends on the machine
    let held: Vec<_> = (0..NODES).map(|node| cluster.own_records(node)).collect();
    for record in &written {
        let id = record.id().to_string();
        assert_eq!(
            held.iter().filter(|held| held.contains(&id)).count(),
            2,
            "{id} is on both its owners' disks"
        );
        for client in &cluster.clients {
            let reply = client.get(&format!("/v1/records/{id}"), &[]).unwrap();
            assert!(reply.is_success(), "{} does not find {id}", client.url());
        }
    }
    cluster.stop();
}
