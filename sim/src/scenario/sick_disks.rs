//! The disk of one node of three hangs or crawls while its process runs on, or all disks hang.
//!
//! A node with such a disk leaves the load balancer within ten seconds, and returns by itself. In
//! between, imports and changes of settings succeed, and no node serves old rows without saying so.
//! If all disks hang, the nodes stay in the load balancer, since they can still serve reads.
//!
//! A brief hang goes unnoticed, so that ordinary reads may be old. Imports must still be correct.

use super::change::{set, until_found};
use super::keys::held;
use super::regions::must_answer;
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::client::{HttpAnswer, HttpRequest, SigningAuthor, Workload};
use crate::cluster::ClusterShape;
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use crate::world::{DiskTiming, EPOCH_MS};
use api_types::json::envelope_json;
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;

/// Time within which a node with a sick disk must stop being ready.
const NOTICED_MAX: Duration = Duration::from_secs(10);
/// Duration of the fault. After [`NOTICED_MAX`] it spans several syncs of a crawling disk.
const SICK: Duration = Duration::from_secs(22);
/// Duration of each sync of a crawling disk.
const CRAWLING_SYNC: Duration = Duration::from_secs(4);
/// Duration of a brief hang: a node reports its disk as slow only after two seconds.
const BRIEF: Duration = Duration::from_millis(1_800);
const BRIEF_HANGS: u32 = 12;
/// Time within which all nodes must be ready again once the disks work.
const RETURNED_MAX: Duration = Duration::from_secs(20);
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// Minimum number of operations between [`NOTICED_MAX`] and the end of the fault.
const OPERATIONS_MIN: usize = 5;
/// The prefix of the rows that are written while a disk is sick, and read back at once.
const FRESH_PREFIX: &str = "sim://fresh/";

