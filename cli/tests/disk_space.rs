//! A node names the disk space that it lacks, and gives back the space that it no longer needs.

use crate::changes::{let_join, named, prepare};
use crate::support::cluster::{ProcessCluster, until};
use crate::support::program;
use api_types::json::envelope_json;
use serde_json::Value;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

const RESERVE: &str = "STEMEDB_DISK_FREE_BYTES_MIN";

/// Starts the first node as a cluster that others can join, and stores some claims there.
fn found_with_claims(cluster: &mut ProcessCluster) {
    cluster.init(0);
    cluster.run(0);
    until("it is ready", || cluster.ready(0));
    store_claims(cluster, 100);
}

fn store_claims(cluster: &ProcessCluster, count: usize) {
    let line = |number| envelope_json(named(&format!("claim-{number}")).envelope());
    let body = Vec::from_iter((0..count).map(line)).join(&b'\n');
    let reply = cluster.clients[0].post("/v1/records", &[], "application/x-ndjson", &body);
    assert!(reply.unwrap().is_success());
}

#[test]
fn a_rebuild_without_space_names_what_it_lacks_and_does_not_advise_waiting() {
    let mut cluster = prepare(2);
    found_with_claims(&mut cluster);
    cluster.terminate(0);
    cluster.set(0, "STEMEDB_INDEX_ENGINE", "fjall");
    cluster.set(0, RESERVE, "900TiB");
    cluster.run(0);
    until("the status names the shortage", || {
        let said = String::from_utf8(cluster.command(0, &["status"]).stdout).unwrap();
        let is_named = said.contains("building the index needs about")
            && said.contains("beside a reserve of 900.0 TiB")
            && !said.contains("wait for")
            && !said.contains("nodes that are down");
        is_named.then_some(()).ok_or(said)
    });
    assert_eq!(cluster.said(0).matches("no disk space").count(), 1);
    let refusal = cluster.refused(0, &["node", "compact"]);
    assert!(refusal.contains("building the index needs"), "{refusal}");
    cluster.terminate(0);
    cluster.unset(0, RESERVE);
    cluster.run(0);
    until("it is ready", || cluster.ready(0));
    assert!(cluster.own_records(0).len() >= 100);
    cluster.terminate(0);
}

#[test]
fn a_conversion_names_the_space_that_it_lacks_and_goes_on_once_there_is_some() {
    let mut cluster = prepare(1);
    cluster.set(0, "STEMEDB_BOOTSTRAP_COMPATIBLE", "true");
    cluster.set(0, "STEMEDB_LOG_SEGMENT_BYTES_MAX", "1MiB");
    cluster.run(0);
    until("it is ready", || cluster.ready(0));
    cluster.done(0, &["node", "activate", "3"]);
    // Only full segments are converted.
    store_claims(&cluster, 5_000);
    cluster.terminate(0);
    cluster.set(0, RESERVE, "900TiB");
    cluster.run(0);
    until("it is ready", || cluster.ready(0));
    cluster.done(0, &["node", "activate", "4"]);
    let status = |cluster: &ProcessCluster| {
        String::from_utf8(cluster.command(0, &["status"]).stdout).unwrap()
    };
    until("the status names the shortage", || {
        let said = status(&cluster);
        let is_named = said.contains("converting the log needs");
        is_named.then_some(()).ok_or(said)
    });

    cluster.terminate(0);
    cluster.unset(0, RESERVE);
    cluster.run(0);
    until("the log is converted", || {
        let said = status(&cluster);
        let is_done = said.contains("all is well") && !said.contains("convert");
        is_done.then_some(()).ok_or(said)
    });
    assert!(cluster.own_records(0).len() >= 5_000);
    cluster.terminate(0);
}

#[test]
fn an_erasure_that_waits_for_the_backups_names_why_they_fail() {
    let mut cluster = prepare(2);
    let backups = cluster.folder().join("backups");
    cluster.set(0, "STEMEDB_BACKUP_ADDRESS", backups.to_str().unwrap());
    found_with_claims(&mut cluster);
    cluster.done(0, &["backup"]);
    let moved = cluster.folder().join("moved");
    std::fs::rename(&backups, &moved).unwrap();
    std::fs::write(&backups, "a file in the folder's place").unwrap();

    let mut erase = Command::new(program())
        .args(["record", "erase", "--yes", "--backups"])
        .arg(named("claim-7").id().to_string())
        .env("STEMEDB_URL", cluster.clients[0].url())
        .env("STEMEDB_ADMIN_URL", cluster.admins[0].url())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(erase.stderr.take().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap().contains("this node makes no backups")));
    std::fs::remove_file(&backups).unwrap();
    std::fs::rename(&moved, &backups).unwrap();
    lines.for_each(drop);
    assert!(erase.wait().unwrap().success());
}

#[test]
fn an_operator_frees_the_space_of_moved_partitions_or_learns_what_that_lacks() {
    let mut cluster = prepare(3);
    cluster.set(0, "STEMEDB_COMPACTION_GARBAGE_PERCENT", "100");
    found_with_claims(&mut cluster);
    let_join(&mut cluster, 1);
    let_join(&mut cluster, 2);
    until("the partitions are handed over", || {
        let left = cluster.metric(0, "stemedb_strays_homes");
        let is_done = cluster.own_records(0).len() < 90 && left == 0.0;
        is_done.then_some(()).ok_or(left)
    });
    let restart = |cluster: &mut ProcessCluster| {
        cluster.terminate(0);
        cluster.run(0);
        until("it is ready", || cluster.ready(0));
    };
    cluster.set(0, RESERVE, "900TiB");
    restart(&mut cluster);
    let refusal = cluster.refused(0, &["node", "compact"]);
    assert!(refusal.contains("compacting the log needs"), "{refusal}");
    let reclaimable = cluster.metric(0, "stemedb_disk_reclaimable_bytes");
    assert!(reclaimable > 2_000.0, "{reclaimable}");

    cluster.unset(0, RESERVE);
    restart(&mut cluster);
    let report = cluster.done(0, &["node", "compact", "--json"]);
    let report: Value = serde_json::from_str(&report).unwrap();
    let bytes = |field: &str| report[field].as_f64().unwrap();
    let freed = bytes("bytes_before") - bytes("bytes_after");
    assert!(freed > reclaimable / 2.0, "{reclaimable}: {report}");
    assert_eq!(bytes("bytes_reclaimable"), 0.0);
    cluster.stop();
}
