//! Helpers for the scenarios in which nodes get another build. They replace a build, and check what
//! must not happen before a version is active and what must work afterwards.

use super::change::{ask_for, until_found, version_of};
use crate::client::{HttpRequest, SigningAuthor};
use crate::cluster::ProcessState;
use crate::run::{RunFailure, SimRun};
use crate::world::EPOCH_MS;
use serde_json::{Value, json};
use std::time::Duration;

/// How long a node may take to stop cleanly, to start, and to end by itself.
pub(super) const STOP_MAX: Duration = Duration::from_secs(30);
/// How long it may take until every node uses a version that was activated, and until all nodes
/// know that of each other.
const ACTIVE_MAX: Duration = Duration::from_secs(20);
/// The next version, and the one that is shipped.
pub(super) const NEXT: u16 = 3;
pub(super) const SHIPPED: u16 = 2;
/// The call between nodes that is new in the next version.
const NEW_CALL: &str = "raised";
/// How many notes are written on each node.
const NOTES: u64 = 5;
/// The invariant that is violated if one of these checks fails.
const UPGRADES: &str = "nothing_of_a_version_before_it_is_active_and_all_of_it_after";

/// Activates the newest version of the shipped build: a cluster begins with an older one, and the
/// next build speaks only this one and its own.
pub(super) fn activate_the_shipped(run: &mut SimRun, nodes: &[usize]) -> Result<(), RunFailure> {
    ask_for(
        run,
        nodes,
        &json!({"change": "activate", "version": SHIPPED}),
    )?;
    until_all_go_by(run, nodes, SHIPPED)
}

/// Stops a node cleanly and starts it with another build.
pub(super) fn replace_build(run: &mut SimRun, node: usize, version: u16) -> Result<(), RunFailure> {
    run.cluster.stop(node);
    run.until("the node has stopped", STOP_MAX, |run| {
        run.cluster.process(node) == ProcessState::Stopped
    })?;
    run.cluster.install(node, version);
    run.cluster.start(node);
    Ok(())
}

/// Checks that a node refuses a note as long as the next version is not active, whichever build it
/// runs.
pub(super) fn refuses_a_note(
    run: &mut SimRun,
    node: usize,
    number: usize,
) -> Result<(), RunFailure> {
    let number = u64::try_from(number).unwrap_or(u64::MAX);
    let text = format!("too early {number}");
    let note = SigningAuthor::numbered(node as u64).note("sim://note", &text, EPOCH_MS + number);
    let line = post(run, node, &api_types::json::envelope_json(note.envelope()))?;
    let code = line.get("code").and_then(Value::as_str);
    held(code == Some("unknown_kind"), || {
        format!("node {node} answers a note with {line} before version {NEXT} is active")
    })
}

/// Checks that a node refuses to activate the next version while a member does not speak it.
pub(super) fn refuses_activation(run: &mut SimRun, node: usize) -> Result<(), RunFailure> {
    let body = json!({"change": "activate", "version": NEXT}).to_string();
    let answer = run.ask_admin(
        node,
        HttpRequest::post("/v1/admin/changes", body.into_bytes()),
    )?;
    let refused = answer
        .as_ref()
        .is_ok_and(|answer| answer.status == 409 && answer.text().contains("speaks 1 to 2"));
    let lost = answer.as_ref().map_or(true, |answer| answer.status == 503);
    held(refused || lost, || {
        format!("node {node} was asked to activate version {NEXT} too early: {answer:?}")
    })
}

/// Checks that no node has sent the new call so far, not even to answer an operator's request that
/// uses it.
pub(super) fn nothing_new_is_sent(run: &mut SimRun, nodes: &[usize]) -> Result<(), RunFailure> {
    log_versions(run, nodes)?;
    let sent = nodes
        .iter()
        .find(|node| run.cluster.calls(**node, NEW_CALL) > 0);
    held(sent.is_none(), || {
        format!("node {sent:?} sent `{NEW_CALL}` before version {NEXT} is active")
    })
}

/// Waits until each of these nodes reports for every node that its log was raised to `version`.
/// Nodes learn that from each other by the new call.
pub(super) fn until_all_logs_are_raised(
    run: &mut SimRun,
    nodes: &[usize],
    version: u16,
) -> Result<(), RunFailure> {
    until_found(
        run,
        "each node knows all logs to be raised",
        ACTIVE_MAX,
        |run| {
            let versions = log_versions(run, nodes)?;
            let raised = versions.len() == nodes.len() * nodes.len()
                && versions
                    .iter()
                    .all(|reported| *reported == Some(u64::from(version)));
            Ok(if raised {
                Ok(())
            } else {
                Err(format!("{versions:?}"))
            })
        },
    )?;
    let silent = nodes
        .iter()
        .find(|node| run.cluster.calls(**node, NEW_CALL) == 0);
    held(silent.is_none(), || {
        format!("node {silent:?} never sent `{NEW_CALL}`")
    })
}

