//! The same as `replication_factor_changes`, with five nodes. Most of them own a given home neither
//! before nor after a change. So a home can arrive while one of those nodes is away. That node then
//! comes back with a table in which the home has not moved.

use super::Scenario;
use super::replication_factor_changes::{change_copies, invariants};
use crate::cluster::ClusterShape;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// How long a node may be away: long enough for the first homes to arrive without it.
const LATE_MAX: Duration = Duration::from_secs(15);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "replication_factor_of_five",
    about: "the replication factor goes from two to three and back on five nodes, some of which \
            are killed or cut off",
    shape: || ClusterShape {
        nodes: 5,
        ..ClusterShape::default()
    },
    faults,
    liveness_max: Duration::from_secs(60),
    invariants,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    change_copies(run, LATE_MAX)
}
