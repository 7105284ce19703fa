//! The cluster's key file has leaked. So the cluster key and the set key, which protects sums and
//! sketches of sets, both change while clients write.
//!
//! Each node rebuilds its index at its next start, one after the other. Until all have done so,
//! some nodes compute other sums than the others. Such nodes must not compare their sets, and must
//! not take equal records for different ones. Afterwards a node is down for a while.

use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "sets_get_another_secret",
    about: "the set key changes under load, so each node rebuilds its index, and a node is down \
            for a while afterwards",
    shape: three_nodes,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    for starts_again in [false, true, false] {
        run.cluster.rotate_key(true);
        for node in run.staying() {
            run.pass_up_to_seconds(1)?;
            run.cluster.give_key(node);
        }
        for node in run.staying().into_iter().filter(|_| starts_again) {
            run.fault();
            run.cluster.kill(node);
            run.pass_up_to_seconds(2)?;
            run.cluster.start(node);
            run.until_ready(LIVENESS_MAX)?;
        }
        run.pass(Duration::from_secs(1))?;
    }
    let away = run.any_node();
    run.cluster.kill(away);
    run.fault();
    run.pass_up_to_seconds(8)?;
    run.cluster.start(away);
    run.until_ready(LIVENESS_MAX)
}
