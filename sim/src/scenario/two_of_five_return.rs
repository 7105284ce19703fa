//! Two random nodes of five are down for a while, several times, and come back together.
//!
//! Some partitions have no other owners. Records written to them meanwhile exist only as hints on
//! other nodes, and a read from all owners must return them at once.

use super::Scenario;
use crate::cluster::{ClusterShape, ProcessState};
use crate::invariants::{
    AReadOfAllMissesNothing, Invariant, ReadsAreAsFreshAsTheySay, of_a_cluster,
};
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// How many times two nodes are down.
const RETURNS: u32 = 3;
/// How long a node may take until it listens.
const LISTENS_MAX: Duration = Duration::from_secs(10);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "two_of_five_return",
    about: "two random nodes of five are down, come back together, and all owners are read from \
            at once",
    shape,
    faults,
    liveness_max: Duration::from_secs(30),
    invariants,
};

fn shape() -> ClusterShape {
    ClusterShape {
        nodes: 5,
        ..ClusterShape::default()
    }
}

fn invariants() -> Vec<Box<dyn Invariant>> {
    let readers: [Box<dyn Invariant>; 2] = [
        Box::new(AReadOfAllMissesNothing::default()),
        Box::new(ReadsAreAsFreshAsTheySay::or_promise_nothing()),
    ];
    readers.into_iter().chain(of_a_cluster()).collect()
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    for _ in 0..RETURNS {
        run.pass_up_to_seconds(2)?;
        let (one, other) = run.two_nodes();
        run.trouble();
        [one, other]
            .into_iter()
            .for_each(|node| run.cluster.kill(node));
        run.pass_up_to_seconds(4)?;
        [one, other]
            .into_iter()
            .for_each(|node| run.cluster.start(node));
        let listen = |run: &SimRun| {
            [one, other]
                .into_iter()
                .all(|node| run.cluster.process(node) == ProcessState::Up)
        };
        run.until("both listen", LISTENS_MAX, listen)?;
        run.pass_up_to_seconds(3)?;
    }
    Ok(())
}
