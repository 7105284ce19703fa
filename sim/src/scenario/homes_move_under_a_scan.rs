//! Clients repeatedly list all questions, while partitions leave the nodes that scan them.
//!
//! They query as of a stable time, for which only owners' claims count. So each node's response
//! must be interpreted with the placement table that was in force when it was requested.

use super::change::{ask_for_copies, until_homes_set_out, until_settled};
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::client::HttpRequest;
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use crate::world::DiskTiming;
use serde_json::Value;
use std::time::Duration;

/// Disk latency during the move, so high that a node is scanning most of the time.
const CALL: Duration = Duration::from_millis(8);
/// How long clients write before they start listing.
const WRITING: Duration = Duration::from_secs(4);
const LISTING: Duration = Duration::from_secs(12);
const LIST: &str = "/v1/query?detail=brief&limit=1000";

pub(super) const SCENARIO: Scenario = Scenario {
    name: "homes_move_under_a_scan",
    about: "clients list all questions while partitions leave the nodes that scan them",
    shape: three_nodes,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let all = Vec::from_iter(0..run.cluster.nodes());
    ask_for_copies(run, &all, 3)?;
    run.pass(WRITING)?;
    run.cluster.set_writing(false);
    until_settled(run, &all)?;
    let first = run
        .ask(0, HttpRequest::get(LIST))?
        .map(|it| it.json())
        .unwrap_or_default();
    let as_of = first
        .pointer("/meta/stable_at")
        .and_then(Value::as_str)
        .unwrap_or_default();
    let expected = listed(run, as_of)?.into_iter().max().filter(|it| *it > 0);
    run.trouble();
    let slow = DiskTiming {
        call: CALL,
        ..DiskTiming::ORDINARY
    };
    all.iter()
        .for_each(|node| run.cluster.set_timing(*node, slow));
    ask_for_copies(run, &all, 2)?;
    until_homes_set_out(run, &all)?;
    let until = run.cluster.elapsed() + LISTING;
    let mut lists = Vec::new();
    while run.cluster.elapsed() < until {
        lists.extend(listed(run, as_of)?);
    }
    if lists.is_empty() || lists.iter().any(|it| Some(*it) != expected) {
        return Err(RunFailure::Violated {
            invariant: "a_list_has_every_question",
            detail: format!("of {expected:?} questions, the lists have {lists:?}"),
        });
    }
    all.iter()
        .for_each(|node| run.cluster.set_timing(*node, DiskTiming::ORDINARY));
    until_settled(run, &all)?;
    run.cluster.set_writing(true);
    Ok(())
}

/// The number of questions that each responding node lists.
fn listed(run: &mut SimRun, as_of: &str) -> Result<Vec<usize>, RunFailure> {
    let list = |node| (node, HttpRequest::get(format!("{LIST}&as_of={as_of}")));
    let replies = run.ask_all((0..run.cluster.nodes()).map(list).collect())?;
    Ok(replies
        .into_iter()
        .flatten()
        .filter_map(|it| questions(&it.json()))
        .collect())
}

fn questions(page: &Value) -> Option<usize> {
    Some(page.pointer("/result/answers")?.as_array()?.len())
}
