//! While clients write, a sync of a random node of three fails, and the data that it was for is
//! lost.
//!
//! After that a node cannot know what reached its disk. It must stop, and acknowledge none of those
//! writes. It is started again.

use super::{Scenario, three_nodes};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// How many syncs fail.
const FAILURES: u32 = 4;
/// Timeout for a node to stop after its sync fails.
const NOTICED_MAX: Duration = Duration::from_secs(10);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "failing_fsync",
    about: "an fsync fails on one of three nodes, which stops and is restarted",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(30),
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    for _ in 0..FAILURES {
        let before = run.chance.between(Duration::ZERO, Duration::from_secs(2));
        run.pass(before)?;
        let node = run.any_node();
        run.cluster.fail_next_sync(node);
        run.fault();
        run.until(
            "the node whose sync failed has stopped",
            NOTICED_MAX,
            |run| !run.cluster.running().contains(&node),
        )?;
        let away = run.chance.between(Duration::ZERO, Duration::from_secs(4));
        run.pass(away)?;
        run.cluster.start(node);
        run.until_ready(SCENARIO.liveness_max)?;
    }
    Ok(())
}
