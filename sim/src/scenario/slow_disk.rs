//! The disk of a random node of three becomes so slow that its syncs take up to two seconds, while
//! clients write.
//!
//! The node itself answers. The others must not wait for its disk if a stand-in can take the write.

use super::{Scenario, three_nodes};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use crate::world::DiskTiming;
use std::time::Duration;

/// Number of periods with a slow disk.
const SPELLS: u32 = 3;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "slow_disk",
    about: "one of three nodes has periods in which each sync takes up to two seconds",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(30),
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    for _ in 0..SPELLS {
        let before = run.chance.between(Duration::ZERO, Duration::from_secs(2));
        run.pass(before)?;
        let node = run.any_node();
        let sync = run
            .chance
            .between(Duration::from_millis(20), Duration::from_secs(1));
        run.cluster.set_timing(
            node,
            DiskTiming {
                sync_min: sync,
                sync_max: 2 * sync,
                ..DiskTiming::ORDINARY
            },
        );
        run.trouble();
        let spell = run
            .chance
            .between(Duration::from_secs(1), Duration::from_secs(5));
        run.pass(spell)?;
        run.cluster.set_timing(node, DiskTiming::ORDINARY);
    }
    Ok(())
}
