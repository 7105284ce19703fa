//! A coordinator dies between the first copy of a write and the second, and comes back later.
//!
//! The moment is chosen so that one disk has the record and the other does not yet. Either the
//! messages of the node are late when it is killed, or its power fails at one of its next disk
//! calls. No client was told that the record is stored. A retry at another node must neither lose
//! the record nor leave it with two stamps for good.

use super::{Scenario, three_nodes};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use crate::world::FaultRates;
use std::time::Duration;

/// How many coordinators die.
const DEATHS: u32 = 4;
/// The power loss hits a random one of this many upcoming disk operations.
const CALLS_MAX: u64 = 12;
/// Maximum delay injected into a write coordinator's messages. A kill comes within this time; a
/// power loss may come later.
const LATENESS_MAX: Duration = Duration::from_millis(40);
/// How long a node may run until the armed power loss happens.
const FUSE_MAX: Duration = Duration::from_secs(2);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "coordinator_dies",
    about: "a coordinator dies between the first copy of a write and the second",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(30),
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    for _ in 0..DEATHS {
        let before = run.chance.between(Duration::ZERO, Duration::from_secs(2));
        run.pass(before)?;
        let node = run.any_node();
        let late = FaultRates {
            late_in_a_million: 1_000_000,
            lateness_max: LATENESS_MAX,
            ..FaultRates::default()
        };
        run.cluster.set_network_faults(node, late);
        if run.chance.below(2) == 0 {
            let time = run.chance.between(Duration::from_millis(1), LATENESS_MAX);
            run.pass(time)?;
            run.cluster.kill(node);
        } else {
            let call = 1 + run.chance.below(CALLS_MAX);
            run.cluster.power_loss_at(node, call);
            run.pass_while(FUSE_MAX, |run| run.cluster.running().contains(&node))?;
        }
        run.fault();
        run.cluster.set_network_faults(node, FaultRates::default());
        let away = run
            .chance
            .between(Duration::from_millis(100), Duration::from_secs(5));
        run.pass(away)?;
        run.cluster.start(node);
    }
    Ok(())
}
