//! One of three nodes permanently loses its disk while clients write, and a fourth node replaces
//! it. Meanwhile one of the others is killed, loses power or is cut off; it may be the last owner
//! of many partitions.
//!
//! In half of the runs the node without a disk is started again at its old address, still with the
//! setting to found a cluster of three. It now has another id, was not admitted, and must found
//! nothing.

use super::change::{disturb, replace_one_of_three, until_settled};
use super::replication_factor_changes::invariants;
use super::{LIVENESS_MAX, Scenario};
use crate::cluster::ClusterShape;
use crate::run::{RunFailure, SimRun};

pub(super) const SCENARIO: Scenario = Scenario {
    name: "a_node_is_replaced",
    about: "a fourth node replaces one that lost its disk, and another fails and comes back \
            meanwhile",
    shape: || ClusterShape {
        nodes: 4,
        founders: 3,
        ..ClusterShape::default()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let stay = replace_one_of_three(run, |run, gone| {
        if run.chance.below(2) == 0 {
            run.cluster.start(gone);
        }
        run.pass_up_to_seconds(3)
    })?;
    let here: Vec<_> = stay.into_iter().chain([3]).collect();
    disturb(run, &here)?;
    until_settled(run, &here)
}
