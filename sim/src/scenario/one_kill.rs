//! One node of three is killed once, and stays down. In more than half of the seeds it is the
//! leader of the control plane.
//!
//! The scenario is short, so that many seeds give the figures that operators ask for first: the
//! errors that a retrying client sees, how soon the others detect the failure, and how soon another
//! node leads.

use super::{Scenario, three_nodes};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// How long the survivors may take to detect the failure.
const NOTICED_MAX: Duration = Duration::from_secs(10);
/// How long clients keep writing after the failure is detected: long enough for a health check and
/// more than two retries.
const AFTER: Duration = Duration::from_secs(2);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "one_kill",
    about: "one node of three, usually the leader, is killed once to measure failover",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(30),
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let before = run
        .chance
        .between(Duration::from_millis(500), Duration::from_secs(2));
    run.pass(before)?;
    let leader = run.leader()?;
    let node = leader
        .filter(|_| run.chance.below(2) == 0)
        .unwrap_or_else(|| run.any_node());
    run.cluster.kill(node);
    run.forget(node);
    run.fault();
    run.until_noticed(node, leader == Some(node), NOTICED_MAX)?;
    run.pass(AFTER)
}
