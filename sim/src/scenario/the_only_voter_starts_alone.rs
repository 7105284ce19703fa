//! One of two members has the only vote. The other loses its disk for ever, and the voter is
//! restarted while it is alone.
//!
//! The only voter must become leader by itself, however many members are down. Otherwise no other
//! node could ever replace the lost one.

use super::change::{ask_for, join, name_of, until_settled};
use super::replication_factor_changes::invariants;
use super::{LIVENESS_MAX, Scenario};
use crate::cluster::ClusterShape;
use crate::run::{RunFailure, SimRun};
use serde_json::json;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "the_only_voter_starts_alone",
    about: "one of two nodes is lost and the other is restarted, then a third node replaces the \
            lost one",
    shape: || ClusterShape {
        nodes: 3,
        founders: 1,
        ..ClusterShape::default()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(2)?;
    run.trouble();
    run.cluster.kill(0);
    run.cluster.start(0);
    run.until_ready(LIVENESS_MAX)?;
    join(run, &[0], 1)?;
    until_settled(run, &[0, 1])?;
    run.pass_up_to_seconds(4)?;
    let old = name_of(run, 1)?;
    run.cluster.lose_disk(1);
    run.forget(1);
    run.cluster.kill(0);
    run.cluster.start(0);
    run.cluster.start(2);
    let new = name_of(run, 2)?;
    ask_for(
        run,
        &[0],
        &json!({"change": "replace", "node": old, "by": new}),
    )?;
    run.welcome(2);
    until_settled(run, &[0, 2])
}
