//! For an hour no Raft call arrives, so nothing can be committed, while everything else works.
//! Meanwhile a node is killed for some minutes, and starts again in a cluster without a leader.
//!
//! The data plane must not notice: no write is given up, and each is on two nodes. This is the
//! purest form of a lost quorum: all nodes are up, gossip works, and each node starts elections
//! again and again.

use super::Scenario;
use super::change::{set, until_settled, until_shown};
use crate::client::{HttpRequest, Workload};
use crate::cluster::ClusterShape;
use crate::invariants::{leaders_named, of_a_cluster};
use crate::run::{RunFailure, SimRun};
use serde_json::{Value, json};
use std::time::Duration;

/// Duration of the Raft outage, in which nothing can be committed.
const HOUR: Duration = Duration::from_secs(3600);
/// Time allowed, at the start of the Raft outage, for entries that are already committed to reach
/// the disks.
const SETTLING: Duration = Duration::from_secs(10);
/// How long the node that is killed stays down.
const AWAY: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(600));
/// The mean time between two writes of a client. At the rate of other scenarios an hour would take
/// minutes of CPU time.
const EVERY: Duration = Duration::from_secs(5);
const CLIENTS: usize = 2;
/// A long simulation step, to save CPU time. Raft's shortest timeout is 50 ms.
const STEP: Duration = Duration::from_millis(10);
/// How many writes must have been acknowledged in the hour: half of what the clients send.
const ACKNOWLEDGED_MIN: usize = 720;
/// How long it may take until there is a leader again.
const LED_MAX: Duration = Duration::from_secs(10);
/// How often nodes are asked for the leader.
const LOOK_EVERY: Duration = Duration::from_millis(100);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "raft_quorum_lost",
    about: "no Raft call arrives for an hour; reads, writes and gossip go on",
    shape,
    faults,
    liveness_max: Duration::from_secs(60),
    invariants: of_a_cluster,
};

fn shape() -> ClusterShape {
    let workload = Workload {
        every: EVERY,
        operation_pause: EVERY * 10,
        ..Workload::default()
    };
    ClusterShape {
        nodes: 3,
        clients: CLIENTS,
        workload,
        step: STEP,
        ..ClusterShape::default()
    }
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.cluster.lose_raft();
    let end = run.cluster.elapsed() + HOUR;
    run.pass(SETTLING)?;
    let decided = last_decided(run);
    let acknowledged = run.cluster.history().acknowledgements();
    let before = run.chance.between(Duration::ZERO, HOUR / 2);
    run.pass(before)?;
    let node = run.any_node();
    run.cluster.kill(node);
    let away = run.chance.between(AWAY.0, AWAY.1);
    run.pass(away)?;
    run.cluster.start(node);
    run.until_ready(SCENARIO.liveness_max)?;
    run.pass(end.saturating_sub(run.cluster.elapsed()))?;
    let now = last_decided(run);
    held(now == decided, || {
        format!("without a quorum the committed entries went from {decided:?} to {now:?}")
    })?;
    writes_went_on(run, acknowledged)?;
    all_see_each_other_alive(run)?;
    until_shown(run, "control_stalled", true)?;
    let change = HttpRequest::post(
        "/v1/admin/settings",
        br#"{"replication_factor":3}"#.to_vec(),
    );
    let answer = run.ask_admin(node, change)?;
    held(answer.is_ok_and(|answer| answer.status == 503), || {
        "a change without a quorum was not refused with 503".to_owned()
    })?;
    run.cluster.lose_calls(&[]);
    until_decided(run, decided)?;
    until_shown(run, "control_stalled", false)?;
    let nodes = run.staying();
    set(run, &nodes, &json!({"replication_factor": 3}))?;
    until_settled(run, &nodes)
}

/// The last entry that any disk knows to be committed.
fn last_decided(run: &SimRun) -> Option<u64> {
    let logs =
        (0..run.cluster.nodes()).filter_map(|node| run.cluster.control_log(node).ok().flatten());
    logs.filter_map(|log| log.kept.committed).max()
}

/// Checks that no write was given up, that there were as many as expected, and that each was
/// acknowledged with two copies.
fn writes_went_on(run: &SimRun, before: usize) -> Result<(), RunFailure> {
    let history = run.cluster.history();
    let acknowledged = history.acknowledged(before);
    held(history.given_up() == 0, || {
        format!("{} writes were given up", history.given_up())
    })?;
    held(acknowledged.len() >= ACKNOWLEDGED_MIN, || {
        format!("only {} writes were taken", acknowledged.len())
    })?;
    let fewer = acknowledged
        .iter()
        .filter_map(|write| write.acknowledgement())
        .find(|ack| ack.copies < 2);
    held(fewer.is_none(), || {
        format!("a write was taken with fewer than two copies: {fewer:?}")
    })
}

/// Checks that every node hears every other one by gossip.
fn all_see_each_other_alive(run: &mut SimRun) -> Result<(), RunFailure> {
    let nodes = run.staying();
    let answers = run.ask_operators(&nodes, &HttpRequest::get("/v1/admin/nodes"))?;
    for (node, answer) in nodes.iter().zip(answers) {
        let answer = answer.map(|answer| answer.json()).unwrap_or_default();
        let states = answer
            .get("nodes")
            .and_then(Value::as_array)
            .into_iter()
            .flatten();
        let alive = states
            .filter(|other| other.get("state").and_then(Value::as_str) == Some("alive"))
            .count();
        held(alive == nodes.len(), || {
            format!("node {node} hears {alive} of {}: {answer}", nodes.len())
        })?;
    }
    Ok(())
}

/// Waits until all nodes name one leader, and an entry after `before` is committed.
fn until_decided(run: &mut SimRun, before: Option<u64>) -> Result<(), RunFailure> {
    let begun = run.cluster.elapsed();
    loop {
        let named = leaders_named(run)?;
        if named.len() == 1 && !named.contains(&None) && last_decided(run) > before {
            return Ok(());
        }
        if run.cluster.elapsed() - begun >= LED_MAX {
            return Err(RunFailure::Stuck {
                what: format!("a leader commits entries again: {named:?}"),
                limit: LED_MAX,
            });
        }
        run.pass(LOOK_EVERY)?;
    }
}

/// Fails the run with this scenario's name, unless `holds`.
fn held(holds: bool, detail: impl FnOnce() -> String) -> Result<(), RunFailure> {
    if holds {
        Ok(())
    } else {
        Err(RunFailure::Violated {
            invariant: SCENARIO.name,
            detail: detail(),
        })
    }
}
