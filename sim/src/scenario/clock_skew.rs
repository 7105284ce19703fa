//! The wall clock of a random node of three jumps by seconds, minutes or a year, ahead or back, and
//! is corrected again.
//!
//! Sometimes the node restarts while its clock is wrong, which it cannot detect by itself. Or its
//! clock is corrected while it is down, and it starts below the ceiling that it reserved. Stamps
//! must neither follow the wrong clock nor go back. Once the clock is right, the node must serve
//! again without a restart, whatever it learnt or reserved in between.

use super::{Scenario, three_nodes};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// Number of clock jumps.
const JUMPS: u32 = 4;
/// Sizes of the clock jumps in milliseconds, from within `clock_offset_max` to far beyond it.
const FAR_MS: [i64; 5] = [2_000, 8_000, 60_000, 300_000, 365 * 24 * 3_600_000];

pub(super) const SCENARIO: Scenario = Scenario {
    name: "clock_skew",
    about: "the wall clock of a random node of three jumps by seconds, minutes or a year, ahead \
            or back",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(60),
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    for _ in 0..JUMPS {
        let before = run.chance.between(Duration::ZERO, Duration::from_secs(2));
        run.pass(before)?;
        let node = run.any_node();
        let far = FAR_MS
            .get(run.chance.index(FAR_MS.len()))
            .copied()
            .unwrap_or_default();
        let skew_ms = if run.chance.below(2) == 0 { far } else { -far };
        run.cluster.set_skew_ms(node, skew_ms);
        run.trouble();
        let wrong = run
            .chance
            .between(Duration::from_millis(100), Duration::from_secs(5));
        run.pass(wrong)?;
        if run.chance.below(3) == 0 {
            run.cluster.kill(node);
            if run.chance.below(2) == 0 {
                run.cluster.set_skew_ms(node, 0);
            }
            run.cluster.start(node);
            run.pass(wrong)?;
        }
        run.cluster.set_skew_ms(node, 0);
    }
    Ok(())
}
