//! A fourth node joins three while clients write. At a random moment one of the four is killed,
//! loses power or is cut off.

use super::change::{disturb, join, until_settled};
use super::replication_factor_changes;
use super::{LIVENESS_MAX, Scenario};
use crate::cluster::ClusterShape;
use crate::invariants::{Invariant, ReadsAreAsFreshAsTheySay};
use crate::run::{RunFailure, SimRun};

pub(super) const SCENARIO: Scenario = Scenario {
    name: "a_node_joins",
    about: "a fourth node joins three, and one of the four fails and comes back meanwhile",
    shape: || ClusterShape {
        nodes: 4,
        founders: 3,
        ..ClusterShape::default()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants,
};

/// The invariants of cluster changes, plus read freshness, since the new owner also serves reads.
fn invariants() -> Vec<Box<dyn Invariant>> {
    let fresh: Box<dyn Invariant> = Box::new(ReadsAreAsFreshAsTheySay::or_promise_nothing());
    replication_factor_changes::invariants()
        .into_iter()
        .chain([fresh])
        .collect()
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(2)?;
    join(run, &[0, 1, 2], 3)?;
    disturb(run, &[0, 1, 2, 3])?;
    until_settled(run, &[0, 1, 2, 3])
}
