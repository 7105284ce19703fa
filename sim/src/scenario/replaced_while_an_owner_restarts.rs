//! One of three nodes permanently loses its disk and is replaced. As soon as partitions move to the
//! new node, the owners of the only other copies are restarted several times. So the new node
//! copies partitions from nodes that come and go.

use super::change::{replace_one_of_three, until_homes_set_out, until_settled};
use super::replication_factor_changes::invariants;
use super::{LIVENESS_MAX, Scenario};
use crate::cluster::ClusterShape;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// How many times an owner is restarted.
const RESTARTS: usize = 3;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "replaced_while_an_owner_restarts",
    about: "a lost node is replaced, and the nodes that hold the last copies are restarted \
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
    let stay = replace_one_of_three(run, |run, _| run.pass_up_to_seconds(2))?;
    until_homes_set_out(run, &stay)?;
    for _ in 0..RESTARTS {
        let at = run.chance.index(stay.len());
        let node = stay.get(at).copied().unwrap_or_default();
        let before = run.chance.between(Duration::ZERO, Duration::from_secs(2));
        run.pass(before)?;
        if run.chance.below(3) == 0 {
            run.cluster.power_loss(node)
        } else {
            run.cluster.kill(node)
        }
        let away = run
            .chance
            .between(Duration::from_millis(20), Duration::from_secs(1));
        run.pass(away)?;
        run.cluster.start(node);
    }
    let here: Vec<_> = stay.into_iter().chain([3]).collect();
    until_settled(run, &here)
}
