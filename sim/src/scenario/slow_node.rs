//! A random node of three stalls for one to five seconds, several times, while clients write.
//!
//! It is not dead: messages to it arrive late. It must not serve reads that lack missed writes
//! before it is in sync with another owner again.

use super::{Scenario, three_nodes};
use crate::invariants::{Invariant, ReadsAreAsFreshAsTheySay, of_a_cluster};
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// How many times a node stalls in one run.
const STALLS: u32 = 4;
/// Maximum staleness of answers. After a stall, a coordinator may mistake an owner that stalled
/// earlier for one that has just returned. A stand-in then stores the claim, and the owner gets it
/// in the next repair. That takes 1.7 s with seed 0.
const BEHIND_MAX: Duration = Duration::from_secs(3);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "slow_node",
    about: "a random node of three stalls for one to five seconds, several times",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(30),
    invariants,
};

fn invariants() -> Vec<Box<dyn Invariant>> {
    let reader: Box<dyn Invariant> =
        Box::new(ReadsAreAsFreshAsTheySay::or_promise_nothing().behind_at_most(BEHIND_MAX));
    [reader].into_iter().chain(of_a_cluster()).collect()
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    for _ in 0..STALLS {
        let before = run.chance.between(Duration::ZERO, Duration::from_secs(3));
        run.pass(before)?;
        let node = run.any_node();
        let time = run
            .chance
            .between(Duration::from_secs(1), Duration::from_secs(5));
        run.cluster.stall(node, time);
        run.fault();
        run.pass(time)?;
    }
    Ok(())
}
