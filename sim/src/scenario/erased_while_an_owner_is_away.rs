//! Operators erase records, one after the other, while nodes are down, cut off or restart. Each
//! must be gone everywhere once all are back, and never come back.

use super::change::{CHANGE_MAX, until_found};
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::client::{HttpRequest, SigningAuthor};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use crate::world::EPOCH_MS;
use serde_json::{Value, json};
use std::time::Duration;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "erased_while_an_owner_is_away",
    about: "records are erased while nodes are down, cut off or restart, and are gone everywhere \
            afterwards",
    shape: three_nodes,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

/// How many records are erased.
const ROUNDS: u64 = 4;
const ERASE: &str = "/v1/admin/erase";
const SUBJECT: &str = "sim://erased";

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let mut erased = Vec::new();
    for round in 0..ROUNDS {
        run.pass_up_to_seconds(3)?;
        let id = write(run, round)?;
        let (node, _) = run.two_nodes();
        match run.chance.below(3) {
            0 => run.cluster.kill(node),
            1 => run.cluster.power_loss(node),
            _ => run.cluster.isolate(node),
        }
        run.trouble();
        if run.chance.below(2) == 0 {
            run.pass_up_to_seconds(3)?;
        }
        let others: Vec<_> = run
            .staying()
            .into_iter()
            .filter(|other| *other != node)
            .collect();
        until_erased(
            run,
            &others,
            &id,
            &["erased", "under_way", "already_erased"],
        )?;
        run.pass_up_to_seconds(3)?;
        run.cluster.heal();
        if !run.cluster.running().contains(&node) {
            run.cluster.start(node);
        }
        run.until_ready(SCENARIO.liveness_max)?;
        erased.push(id);
    }
    let nodes = run.staying();
    for id in &erased {
        until_erased(run, &nodes, id, &["erased", "already_erased"])?;
        for node in &nodes {
            let answer = run.ask(*node, HttpRequest::get(format!("/v1/records/{id}")))?;
            let status = answer.map(|answer| answer.status).ok();
            if status != Some(410) {
                return Err(RunFailure::Violated {
                    invariant: SCENARIO.name,
                    detail: format!("node {node} answers {status:?} for the erased record {id}"),
                });
            }
        }
    }
    // Wait until the erasure orders are withdrawn, and all messages in flight have arrived.
    run.pass(Duration::from_secs(40))
}

/// Writes a record, and returns its id.
pub(super) fn write(run: &mut SimRun, number: u64) -> Result<String, RunFailure> {
    let text = format!("to be erased {number}");
    let record = SigningAuthor::numbered(number).claim(
        &format!("{SUBJECT}/{number}"),
        "is",
        &text,
        EPOCH_MS + number,
    );
    let body = api_types::json::envelope_json(record.envelope());
    let mut nodes = run.staying().into_iter().cycle();
    until_found(run, "a record is written", CHANGE_MAX, |run| {
        let node = nodes.next().unwrap_or_default();
        let answer = run.ask(node, HttpRequest::post("/v1/assert", body.clone()))?;
        Ok(match answer {
            Ok(answer) if matches!(answer.status, 200 | 201) => Ok(()),
            Ok(answer) => Err(answer.text()),
            Err(lost) => Err(lost.to_string()),
        })
    })?;
    Ok(record.id().to_string())
}

/// Requests the erasure of `id` from `nodes` in turn, until the status is one of `states`.
pub(super) fn until_erased(
    run: &mut SimRun,
    nodes: &[usize],
    id: &str,
    states: &[&str],
) -> Result<(), RunFailure> {
    let body = json!({"id": id}).to_string().into_bytes();
    let mut nodes = nodes.iter().cycle();
    until_found(run, "a record is erased", CHANGE_MAX, |run| {
        let Some(node) = nodes.next() else {
            return Ok(Ok(()));
        };
        let answer = run.ask_admin(*node, HttpRequest::post(ERASE, body.clone()))?;
        Ok(match answer {
            Ok(answer) => {
                let said = answer.json();
                let state = said
                    .get("status")
                    .and_then(Value::as_str)
                    .unwrap_or_default();
                if states.contains(&state) {
                    Ok(())
                } else {
                    Err(answer.text())
                }
            }
            Err(lost) => Err(lost.to_string()),
        })
    })
}
