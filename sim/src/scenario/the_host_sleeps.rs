//! The machine on which all three nodes run sleeps for some hours, several times: suspended, or
//! paused by a hypervisor.
//!
//! All wall clocks are right afterwards. After a pause they are ahead of the monotonic clocks,
//! which did not count it. To a node that looks like a wall clock that was set wrong, but the nodes
//! confirm each other's clocks. So they take writes again by themselves, and soon.

use super::{Scenario, three_nodes};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// Number of times that the machine sleeps.
const NAPS: u32 = 3;
/// The longest time for which the machine is suspended, in hours.
const HOURS_MAX: u64 = 60;
/// Timeout for writes to resume. The nodes must first greet each other, and confirm that none
/// missed writes.
const AWAKE_MAX: Duration = Duration::from_secs(20);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "the_host_sleeps",
    about: "the machine that hosts three nodes is suspended or paused for hours; writes resume \
            automatically",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(60),
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    for _ in 0..NAPS {
        run.pass_up_to_seconds(4)?;
        run.trouble();
        let hours = run.chance.below(HOURS_MAX) + 1;
        let is_counted = run.chance.below(2) == 0;
        run.cluster
            .suspend(Duration::from_secs(hours * 3_600), is_counted);
        run.pass(Duration::from_secs(1))?; // writes in flight may still be acknowledged
        let before = run.cluster.history().acknowledgements();
        let is_written = |run: &SimRun| run.cluster.history().acknowledgements() > before;
        run.until(
            "writes go on after the machine slept",
            AWAKE_MAX,
            is_written,
        )?;
        run.until_ready(SCENARIO.liveness_max)?;
    }
    Ok(())
}
