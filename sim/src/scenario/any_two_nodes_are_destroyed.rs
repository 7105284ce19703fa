//! A cluster in three regions requires three copies to acknowledge a write. Two nodes lose their
//! disks at the same moment.
//!
//! No acknowledged record is lost, writes continue, and the control plane still commits changes.

use super::change::set;
use super::keys::held;
use super::regions::{destroy, make_lossy, three_regions, until_it_survives, with_dead_members};
use super::{LIVENESS_MAX, Scenario};
use crate::run::{RunFailure, SimRun};
use serde_json::json;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "any_two_nodes_are_destroyed",
    about: "two of six nodes in three regions are destroyed while writes require three copies",
    shape: three_regions,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: with_dead_members,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.cluster.set_writing(false);
    set(run, &run.staying(), &json!({"ack_copies": 3}))?;
    until_it_survives(run, "any 2 nodes, or any 1 zone")?;
    run.cluster.set_writing(true);
    make_lossy(run);
    run.pass_up_to_seconds(5)?;
    let (one, other) = run.two_nodes();
    destroy(run, &[one, other]);
    set(run, &run.staying(), &json!({"zone_lag_max_s": 20}))?;
    let writes = run.cluster.history().acknowledged(0);
    let fewest = (writes
        .iter()
        .filter_map(|it| Some(it.acknowledgement()?.copies)))
    .min();
    held(&SCENARIO, fewest == Some(3), || {
        format!("a write was acknowledged with {fewest:?} copies")
    })
}
