//! A node whose log lost its segments says so at its next start, and has everything again before
//! another disk is lost.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::{claim, key};
use api::json::envelope_json;
use std::collections::BTreeSet;

/// How many claims are stored: of a third of them the node that loses its log has one of two
/// copies.
const CLAIMS: u64 = 300;

/// Stores claims at the first node and returns their ids.
fn store(cluster: &ProcessCluster) -> BTreeSet<String> {
    let records: Vec<_> = (0..CLAIMS)
        .map(|n| claim(&key(1), &format!("thing/{n}"), "is", "there", n))
        .collect();
    let lines: Vec<_> = records
        .iter()
        .map(|record| envelope_json(record.envelope()))
        .collect();
    let reply = cluster.clients[0]
        .post(
            "/v1/records",
            &[],
            "application/x-ndjson",
            &lines.join(&b'\n'),
        )
        .unwrap();
    assert!(reply.is_success());
    records
        .iter()
        .map(|record| record.id().to_string())
        .collect()
}

fn remove_segments(cluster: &ProcessCluster, node: usize) {
    let segments = std::fs::read_dir(cluster.data_dir(node).join("wal"))
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let segments =
        segments.filter(|path| path.extension().is_some_and(|extension| extension == "log"));
    segments.for_each(|path| std::fs::remove_file(path).unwrap());
}

#[test]
fn a_node_that_lost_its_segments_is_whole_again_before_another_disk_is_lost() {
    let mut cluster = ProcessCluster::start(3);
    let stored = store(&cluster);
    until("every claim is on two disks", || cluster.rested());
    let before = cluster.own_records(2);

    remove_segments(&cluster, 2);
    cluster.terminate(2);
    cluster.run(2);
    until("the node says what it lost", || {
        match cluster.said(2).contains("a part of the log is gone") {
            true => Ok(()),
            false => Err("nothing yet"),
        }
    });
    until("nothing lacks a copy", || cluster.rested());
    until("the node misses nothing any more", || {
        match cluster.metric(2, "stemedb_damaged_records") {
            0.0 => Ok(()),
            damaged => Err(damaged),
        }
    });
    assert_eq!(cluster.own_records(2), before);

    cluster.kill(1);
    std::fs::remove_dir_all(cluster.data_dir(1)).unwrap();
    let left: BTreeSet<_> = [0, 2]
        .into_iter()
        .flat_map(|node| cluster.own_records(node))
        .collect();
    let lost = stored.difference(&left).count();
    assert_eq!(
        lost, 0,
        "{lost} of {CLAIMS} acknowledged claims are on no node"
    );
    cluster.terminate(2);
    cluster.run(2);
    until("it listens again", || cluster.glance(2).map(drop));
    assert_eq!(
        cluster.metric(2, "stemedb_damaged_records"),
        0.0,
        "the next start knows that it has all"
    );
}

#[test]
fn a_node_alone_says_that_it_lost_a_part_of_its_log_and_names_the_way_back() {
    let mut cluster = ProcessCluster::prepare(1);
    cluster.run(0);
    until("the node is ready", || cluster.ready(0));
    store(&cluster);
    remove_segments(&cluster, 0);
    cluster.terminate(0);
    for _ in 0..2 {
        cluster.run(0);
        until("it listens", || cluster.glance(0).map(drop));
        until("the lost records are counted", || {
            let damaged = cluster.metric(0, "stemedb_damaged_records");
            if damaged >= 300.0 {
                Ok(())
            } else {
                Err(damaged.to_string())
            }
        });
        let output = cluster.command(0, &["status"]);
        let status = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(
            status.contains("stemedb restore") && !status.contains("all is well"),
            "{status}"
        );
        cluster.terminate(0);
    }
}
