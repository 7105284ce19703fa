//! One of four nodes is drained while clients write. At a random moment of the drain one of the
//! four is killed, loses power or is cut off. In half of the runs, another node is instead killed
//! just when the drained node owns no more partitions but may still keep hints.
//!
//! At the end the drained node is not a member, holds no record that is missing elsewhere, and
//! serves no requests.

use super::change::{
    ask_for, disturb, name_of, until_it_owns_nothing, until_members, until_settled,
};
use super::replication_factor_changes::invariants;
use super::{LIVENESS_MAX, Scenario};
use crate::cluster::ClusterShape;
use crate::run::{RunFailure, SimRun};
use serde_json::json;
use std::time::Duration;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "a_node_is_drained",
    about: "one of four nodes is drained, and one of the four fails and comes back meanwhile",
    shape: || ClusterShape {
        nodes: 4,
        ..ClusterShape::default()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(2)?;
    let all = [0, 1, 2, 3];
    let gone = run.any_node();
    let stay: Vec<_> = all.into_iter().filter(|node| *node != gone).collect();
    let name = name_of(run, gone)?;
    ask_for(run, &all, &json!({"change": "drain", "node": name}))?;
    if run.chance.below(2) == 0 {
        until_it_owns_nothing(run, &stay, &name)?;
        go_away_in_the_end(run, &stay)?;
    } else {
        disturb(run, &all)?;
    }
    until_members(run, &stay, 3)?;
    run.let_go(gone);
    until_settled(run, &stay)
}

/// Kills one of the nodes that stay, and starts it again.
fn go_away_in_the_end(run: &mut SimRun, stay: &[usize]) -> Result<(), RunFailure> {
    let before = run.chance.between(Duration::ZERO, Duration::from_secs(2));
    run.pass(before)?;
    let at = run.chance.index(stay.len());
    let node = stay.get(at).copied().unwrap_or_default();
    run.trouble();
    run.cluster.kill(node);
    let away = run
        .chance
        .between(Duration::from_secs(1), Duration::from_secs(6));
    run.pass(away)?;
    run.cluster.start(node);
    Ok(())
}
