//! A node that lost log segments reports this at its next start, and recovers all records before
//! another disk is lost. Records lost from every node are reported until an operator accepts the
//! loss.

use crate::changes::{let_join, name_of, prepare, run_to_join};
use crate::support::cluster::{ProcessCluster, until};
use crate::support::{claim, client, get, key};
use api_types::json::envelope_json;
use model::Home;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::process::Command;

/// Number of claims to write. The damaged node shares about a third of them with each other node.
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

/// Zeroes the last `count` claims in the log of a stopped node, and removes its index. Only the
/// store's tally then shows that the log was once longer.
fn zero_last_claims(cluster: &ProcessCluster, node: usize, count: usize) {
    std::fs::remove_dir_all(cluster.data_dir(node).join("db")).unwrap();
    let segment = cluster.data_dir(node).join("wal/0000000001-0000.log");
    let file = File::options().read(true).write(true).open(segment);
    let file = file.unwrap();
    let mut log = vec![0; 1 << 20];
    file.read_exact_at(&mut log, 0).unwrap();
    let mut subjects = (0..log.len()).filter(|at| log[*at..].starts_with(b"thing/"));
    let first = subjects.nth_back(count - 1).unwrap();
    let zeros = vec![0; log.len() - first];
    file.write_all_at(&zeros, first as u64).unwrap();
}