/// The version of every node's log, as each of these nodes reports it, one after the other.
fn log_versions(run: &mut SimRun, nodes: &[usize]) -> Result<Vec<Option<u64>>, RunFailure> {
    let answers = run.ask_operators(nodes, &HttpRequest::get("/v1/admin/nodes"))?;
    let versions = answers
        .into_iter()
        .filter_map(Result::ok)
        .filter_map(|answer| {
            let nodes = answer.json().get("nodes")?.as_array()?.clone();
            Some(
                nodes
                    .into_iter()
                    .map(|node| node.get("log_version")?.as_u64())
                    .collect::<Vec<_>>(),
            )
        });
    Ok(versions.flatten().collect())
}

/// Waits until these nodes report `version` as the active one.
pub(super) fn until_all_go_by(
    run: &mut SimRun,
    nodes: &[usize],
    version: u16,
) -> Result<(), RunFailure> {
    until_found(
        run,
        &format!("all go by version {version}"),
        ACTIVE_MAX,
        |run| {
            let said = nodes
                .iter()
                .map(|node| version_of(run, *node))
                .collect::<Result<Vec<_>, _>>()?;
            let all = said.iter().all(|said| *said == Some(u64::from(version)));
            Ok(if all {
                Ok(())
            } else {
                Err(format!("{said:?}"))
            })
        },
    )
}

/// Checks that every node accepts notes, and returns those of all nodes with their signatures.
pub(super) fn notes_everywhere(run: &mut SimRun, nodes: &[usize]) -> Result<(), RunFailure> {
    let mut notes = Vec::new();
    for node in nodes {
        for number in 0..NOTES {
            let subject = format!("sim://note/{number}");
            let text = format!("by way of {node}");
            let note = SigningAuthor::numbered(number).note(&subject, &text, EPOCH_MS + number);
            let printed = api_types::json::envelope_json(note.envelope());
            let line = post(run, *node, &printed)?;
            let copies = line.get("copies").and_then(Value::as_u64);
            held(copies >= Some(2), || {
                format!("node {node} answers a note with {line}")
            })?;
            notes.push((note.id(), printed));
        }
    }
    for node in nodes {
        for (id, printed) in &notes {
            let answer = run.ask(*node, HttpRequest::get(format!("/v1/records/{id}")))?;
            let returned = answer
                .as_ref()
                .map(|answer| answer.json())
                .unwrap_or_default();
            let wanted: Value = serde_json::from_slice(printed).unwrap_or_default();
            let same = ["subject", "text", "kind", "signatures"]
                .iter()
                .all(|field| returned.get(field) == wanted.get(field));
            held(same, || {
                format!("node {node} answers {answer:?} for note {id}")
            })?;
        }
    }
    Ok(())
}

/// Checks that the shipped build does not start: the process ends, names the version
/// to run, and leaves the disk as it is.
pub(super) fn the_old_build_does_not_start(
    run: &mut SimRun,
    node: usize,
) -> Result<(), RunFailure> {
    replace_build(run, node, SHIPPED)?;
    run.until("the old build has ended", STOP_MAX, |run| {
        matches!(run.cluster.process(node), ProcessState::Ended(_))
    })?;
    let ProcessState::Ended(why) = run.cluster.process(node) else {
        return Ok(());
    };
    held(why.contains("run a release that speaks version 3"), || {
        format!("the old build ended with: {why}")
    })?;
    run.cluster.install(node, NEXT);
    run.cluster.start(node);
    Ok(())
}

/// Sends one record of any kind, and returns the answer.
fn post(run: &mut SimRun, node: usize, record: &[u8]) -> Result<Value, RunFailure> {
    let answer = run.ask(node, HttpRequest::post("/v1/records", record.to_vec()))?;
    Ok(answer.map(|answer| answer.json()).unwrap_or_default())
}

/// Fails the run with the invariant on upgrades, unless `holds`.
fn held(holds: bool, detail: impl FnOnce() -> String) -> Result<(), RunFailure> {
    if holds {
        Ok(())
    } else {
        Err(RunFailure::Violated {
            invariant: UPGRADES,
            detail: detail(),
        })
    }
}
