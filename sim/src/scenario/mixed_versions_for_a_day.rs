//! Nodes of two versions run together for a day. About every half hour there is a fault, or a node
//! gets the other build. Then the next version is activated, and claims before 1970 are written
//! and read on all nodes.
//!
//! This is an operator who upgrades one node, watches it for a day, and meanwhile switches builds
//! back and forth. As long as the next version is not active, no node accepts, sends or writes
//! anything of it, whatever faults happen.

use super::change::ask_for;
use super::upgrade::{
    FORMER, NEXT, begin_with_the_former_build, early_claims_everywhere, refuses_activation,
    refuses_an_early_claim, replace_build, until_all_go_by,
};
use super::{LIVENESS_MAX, Scenario};
use crate::client::Workload;
use crate::cluster::{ClusterShape, ClusterSite};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use serde_json::json;
use std::time::Duration;

/// How long nodes of two versions run together.
const DAY: Duration = Duration::from_secs(24 * 3600);
/// The minimum and maximum time between two faults.
const PEACE: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(3600));
/// The minimum and maximum duration of a fault.
const TROUBLE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(300));
/// The mean time between two writes of a client.
const EVERY: Duration = Duration::from_secs(30);
const CLIENTS: usize = 2;
/// The step of the simulation. With smaller steps a day would take an hour of CPU time. Raft's
/// shortest timeout is 50 ms.
const STEP: Duration = Duration::from_millis(10);
/// How many writes must have been acknowledged in the day: half of what the clients send.
const ACKNOWLEDGED_MIN: usize = 2_880;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "mixed_versions_for_a_day",
    about: "nodes of two builds run together for a day with faults, then the next version is \
            activated; runs only if named",
    shape,
    faults,
    liveness_max: LIVENESS_MAX,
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
        settings: |settings, _| settings.bootstrap_compatible = true,
        ..ClusterShape::default()
    }
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let nodes = run.staying();
    begin_with_the_former_build(run, &nodes)?;
    let before = run.cluster.history().acknowledgements();
    let end = run.cluster.elapsed() + DAY;
    let mut builds = vec![FORMER; nodes.len()];
    exchange(run, &nodes, &mut builds)?;
    for round in 0.. {
        let peace = run.chance.between(PEACE.0, PEACE.1);
        if run.cluster.elapsed() + peace >= end {
            break;
        }
        run.pass(peace)?;
        trouble(run, &nodes, &mut builds)?;
        run.until_ready(SCENARIO.liveness_max)?;
        let node = run.any_node();
        refuses_an_early_claim(run, node, round)?;
        refuses_activation(run, node)?;
    }
    run.pass(end.saturating_sub(run.cluster.elapsed()))?;
    let acknowledged = run.cluster.history().acknowledged(before).len();
    if acknowledged < ACKNOWLEDGED_MIN {
        let detail = format!("only {acknowledged} writes were taken in a day");
        return Err(RunFailure::Violated {
            invariant: SCENARIO.name,
            detail,
        });
    }
    for node in nodes
        .iter()
        .filter(|node| builds.get(**node) == Some(&FORMER))
    {
        replace_build(run, *node, NEXT)?;
        run.until_ready(SCENARIO.liveness_max)?;
    }
    ask_for(run, &nodes, &json!({"change": "activate", "version": NEXT}))?;
    until_all_go_by(run, &nodes, NEXT)?;
    early_claims_everywhere(run, &nodes)
}

/// Injects and then heals one random fault: a node is down, is cut off, is reachable in one
/// direction only, has a hung disk, or gets the other build.
fn trouble(run: &mut SimRun, nodes: &[usize], builds: &mut [u16]) -> Result<(), RunFailure> {
    let lasts = run.chance.between(TROUBLE.0, TROUBLE.1);
    let (node, other) = run.two_nodes();
    match run.chance.below(6) {
        0 => run.cluster.kill(node),
        1 => run.cluster.power_loss(node),
        2 => run.cluster.isolate(node),
        3 => run
            .cluster
            .partition_oneway(&[ClusterSite::Node(node)], &[ClusterSite::Node(other)]),
        4 => run.cluster.hang_disk(node, lasts),
        _ => return exchange(run, nodes, builds),
    }
    run.pass(lasts)?;
    run.cluster.heal();
    if !run.cluster.running().contains(&node) {
        run.cluster.start(node);
    }
    Ok(())
}

/// Switches a random node between the old and the new build. At least one node keeps the old build,
/// so that the new format version cannot be activated.
fn exchange(run: &mut SimRun, nodes: &[usize], builds: &mut [u16]) -> Result<(), RunFailure> {
    let node = run.any_node();
    let former = nodes
        .iter()
        .filter(|other| **other != node && builds.get(**other) == Some(&FORMER))
        .count();
    let Some(build) = builds.get_mut(node) else {
        return Ok(());
    };
    *build = if *build == FORMER && former > 0 {
        NEXT
    } else {
        FORMER
    };
    replace_build(run, node, *build)
}
