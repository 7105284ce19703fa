//! A firewall blocks the gossip of one node of three, to it, from it, or both, while calls work.
//!
//! Gossip reports the node as down, but it is up. A node that answers calls keeps its share of the
//! records, and serves them.

use super::firewall::nothing_is_missed;
use super::{Scenario, three_nodes};
use crate::cluster::PortDirection;
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use crate::world::FirewallPort;
use std::time::Duration;

/// How long gossip is blocked: several times as long as gossip needs to declare the node down.
const BLOCKED: Duration = Duration::from_secs(20);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "gossip_is_blocked",
    about: "a firewall blocks the gossip of one node of three, but not its calls; no read through \
            it misses a write",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(60),
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(2)?;
    let node = run.any_node();
    run.trouble();
    let closed = run.chance.below(3);
    for (direction, but) in [(PortDirection::In, 0), (PortDirection::Out, 1)] {
        if closed != but {
            run.cluster
                .close_port(node, FirewallPort::Gossip, direction);
        }
    }
    nothing_is_missed(run, node, BLOCKED, SCENARIO.name)?;
    run.cluster.heal();
    run.pass_up_to_seconds(3)
}
