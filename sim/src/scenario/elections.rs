//! Elections among three nodes whose disks differ.
//!
//! Any mix of disks settles on a leader. A fast node leaves a somewhat slower leader in place. A
//! leader whose disk hangs or crawls is replaced, and does not disturb its successor.

use super::change::{set, until_found};
use super::keys::held;
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::client::Workload;
use crate::cluster::ClusterShape;
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use crate::world::DiskTiming;
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;

const NODES: [usize; 3] = [0, 1, 2];
const SLOW: DiskTiming = DiskTiming {
    sync_min: Duration::from_millis(150),
    sync_max: Duration::from_millis(200),
    ..DiskTiming::ORDINARY
};
const CRAWLING: DiskTiming = DiskTiming::with_syncs_of(Duration::from_secs(4));
/// The sync latencies from which a mix of disks is drawn.
const SYNCS_MS: [u64; 5] = [1, 170, 600, 1_500, 4_000];
/// A vote has settled if it stays for longer than a candidate ever waits.
const SETTLED_AFTER: Duration = Duration::from_secs(15);
const ELECTIONS_MAX: Duration = Duration::from_secs(40);
/// Time within which two healthy nodes must accept changes after their leader's disk fails.
const FAILOVER_MAX: Duration = Duration::from_secs(10);
/// How long the leader's disk hangs or crawls.
const SICK: Duration = Duration::from_secs(20);

pub(super) const FAST_CANDIDATE: Scenario = Scenario {
    name: "a_fast_candidate_is_behind",
    about: "two slow nodes elect a leader and keep it, beside a fast one with a shorter log",
    shape,
    faults: start_a_fast_node_that_is_behind,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

pub(super) const ANY_DISKS: Scenario = Scenario {
    name: "any_disks_elect_a_leader",
    about: "nodes whose syncs take 1 ms to 4 s settle on a leader, and again when it is killed",
    faults: mix_disks,
    ..FAST_CANDIDATE
};

pub(super) const SICK_LEADER: Scenario = Scenario {
    name: "a_sick_leader_is_replaced",
    about: "the leader's disk hangs or crawls; the others accept changes within 10 s, and keep \
            their new leader when it returns",
    faults: sicken_the_leader,
    ..FAST_CANDIDATE
};

/// Few writes: the scenarios are about timers.
fn shape() -> ClusterShape {
    let workload = Workload {
        every: Duration::from_secs(1),
        operation_pause: Duration::from_secs(5),
        ..Workload::default()
    };
    ClusterShape {
        workload,
        ..three_nodes()
    }
}

fn start_a_fast_node_that_is_behind(run: &mut SimRun) -> Result<(), RunFailure> {
    run.cluster.kill(2);
    run.trouble();
    run.pass(Duration::from_secs(3))?;
    for node in [0, 1] {
        run.cluster.kill(node);
        run.cluster.set_timing(node, SLOW);
    }
    run.pass(Duration::from_secs(1))?;
    (0..3).for_each(|node| run.cluster.start(node));
    until_settled(run, &NODES)?;

    // The fast node also rejoins two slow ones that already have a leader.
    run.cluster.kill(2);
    until_settled(run, &[0, 1])?;
    run.cluster.start(2);
    must_keep_vote(run, &FAST_CANDIDATE, 0, SETTLED_AFTER)?;
    restore_disks(run);
    Ok(())
}

fn mix_disks(run: &mut SimRun) -> Result<(), RunFailure> {
    run.trouble();
    for node in NODES {
        let ms = SYNCS_MS.get(run.chance.index(SYNCS_MS.len()));
        let sync = Duration::from_millis(ms.copied().unwrap_or_default());
        run.cluster
            .set_timing(node, DiskTiming::with_syncs_of(sync));
    }
    let leader = until_settled(run, &NODES)?;
    run.cluster.kill(leader);
    until_settled(run, &others(leader))?;
    restore_disks(run);
    run.cluster.start(leader);
    Ok(())
}

fn sicken_the_leader(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(3)?;
    let sick = until_found(run, "a node leads", LIVENESS_MAX, |run| {
        Ok(run.leader()?.ok_or_else(|| "none does".to_owned()))
    })?;
    let healthy @ [witness, _] = others(sick);
    let former = vote(run, witness);
    let begun = run.cluster.elapsed();
    match run.chance.below(2) {
        0 => run.cluster.hang_disk(sick, SICK),
        _ => run.cluster.set_timing(sick, CRAWLING),
    }
    run.trouble();
    // No operator's command is needed to bring the fault to light.
    until_found(run, "an election begins", FAILOVER_MAX, |run| {
        run.pass(Duration::from_millis(200))?;
        let now = vote(run, witness);
        Ok((now != former).then_some(()).ok_or(now))
    })?;
    set(run, &healthy, &json!({"zone_lag_max_s": 11}))?;
    let took = run.cluster.elapsed() - begun;
    tracing::info!(target: "sim", ?took, "a change is accepted without the sick leader");
    held(&SICK_LEADER, took <= FAILOVER_MAX, || {
        format!("the first change was accepted after {took:?}")
    })?;
    must_keep_vote(run, &SICK_LEADER, witness, SICK - took)?;
    restore_disks(run);
    must_keep_vote(run, &SICK_LEADER, witness, SETTLED_AFTER)
}

fn others(node: usize) -> [usize; 2] {
    [(node + 1) % 3, (node + 2) % 3]
}

fn restore_disks(run: &mut SimRun) {
    for node in NODES {
        run.cluster.set_timing(node, DiskTiming::ORDINARY);
    }
}

/// Waits until `nodes` have kept one vote for [`SETTLED_AFTER`], and returns which of them leads.
fn until_settled(run: &mut SimRun, nodes: &[usize]) -> Result<usize, RunFailure> {
    until_found(run, "the elections end", ELECTIONS_MAX, |run| {
        let mut votes = BTreeSet::from_iter(nodes.iter().map(|node| vote(run, *node)));
        run.pass(SETTLED_AFTER)?;
        votes.extend(nodes.iter().map(|node| vote(run, *node)));
        let leader = run.leader()?;
        let settled = leader.filter(|leader| votes.len() == 1 && nodes.contains(leader));
        Ok(settled.ok_or_else(|| format!("the leader is {leader:?}, after the votes {votes:?}")))
    })
}

fn must_keep_vote(
    run: &mut SimRun,
    scenario: &Scenario,
    node: usize,
    time: Duration,
) -> Result<(), RunFailure> {
    let before = vote(run, node);
    run.pass(time)?;
    let after = vote(run, node);
    held(scenario, before == after, || {
        format!("the vote went from {before} to {after}")
    })
}

/// The last vote on the disk of a node.
pub(super) fn vote(run: &SimRun, node: usize) -> String {
    let log = run.cluster.control_log(node).ok().flatten();
    format!("{:?}", log.map(|log| log.kept.vote))
}
