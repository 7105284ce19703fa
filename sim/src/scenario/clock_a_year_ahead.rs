//! One node of three starts with its clock a year ahead, cut off from the others or connected to
//! them. An operator has accepted its clock by mistake. The node takes writes, and is then taken
//! away for ever.
//!
//! Its stamps lie in the future and must not spread: no record with such a stamp may get to another
//! disk, and no other clock may rise to one. Its own disk is of no use any more, either, since the
//! node must never give stamps below the ceiling on it.

use super::{Scenario, three_nodes};
use crate::invariants::{Invariant, StampsKeepToTheTime, of_a_cluster};
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// How far the clock is wrong, in milliseconds.
const YEAR_MS: i64 = 365 * 24 * 3_600_000;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "clock_a_year_ahead",
    about: "one of three nodes is forced to start with its clock a year ahead, contacts the \
            others, and is shut down",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(60),
    invariants,
};

fn invariants() -> Vec<Box<dyn Invariant>> {
    let own: Box<dyn Invariant> = Box::new(StampsKeepToTheTime);
    std::iter::once(own).chain(of_a_cluster()).collect()
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let before = run
        .chance
        .between(Duration::from_millis(500), Duration::from_secs(2));
    run.pass(before)?;
    let node = run.any_node();
    run.cluster.kill(node);
    run.trouble();
    run.cluster.set_skew_ms(node, YEAR_MS);
    if run.chance.below(3) > 0 {
        run.cluster.isolate(node);
    }
    run.cluster.start_with_clock_accepted(node);
    let apart = run
        .chance
        .between(Duration::from_millis(500), Duration::from_secs(5));
    run.pass(apart)?;
    run.cluster.heal();
    let together = run
        .chance
        .between(Duration::from_secs(2), Duration::from_secs(10));
    run.pass(together)?;
    run.cluster.kill(node);
    run.forget(node);
    run.pass(Duration::from_secs(1))
}
