//! A node that is cut off acknowledges claims with a single copy, as its clients ask for. It is
//! removed from the cluster, and returns.
//!
//! No other node has those claims, so the node must hand them over, and do nothing else. It must
//! not acknowledge writes with copies of other nodes, even before it learns of its removal. It
//! serves no requests once it has learnt of it. Its id is never admitted again.

use super::change::{CHANGE_MAX, ask_for, name_of, until_found, until_settled};
use super::replication_factor_changes::invariants;
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::client::{HttpRequest, SigningAuthor, ending};
use crate::history::{AttemptEnding, WriteAttempt};
use crate::run::{RunFailure, SimRun};
use crate::world::EPOCH_MS;
use api_types::json::envelope_json;
use model::Record;
use serde_json::json;
use std::time::Duration;

/// How many claims only the removed node has.
const ALONE: usize = 12;
/// How long the removed node is sent writes after it reconnects.
const ASKED: Duration = Duration::from_secs(6);
/// Name of the invariant that fails if the removed node serves requests.
const SERVES_NOTHING: &str = "a_removed_node_serves_nothing";

pub(super) const SCENARIO: Scenario = Scenario {
    name: "a_removed_node_returns",
    about: "a node is removed while it is cut off with claims that no other node has, and returns",
    shape: three_nodes,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(3)?;
    let gone = run.any_node();
    let stay: Vec<_> = (0..run.cluster.nodes())
        .filter(|node| *node != gone)
        .collect();
    let name = name_of(run, gone)?;
    run.trouble();
    run.cluster.isolate(gone);
    for number in 0..ALONE {
        write_alone(run, gone, number)?;
    }
    ask_for(run, &stay, &json!({"change": "remove", "node": name}))?;
    run.forget(gone);
    if run.chance.below(2) == 0 {
        run.cluster.kill(gone);
        run.pass_up_to_seconds(2)?;
        run.cluster.start(gone);
    }
    run.pass_up_to_seconds(4)?;
    run.cluster.heal();
    // Delay the salvage, which must continue even after the node stops considering the members
    // alive.
    run.cluster.lose_calls(&["bequeath"]);
    acknowledges_no_write(run, gone)?;
    run.cluster.lose_calls(&[]);
    until_handed_over(run, gone)?;
    never_comes_back(run, &stay, &name)?;
    until_settled(run, &stay)
}

fn violated(detail: String) -> RunFailure {
    RunFailure::Violated {
        invariant: SERVES_NOTHING,
        detail,
    }
}

fn claim(name: &str, number: usize) -> Record {
    let text = format!("{name} {number}");
    SigningAuthor::numbered(9).claim(&format!("alone://{text}"), "is", &text, EPOCH_MS)
}

/// Writes a claim to a node that is cut off, which acknowledges it with its own copy alone.
fn write_alone(run: &mut SimRun, node: usize, number: usize) -> Result<(), RunFailure> {
    let record = claim("written by", number);
    let write = run.cluster.history().begin(record.clone());
    until_found(
        run,
        &format!("node {node} takes a claim with one copy"),
        CHANGE_MAX,
        |run| {
            let began = run.cluster.elapsed();
            let request = HttpRequest::post("/v1/assert?ack=1", envelope_json(record.envelope()));
            let answer = run.ask(node, request)?;
            let ending = answer.map_or(AttemptEnding::Silence, |answer| {
                ending(answer.status, &answer.json())
            });
            let outcome = if matches!(ending, AttemptEnding::Acknowledged(_)) {
                Ok(())
            } else {
                Err(format!("{ending:?}"))
            };
            let ended = run.cluster.elapsed();
            run.cluster.history().attempted(
                write,
                WriteAttempt {
                    node,
                    began,
                    ended,
                    ending,
                },
            );
            Ok(outcome)
        },
    )?;
    run.cluster.history().finished(write);
    Ok(())
}

/// Checks that the removed node `gone`, once reconnected, acknowledges no write as replicated to
/// another node.
fn acknowledges_no_write(run: &mut SimRun, gone: usize) -> Result<(), RunFailure> {
    let begun = run.cluster.elapsed();
    let mut number = 0;
    while run.cluster.elapsed() - begun < ASKED {
        let record = claim("too late", number);
        let request = HttpRequest::post("/v1/assert", envelope_json(record.envelope()));
        if let Some(answer) = run
            .ask(gone, request)?
            .ok()
            .filter(|answer| matches!(answer.status, 200 | 201))
        {
            return Err(violated(format!(
                "node {gone} acknowledged {}: {}",
                record.id(),
                answer.text()
            )));
        }
        number += 1;
        run.pass(Duration::from_millis(50))?;
    }
    Ok(())
}

/// Waits until the node reports that the others have all its records. By then it must answer no
/// query.
pub(super) fn until_handed_over(run: &mut SimRun, gone: usize) -> Result<(), RunFailure> {
    until_found(run, "its records are handed over", CHANGE_MAX, |run| {
        let answer = run.ask(gone, HttpRequest::get("/v1/ready"))?;
        let says = answer.map_or_else(|lost| lost.to_string(), |answer| answer.text());
        Ok(if says.contains("all its records are stored") {
            Ok(())
        } else {
            Err(says)
        })
    })?;
    match run.ask(
        gone,
        HttpRequest::get("/v1/query?subject=alone://written%20by%200"),
    )? {
        Ok(answer) if answer.status == 200 => Err(violated(format!(
            "node {gone} answered a query: {}",
            answer.text()
        ))),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Checks that every node refuses to admit the id again, because it was removed.
fn never_comes_back(run: &mut SimRun, stay: &[usize], name: &str) -> Result<(), RunFailure> {
    let join = json!({"change": "join", "node": name})
        .to_string()
        .into_bytes();
    for node in stay {
        let answer = run.ask_admin(*node, HttpRequest::post("/v1/admin/changes", join.clone()))?;
        let said = answer.map_or_else(
            |lost| lost.to_string(),
            |answer| format!("{} {}", answer.status, answer.text()),
        );
        if !said.contains("its id cannot be used again") {
            return Err(violated(format!(
                "node {node}, asked to let the id join again, said: {said}"
            )));
        }
    }
    Ok(())
}
