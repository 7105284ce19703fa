//! One node with data grows to three. While the change of voters is half done, the leader is
//! killed. It comes back, and some time later its disk is lost for ever.
//!
//! In that state (Raft's joint consensus) both the old and the new voters must agree to every
//! entry, and that node is the only old voter. The change has to be finished once the node is back.
//! Only then can the two others continue alone, and let a fourth node replace it.

use super::change::{ask_for, join, name_of, until_members, until_settled};
use super::replication_factor_changes::invariants;
use super::{LIVENESS_MAX, Scenario};
use crate::client::HttpRequest;
use crate::cluster::ClusterShape;
use crate::run::{RunFailure, SimRun};
use serde_json::json;
use std::time::Duration;

/// How long it may take until the change is half done.
const HALF_DONE_MAX: Duration = Duration::from_secs(30);
/// How long the restarted leader runs before the scenario takes it down for good.
const BACK: Duration = Duration::from_secs(10);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "voters_change_as_the_leader_dies",
    about: "one node grows to three, is killed in the middle of the voter change, comes back, and \
            is lost",
    shape: || ClusterShape {
        nodes: 4,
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
    run.cluster.start(2);
    let third = name_of(run, 2)?;
    let change = json!({"change": "join", "node": third})
        .to_string()
        .into_bytes();
    let asking = run.cluster.put_admin(
        0,
        HttpRequest::post("/v1/admin/changes", change),
        HALF_DONE_MAX,
    );
    run.welcome(2);
    run.until(
        "the voters are half changed",
        HALF_DONE_MAX,
        voters_are_half_changed,
    )?;
    run.cluster.kill(0);
    drop(asking); // it was committed: otherwise the voters would not change
    run.pass_up_to_seconds(3)?;
    run.cluster.start(0);
    let members = [0, 1, 2];
    until_settled(run, &members)?;
    run.pass(BACK)?;
    let old = name_of(run, 0)?;
    run.cluster.lose_disk(0);
    run.forget(0);
    run.cluster.start(3);
    let new = name_of(run, 3)?;
    ask_for(
        run,
        &[1, 2],
        &json!({"change": "replace", "node": old, "by": new}),
    )?;
    run.welcome(3);
    until_members(run, &[1, 2, 3], 3)?;
    until_settled(run, &[1, 2, 3])
}

/// Whether the first node is in joint consensus: its last membership entry has two sets of voters.
fn voters_are_half_changed(run: &SimRun) -> bool {
    let log = run.cluster.control_log(0).ok().flatten();
    let voters = log.as_ref().and_then(|log| {
        log.kept
            .entries
            .values()
            .rfind(|entry| !entry.voters.is_empty())
    });
    voters.is_some_and(|entry| entry.voters.len() > 1)
}
