//! Within two seconds one node of five is cut off, three are killed, and an operator removes the
//! first, while clients write.
//!
//! The removal is committed once enough of the others are back. The removed node hands over the
//! records that only it has.

use super::a_removed_node_returns::until_handed_over;
use super::change::{ask_for, name_of, until_settled};
use super::replication_factor_changes::invariants;
use super::{LIVENESS_MAX, Scenario};
use crate::client::HttpRequest;
use crate::cluster::ClusterShape;
use crate::run::{RunFailure, SimRun};
use serde_json::json;
use std::time::Duration;

/// The longest time between two of the kills.
const BETWEEN: Duration = Duration::from_millis(600);
/// How long the operator waits for the first answer, which may never come.
const TIMEOUT: Duration = Duration::from_secs(15);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "everything_within_two_seconds",
    about: "one node of five is cut off, three are killed and the first is removed, all within \
            two seconds",
    shape,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants,
};

fn shape() -> ClusterShape {
    ClusterShape {
        nodes: 5,
        ..ClusterShape::default()
    }
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(3)?;
    let cut_off = run.any_node();
    let mut stay: Vec<_> = (0..run.cluster.nodes())
        .filter(|node| *node != cut_off)
        .collect();
    let name = name_of(run, cut_off)?;
    let removal = json!({"change": "remove", "node": name});
    let turn = run.chance.index(stay.len());
    stay.rotate_left(turn);
    let Some((spared, killed)) = stay.split_first() else {
        return Ok(());
    };
    run.trouble();
    run.cluster.isolate(cut_off);
    for node in killed {
        let before = run.chance.between(Duration::ZERO, BETWEEN);
        run.pass(before)?;
        run.cluster.kill(*node);
    }
    // The request is in flight while there is no quorum to commit it.
    let request = HttpRequest::post("/v1/admin/changes", removal.to_string().into_bytes());
    drop(run.cluster.put_admin(*spared, request, TIMEOUT));
    for node in killed {
        run.pass_up_to_seconds(2)?;
        run.cluster.start(*node);
    }
    ask_for(run, &stay, &removal)?;
    run.forget(cut_off);
    run.pass_up_to_seconds(4)?;
    run.cluster.heal();
    until_handed_over(run, cut_off)?;
    until_settled(run, &stay)
}