pub(super) const OF_A_FOLLOWER: Scenario = Scenario {
    name: "a_followers_disk_hangs",
    about: "a follower's disk hangs; the node is unready meanwhile, and imports stay correct",
    shape,
    faults: |run| {
        let follower = (leader(run)? + 1 + run.chance.index(2)) % 3;
        run.cluster.hang_disk(follower, SICK);
        watch_one(run, &OF_A_FOLLOWER, follower)
    },
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

pub(super) const OF_THE_LEADER: Scenario = Scenario {
    name: "the_leaders_disk_hangs",
    about: "the leader's disk hangs; the node is unready meanwhile, and imports stay correct",
    faults: |run| {
        let leader = leader(run)?;
        run.cluster.hang_disk(leader, SICK);
        watch_one(run, &OF_THE_LEADER, leader)
    },
    ..OF_A_FOLLOWER
};

pub(super) const CRAWLING: Scenario = Scenario {
    name: "a_disk_crawls",
    about: "each sync of one node takes 4 s; the node is unready meanwhile, and imports stay \
            correct",
    faults: |run| {
        run.pass_up_to_seconds(4)?;
        let node = run.any_node();
        run.cluster
            .set_timing(node, DiskTiming::with_syncs_of(CRAWLING_SYNC));
        watch_one(run, &CRAWLING, node)
    },
    ..OF_A_FOLLOWER
};

pub(super) const OF_ALL: Scenario = Scenario {
    name: "all_disks_hang",
    about: "the disks of all three nodes hang; the load balancer is not emptied",
    faults: hang_all,
    ..OF_A_FOLLOWER
};

pub(super) const BRIEFLY: Scenario = Scenario {
    name: "disks_hang_briefly",
    about: "one disk after another hangs too briefly to be noticed; imports stay correct",
    faults: |run| {
        (0..BRIEF_HANGS).try_for_each(|_| {
            run.pass_up_to_seconds(1)?;
            let node = run.any_node();
            run.cluster.hang_disk(node, BRIEF);
            run.fault();
            run.pass(BRIEF)
        })
    },
    ..OF_A_FOLLOWER
};

/// A light background load, and many imports.
fn shape() -> ClusterShape {
    ClusterShape {
        workload: Workload {
            every: Duration::from_millis(100),
            operation_pause: Duration::from_millis(100),
            ..Workload::default()
        },
        ..three_nodes()
    }
}

/// Lets clients write for a while, and returns the node that leads then.
fn leader(run: &mut SimRun) -> Result<usize, RunFailure> {
    run.pass_up_to_seconds(4)?;
    until_found(run, "a node leads", LIVENESS_MAX, |run| {
        Ok(run.leader()?.ok_or_else(|| "none does".to_owned()))
    })
}

/// Watches the cluster from the moment at which the disk of `sick` fails until that node is back.
fn watch_one(run: &mut SimRun, scenario: &Scenario, sick: usize) -> Result<(), RunFailure> {
    run.fault();
    let end = run.cluster.elapsed() + SICK;
    let mut healthy = run.staying();
    healthy.retain(|node| *node != sick);
    run.pass(NOTICED_MAX)?;
    set(run, &healthy, &json!({"zone_lag_max_s": 20}))?;
    let before = run.cluster.operations().acknowledged().len();
    let mut rows = Vec::new();
    for writer in healthy.iter().cycle() {
        let ready = serving(run, "/v1/ready")?;
        let now = run.cluster.elapsed();
        if now >= end {
            break;
        }
        held(scenario, ready == healthy, || {
            format!("node {sick} has a sick disk, and at {now:?} the nodes {ready:?} are ready")
        })?;
        rows.push(write_row(run, *writer)?);
        check_rows(run, scenario, &rows, &healthy)?;
        run.pass(LOOK_EVERY)?;
    }
    let operations = run.cluster.operations().acknowledged().len() - before;
    held(scenario, operations >= OPERATIONS_MIN, || {
        format!("only {operations} operations succeeded without node {sick}")
    })?;
    run.trouble();
    run.cluster.set_timing(sick, DiskTiming::ORDINARY);
    until_found(run, "all nodes are ready", RETURNED_MAX, |run| {
        let ready = serving(run, "/v1/ready")?;
        check_rows(run, scenario, &rows, &healthy)?;
        Ok((ready == run.staying())
            .then_some(())
            .ok_or_else(|| format!("only {ready:?} are")))
    })
}

/// Writes a new row at `node`, and returns its subject.
fn write_row(run: &mut SimRun, node: usize) -> Result<String, RunFailure> {
    let subject = format!("{FRESH_PREFIX}{}", run.cluster.elapsed().as_millis());
    let claim = SigningAuthor::numbered(77).claim(&subject, "is", "new", EPOCH_MS);
    let request = HttpRequest::post("/v1/assert", envelope_json(claim.envelope()));
    must_answer(run, node, request, 201)?;
    Ok(subject)
}

/// Checks that the `healthy` nodes serve the table, and that no node leaves out one of `rows`
/// without marking its answer as stale.
fn check_rows(
    run: &mut SimRun,
    scenario: &Scenario,
    rows: &[String],
    healthy: &[usize],
) -> Result<(), RunFailure> {
    let tables = answers_to(run, &format!("/v1/table?prefix={FRESH_PREFIX}"))?;
    let now = run.cluster.elapsed();
    held(
        scenario,
        healthy.iter().all(|node| tables.contains_key(node)),
        || {
            format!(
                "at {now:?} only the nodes {:?} serve the table",
                tables.keys()
            )
        },
    )?;
    tables.iter().try_for_each(|(node, table)| {
        let text = table.text();
        let missing = Vec::from_iter(rows.iter().filter(|row| !text.contains(*row)));
        held(scenario, missing.is_empty() || table.is_stale, || {
            format!("at {now:?} node {node} leaves out {missing:?} without a warning")
        })
    })
}

fn hang_all(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(4)?;
    run.trouble();
    for node in run.staying() {
        run.cluster.hang_disk(node, SICK);
    }
    let end = run.cluster.elapsed() + SICK + NOTICED_MAX;
    while run.cluster.elapsed() < end {
        let ready = serving(run, "/v1/ready")?;
        let reading = serving(run, "/v1/table?prefix=shop://0/")?;
        let now = run.cluster.elapsed();
        held(
            &OF_ALL,
            ready.iter().any(|node| reading.contains(node)),
            || format!("at {now:?} the nodes {ready:?} are ready, and {reading:?} serve the table"),
        )?;
        run.pass(LOOK_EVERY)?;
    }
    run.until_ready(RETURNED_MAX)
}

/// The nodes that answer a request for `path` with 200.
fn serving(run: &mut SimRun, path: &str) -> Result<Vec<usize>, RunFailure> {
    Ok(answers_to(run, path)?.into_keys().collect())
}

/// Asks all nodes for `path`, and returns the answers with the status 200, by node.
fn answers_to(run: &mut SimRun, path: &str) -> Result<BTreeMap<usize, HttpAnswer>, RunFailure> {
    let nodes = run.staying();
    let answers = run.ask_all(
        nodes
            .iter()
            .map(|node| (*node, HttpRequest::get(path)))
            .collect(),
    )?;
    let answers = nodes.into_iter().zip(answers);
    Ok(answers
        .filter_map(|(node, answer)| Some((node, answer.ok().filter(|it| it.status == 200)?)))
        .collect())
}
