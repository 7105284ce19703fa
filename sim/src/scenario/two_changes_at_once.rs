//! Operators request two changes, the second at a random moment of the first, while clients write
//! and a node fails.
//!
//! There are four nodes, and a fifth that waits. Each change is one of these: the fifth node joins,
//! a node is drained, the fifth replaces a lost node, a dead node is removed, the replication
//! factor changes, or moves are paused. Any two changes must complete, in any order.

use super::change::{ask_for, disturb, join, name_of, set, until_settled};
use super::replication_factor_changes::invariants;
use super::{LIVENESS_MAX, Scenario};
use crate::cluster::ClusterShape;
use crate::run::{RunFailure, SimRun};
use serde_json::json;

/// Number of nodes that found the cluster.
const FOUNDERS: usize = 4;
/// The fresh node that waits to join.
const FRESH: usize = 4;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "two_changes_at_once",
    about: "two changes to a cluster of four nodes overlap, and one node fails and comes back",
    shape: || ClusterShape {
        nodes: 5,
        founders: FOUNDERS,
        ..ClusterShape::default()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants,
};

/// The present nodes, and the changes that are still possible.
struct ChangingMembers {
    here: Vec<usize>,
    /// Members that are not draining.
    staying: Vec<usize>,
    fresh: bool,
    copies: u8,
    paused: bool,
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let all: Vec<_> = (0..FOUNDERS).collect();
    let mut members = ChangingMembers {
        here: all.clone(),
        staying: all,
        fresh: true,
        copies: 2,
        paused: false,
    };
    run.pass_up_to_seconds(2)?;
    change(run, &mut members)?;
    run.pass_up_to_seconds(10)?;
    change(run, &mut members)?;
    disturb(run, &members.here)?;
    if members.paused {
        ask_for(run, &members.here, &json!({"change": "resume"}))?;
    }
    until_settled(run, &members.staying)?;
    let drained: Vec<_> = members
        .here
        .iter()
        .copied()
        .filter(|node| !members.staying.contains(node))
        .collect();
    drained.into_iter().for_each(|node| run.let_go(node));
    Ok(())
}

/// Requests a random change of those that are possible now.
fn change(run: &mut SimRun, members: &mut ChangingMembers) -> Result<(), RunFailure> {
    let one = |run: &mut SimRun, members: &ChangingMembers| {
        let at = run.chance.index(members.staying.len());
        members.staying.get(at).copied().unwrap_or_default()
    };
    match run.chance.below(6) {
        0 | 1 if members.fresh => {
            members.fresh = false;
            join(run, &members.here, FRESH)?;
            members.here.push(FRESH);
            members.staying.push(FRESH);
        }
        2 if members.fresh => {
            members.fresh = false;
            let old = lose(run, one, members)?;
            run.cluster.start(FRESH);
            let new = name_of(run, FRESH)?;
            ask_for(
                run,
                &members.here,
                &json!({"change": "replace", "node": old, "by": new}),
            )?;
            run.welcome(FRESH);
            members.here.push(FRESH);
            members.staying.push(FRESH);
        }
        // Only while every record of the dead node is elsewhere, too: two copies tolerate one loss
        // at a time.
        3 if members.fresh => {
            until_settled(run, &members.staying)?;
            let old = lose(run, one, members)?;
            ask_for(
                run,
                &members.here,
                &json!({"change": "remove", "node": old}),
            )?;
            members.fresh = false;
        }
        4 => {
            members.copies = 5 - members.copies;
            set(
                run,
                &members.here,
                &json!({"replication_factor": members.copies}),
            )?;
        }
        5 if !members.paused => {
            members.paused = true;
            ask_for(run, &members.here, &json!({"change": "pause"}))?;
        }
        _ => {
            let node = one(run, members);
            let name = name_of(run, node)?;
            ask_for(
                run,
                &members.here,
                &json!({"change": "drain", "node": name}),
            )?;
            members.staying.retain(|stays| *stays != node);
        }
    }
    Ok(())
}

/// Permanently destroys the disk of the node that `one` picks, and returns the node's id.
fn lose(
    run: &mut SimRun,
    one: impl Fn(&mut SimRun, &ChangingMembers) -> usize,
    members: &mut ChangingMembers,
) -> Result<String, RunFailure> {
    let node = one(run, members);
    let name = name_of(run, node)?;
    run.trouble();
    run.cluster.lose_disk(node);
    run.forget(node);
    members.here.retain(|here| *here != node);
    members.staying.retain(|stays| *stays != node);
    Ok(name)
}
