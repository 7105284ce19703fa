//! A random node of three is down for a while, several times, and comes back to a cluster under
//! reads and writes.
//!
//! It must not serve its old records as if they were complete, and a read from all owners must
//! repair it. It has time to synchronise with the others before the next node goes down. So every
//! partition always has an owner that is in sync with another one.

use super::{Scenario, three_nodes};
use crate::cluster::ProcessState;
use crate::invariants::{
    AReadOfAllRepairsItsOwners, Invariant, ReadsAreAsFreshAsTheySay, of_a_cluster,
};
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// How many times a node is down.
const RETURNS: u32 = 3;
/// How long a node may take until it listens.
const LISTENS_MAX: Duration = Duration::from_secs(10);
/// Minimum time between one node's return and the next failure. A repair's cutoff lies up to 3 s
/// back, and a peer may still be in a repair session with an earlier cutoff.
const MEETS: Duration = Duration::from_millis(3_400);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "returning_owner",
    about: "a random node of three is down, comes back, and is read from at once",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(30),
    invariants,
};

fn invariants() -> Vec<Box<dyn Invariant>> {
    let readers: [Box<dyn Invariant>; 2] = [
        Box::new(ReadsAreAsFreshAsTheySay::default()),
        Box::new(AReadOfAllRepairsItsOwners::default()),
    ];
    readers.into_iter().chain(of_a_cluster()).collect()
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    for _ in 0..RETURNS {
        let before = run.chance.between(Duration::ZERO, Duration::from_secs(1));
        run.pass(before)?;
        let node = run.any_node();
        run.cluster.kill(node);
        run.fault();
        let away = run
            .chance
            .between(Duration::from_secs(1), Duration::from_secs(3));
        run.pass(away)?;
        run.cluster.start(node);
        run.until("the node listens", LISTENS_MAX, |run| {
            run.cluster.process(node) == ProcessState::Up
        })?;
        run.pass(MEETS)?;
    }
    Ok(())
}
