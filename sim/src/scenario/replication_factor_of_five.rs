//! Runs `replication_factor_changes` with five nodes. Some nodes own a given partition neither
//! before nor after a change, so its move can finish while one of them is away. That node then
//! comes back with a table in which the partition has not moved.

use super::Scenario;
use super::replication_factor_changes::{change_copies, invariants};
use crate::cluster::ClusterShape;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// How long a node may be away: long enough for the first partitions to finish moving without it.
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
