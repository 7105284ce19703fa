//! All nodes are stopped cleanly and started again, one after the other, as in an upgrade. In half
//! of the runs a node is cut off meanwhile.
//!
//! The next node is stopped when all are ready or, if a node is cut off, when the last one listens.

use super::{Scenario, three_nodes};
use crate::cluster::ProcessState;
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// How long a node may take to stop cleanly, and to listen.
const STOP_MAX: Duration = Duration::from_secs(30);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "rolling_restart",
    about: "all nodes stop cleanly and start again, one by one, sometimes with a node cut off",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(60),
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let cut = run.chance.below(2) == 0;
    let first = run.any_node();
    for step in 0..run.cluster.nodes() {
        let node = (first + step) % run.cluster.nodes();
        run.pass(Duration::from_millis(500))?;
        if cut {
            let away = run.any_node();
            run.trouble();
            run.cluster.isolate(away);
        }
        run.cluster.stop(node);
        if !cut {
            run.fault();
        }
        run.until("the node has stopped", STOP_MAX, |run| {
            run.cluster.process(node) == ProcessState::Stopped
        })?;
        run.cluster.start(node);
        if cut {
            run.until("the node listens", STOP_MAX, |run| {
                run.cluster.process(node) == ProcessState::Up
            })?;
            let time = run.chance.between(Duration::ZERO, Duration::from_secs(4));
            run.pass(time)?;
            run.cluster.heal();
        } else {
            run.until_ready(SCENARIO.liveness_max)?;
        }
    }
    Ok(())
}