#[test]
#[ignore = "a slow variant"]
fn a_node_that_lost_its_segments_is_whole_again_before_another_disk_is_lost() {
    let mut cluster = ProcessCluster::start(3);
    let stored = store(&cluster);
    until("every claim is on two disks", || cluster.rested());
    let before = cluster.own_records(2);

    cluster.terminate(2);
    remove_segments(&cluster, 2);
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
    cluster.terminate(0);
    remove_segments(&cluster, 0);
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

#[test]
fn zeros_at_the_end_of_the_log_mark_answers_and_a_deleted_folder_stops_the_node() {
    let mut cluster = ProcessCluster::prepare(1);
    cluster.run(0);
    until("the node is ready", || cluster.ready(0));
    store(&cluster);
    cluster.terminate(0);
    zero_last_claims(&cluster, 0, 1);
    cluster.run(0);
    until("the node is ready", || cluster.ready(0));

    let kept = cluster.own_records(0);
    let id = |n| claim(&key(1), &format!("thing/{n}"), "is", "there", n).id();
    let lost = (0..CLAIMS).find(|n| !kept.contains(&id(*n).to_string()));
    let by_id = format!("records/{}", id(lost.unwrap()));
    let marked_paths = || {
        let has_header = |path: &&str| {
            let url = format!("{}/v1/{path}", cluster.clients[0].url());
            let answer = client().get(url).send().unwrap();
            answer.headers().contains_key("stemedb-may-be-incomplete")
        };
        let paths = [by_id.as_str(), "records", "feed"];
        paths.into_iter().filter(has_header).count()
    };
    assert_eq!(marked_paths(), 3);
    for command in [&["export"][..], &["erase", "--subject", "thing/0"]] {
        let warned = String::from_utf8(cluster.command(0, command).stderr).unwrap();
        assert!(
            warned.contains("may be incomplete"),
            "{command:?}: {warned}"
        );
    }
    let lost = format!("thing/{}", lost.unwrap());
    let home = |subject: &str| Home::of_bytes(subject.as_bytes());
    let elsewhere = ["thing/0", "thing/1"]
        .into_iter()
        .find(|other| home(other) != home(&lost));
    let is_marked = |command: &[&str]| cluster.done(0, command).contains("may be incomplete");
    assert!(is_marked(&["query", &lost, "is"]));
    assert!(!is_marked(&["query", elsewhere.unwrap(), "is"]));
    assert!(is_marked(&["contested"]));
    assert_eq!(cluster.metric(0, "stemedb_damaged_records"), 1.0);
    let accepted = cluster.done(0, &["repair", "--accept-loss"]);
    assert!(accepted.contains("lost at least 1 record"), "{accepted}");
    assert!(!is_marked(&["query", &lost, "is"]));
    assert_eq!(marked_paths(), 0);

    let data_dir = cluster.data_dir(0);
    std::fs::rename(&data_dir, data_dir.with_extension("gone")).unwrap();
    let late = envelope_json(claim(&key(1), "thing/late", "is", "there", 1).envelope());
    let reply = cluster.clients[0].post("/v1/assert", &[], "application/json", &late);
    assert!(!reply.is_ok_and(|reply| reply.is_success()));
    let said = cluster.refusal(0);
    assert!(said.contains("put its data folder back"), "{said}");
    assert!(!data_dir.exists(), "it wrote where its folder was");
}

#[test]
fn partitions_with_lost_records_leave_their_node_only_once_the_loss_is_accepted() {
    let mut cluster = prepare(3);
    cluster.init(0);
    cluster.run(0);
    until("the node is ready", || cluster.ready(0));
    store(&cluster);
    cluster.terminate(0);
    zero_last_claims(&cluster, 0, 40);
    cluster.run(0);
    until("the node is ready", || cluster.ready(0));
    assert_eq!(cluster.metric(0, "stemedb_damaged_records"), 40.0);

    let_join(&mut cluster, 1);
    let third = run_to_join(&mut cluster, 2);
    let homes_left = || {
        let url = format!("{}/v1/admin/cluster", cluster.admins[0].url());
        let (_, report) = get(&client(), &url);
        let report: Value = serde_json::from_str(&report).unwrap();
        report["moves"]["homes_left"].as_u64().unwrap()
    };
    until("the third node is admitted", || {
        let joined = cluster.command(0, &["node", "join", &third, "--no-wait"]);
        joined.status.success().then_some(()).ok_or("not yet")
    });
    until("all other partitions have moved", || {
        let left = homes_left();
        let status = cluster.command(0, &["status"]).stdout;
        let is_reported = String::from_utf8_lossy(&status).contains("lost at least 40");
        ((1..=40).contains(&left) && is_reported)
            .then_some(())
            .ok_or(left)
    });
    assert_eq!(cluster.metric(0, "stemedb_damaged_records"), 40.0);
    let accepted = cluster.done(0, &["node", "repair", "--accept-loss"]);
    assert!(accepted.contains("lost at least 40 records"), "{accepted}");
    until("the last partitions have moved", || match homes_left() {
        0 => Ok(()),
        left => Err(left),
    });
}

#[test]
fn a_node_with_lost_records_is_replaced_only_once_the_loss_is_accepted() {
    let mut cluster = prepare(4);
    cluster.init(0);
    cluster.run(0);
    until("the node is ready", || cluster.ready(0));
    (1..3).for_each(|node| let_join(&mut cluster, node));
    store(&cluster);
    until("every owner has all", || cluster.replicated());
    let old = name_of(&cluster.clients[1]);
    (1..3).for_each(|node| cluster.terminate(node));
    for node in 1..3 {
        zero_last_claims(&cluster, node, 150);
        cluster.run(node);
    }
    until("the loss is reported", || {
        let status = String::from_utf8(cluster.command(0, &["status"]).stdout).unwrap();
        let is_reported = status.contains(&format!("node {old} lost at least"));
        is_reported.then_some(()).ok_or(status)
    });
    let new = run_to_join(&mut cluster, 3);
    cluster.kill(1);
    let replace = ["node", "replace", &old, &new, "--no-wait"];
    let refusal = cluster.refused(0, &replace);
    assert!(refusal.contains("it would hide that"), "{refusal}");
    for command in [&["node", "repair", "--accept-loss"][..], &replace] {
        until("the two others decide", || {
            let output = cluster.command(0, command);
            let said = String::from_utf8(output.stderr).unwrap();
            output.status.success().then_some(()).ok_or(said)
        });
    }
}

#[test]
fn an_older_copy_of_a_members_folder_shortens_no_export_and_reports_no_loss() {
    let mut cluster = ProcessCluster::prepare(3);
    let backups = cluster.folder().join("backups");
    cluster.set(2, "STEMEDB_BACKUP_ADDRESS", backups.to_str().unwrap());
    cluster.set(2, "STEMEDB_BACKUP_EVERY_MS", "1s");
    (0..3).for_each(|node| cluster.run(node));
    until("three are one cluster", || cluster.whole());
    let (folder, copy) = (cluster.data_dir(2), cluster.folder().join("copy"));
    cluster.terminate(2);
    let copied = Command::new("cp").arg("-a").args([&folder, &copy]).status();
    assert!(copied.unwrap().success());
    cluster.run(2);
    until("the node is back", || cluster.whole());
    let ids = store(&cluster);
    until("every owner has all", || cluster.rested());
    cluster.done(2, &["backup"]);
    cluster.terminate(2);
    std::fs::remove_dir_all(&folder).unwrap();
    std::fs::rename(&copy, &folder).unwrap();
    cluster.run(2);
    until(
        "the node is to be replaced, and has seen its backup",
        || {
            let status = cluster.command(0, &["status", "--json"]).stdout;
            let status = String::from_utf8(status).unwrap();
            let is_due = status.contains("replacement_due");
            let has_counted = is_due && cluster.metric(2, "stemedb_damaged_records") > 0.0;
            has_counted.then_some(()).ok_or(status)
        },
    );

    for node in [0, 1, 0, 1] {
        let exported = cluster.done(node, &["record", "export"]);
        assert_eq!(exported.matches("\"thing/").count(), ids.len());
    }
    let accepted = cluster.done(0, &["node", "repair", "--accept-loss"]);
    assert!(!accepted.contains("lost at least"), "{accepted}");

    // Some partitions now have no other owner. A read must fail rather than omit their records.
    cluster.terminate(1);
    for read in [&["show", "table"], &["search", "thing"]] {
        let output = cluster.command(0, read);
        assert!(!output.status.success(), "{read:?}: {output:?}");
    }
}
