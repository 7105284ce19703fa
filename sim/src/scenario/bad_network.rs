//! One in twenty messages between nodes is lost, as many arrive twice, and more are late. This
//! applies to calls and to gossip.
//!
//! No node is down, so none may be reported as down for long, and every answer to a client must
//! still be true.

use super::{Scenario, three_nodes};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use crate::world::FaultRates;
use std::time::Duration;

/// The network faults of every node.
const STORM: FaultRates = FaultRates {
    lost_in_a_million: 50_000,
    doubled_in_a_million: 50_000,
    late_in_a_million: 100_000,
    lateness_max: Duration::from_millis(50),
};

pub(super) const SCENARIO: Scenario = Scenario {
    name: "bad_network",
    about: "5 % of the messages between nodes are lost, 5 % duplicated, 10 % delayed",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(30),
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.trouble();
    (0..run.cluster.nodes()).for_each(|node| run.cluster.set_network_faults(node, STORM));
    let time = run
        .chance
        .between(Duration::from_secs(5), Duration::from_secs(15));
    run.pass(time)
}
