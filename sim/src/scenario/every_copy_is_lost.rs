//! Disks lose the same acknowledged claims while their nodes are down: at the end of each log, or
//! in its middle. No index knows of them afterwards, since it is rebuilt at each start.
//!
//! If one node loses the claims, repair restores them and no finding remains. If all nodes do,
//! every affected answer is marked as possibly incomplete, and every node reports a finding. Both
//! survive a restart, and end when an operator accepts the loss.

use super::change::{until_found, until_shown};
use super::{Scenario, three_nodes};
use crate::client::HttpRequest;
use crate::invariants::{Invariant, OneClusterOnly, OneLeaderPerTerm, places_on};
use crate::run::{RunFailure, SimRun};
use model::RecordId;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long clients write.
const WRITING: Duration = Duration::from_millis(1_500);
/// Time for all records to reach all owners after the writes stop.
const SETTLING: Duration = Duration::from_millis(500);
/// How many claims are lost.
const CLAIMS: usize = 8;
/// Timeout for `may_be_incomplete` to change in answers. Members report to each other every second.
const TOLD_MAX: Duration = Duration::from_secs(3);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "every_copy_is_lost",
    about: "all owners lose the same claims; answers and findings say so until that is accepted",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(30),
    invariants,
};

fn invariants() -> Vec<Box<dyn Invariant>> {
    vec![
        Box::new(OneClusterOnly),
        Box::new(OneLeaderPerTerm::default()),
    ]
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass(WRITING)?;
    run.cluster.set_writing(false);
    run.pass(SETTLING)?;
    let at_the_end = run.seed.is_multiple_of(2);
    let claims = chosen_claims(run, at_the_end);
    let nodes = run.staying();

    let one = run.any_node();
    lose(run, &[one], &claims, at_the_end)?;
    until_marked(run, &claims, false, SCENARIO.liveness_max)?;
    until_shown(run, "records_damaged", false)?;

    lose(run, &nodes, &claims, at_the_end)?;
    until_marked(run, &claims, true, TOLD_MAX)?;
    restart(run, &nodes)?;
    until_shown(run, "records_lost", true)?;
    until_marked(run, &claims, true, Duration::ZERO)?;

    let accept = HttpRequest::post("/v1/admin/repair/accept-loss", Vec::new());
    match run.ask_admin(one, accept)? {
        Ok(answer) if answer.status == 200 => {}
        answer => return Err(violated(format!("the loss is not accepted: {answer:?}"))),
    }
    until_marked(run, &claims, false, TOLD_MAX)?;
    until_shown(run, "records_lost", false)?;
    restart(run, &[one])?;
    until_marked(run, &claims, false, TOLD_MAX)?;
    run.cluster.set_writing(true);
    Ok(())
}

/// Picks acknowledged claims to lose, as a map from id to subject: the newest if `last`, and
/// otherwise earlier ones.
fn chosen_claims(run: &SimRun, last: bool) -> BTreeMap<RecordId, String> {
    let written = run.cluster.history().acknowledged(0);
    let claims = written.iter().rev().filter_map(|write| {
        let subject = &write.record.body().assertion()?.subject;
        Some((write.record.id(), subject.as_str().to_owned()))
    });
    let skipped = if last { 0 } else { 2 * CLAIMS };
    claims.skip(skipped).take(CLAIMS).collect()
}

/// Kills nodes, destroys the claims on their disks, and starts them again. `to_the_end` destroys
/// all that follows the first claim in a log, too.
fn lose(
    run: &mut SimRun,
    nodes: &[usize],
    claims: &BTreeMap<RecordId, String>,
    to_the_end: bool,
) -> Result<(), RunFailure> {
    for node in nodes {
        run.cluster.kill(*node);
        let disk = run.cluster.disk(*node);
        let mut places = places_on(disk).map_err(|error| violated(error.to_string()))?;
        places.retain(|(id, ..)| claims.contains_key(id));
        for (_, path, offset) in &places {
            if to_the_end {
                let zeroed = disk.zero_from(path, *offset);
                zeroed.map_err(|error| violated(error.to_string()))?;
            } else {
                disk.rot(path, *offset);
            }
        }
    }
    start(run, nodes)
}

fn restart(run: &mut SimRun, nodes: &[usize]) -> Result<(), RunFailure> {
    nodes.iter().for_each(|node| run.cluster.kill(*node));
    start(run, nodes)
}

fn start(run: &mut SimRun, nodes: &[usize]) -> Result<(), RunFailure> {
    run.trouble();
    nodes.iter().for_each(|node| run.cluster.start(*node));
    run.until_ready(SCENARIO.liveness_max)
}

/// Waits until every node's answers on these claims' subjects have `may_be_incomplete` or, if
/// `marked` is false, lack it.
fn until_marked(
    run: &mut SimRun,
    claims: &BTreeMap<RecordId, String>,
    marked: bool,
    limit: Duration,
) -> Result<(), RunFailure> {
    let subjects: BTreeSet<_> = claims.values().collect();
    let what = format!("answers are {}marked", if marked { "" } else { "not " });
    until_found(run, &what, limit, |run| {
        let ask = |node| {
            let query = |subject| format!("/v1/query?subject={subject}&consistency=all");
            let questions = subjects.iter().map(query);
            questions.map(move |query| (node, HttpRequest::get(query)))
        };
        let questions = run.staying().into_iter().flat_map(ask).collect();
        for answer in run.ask_all(questions)? {
            let answer = answer.map(|answer| answer.json()).unwrap_or_default();
            let mark = answer.get("meta").map(|meta| meta.get("may_be_incomplete"));
            if mark != Some(marked.then_some(&Value::Bool(true))) {
                run.pass(Duration::from_millis(300))?;
                return Ok(Err(answer.to_string()));
            }
        }
        Ok(Ok(()))
    })
}

fn violated(detail: String) -> RunFailure {
    RunFailure::Violated {
        invariant: "a_loss_is_told_until_it_is_accepted",
        detail,
    }
}
