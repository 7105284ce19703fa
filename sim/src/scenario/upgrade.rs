//! Helpers for the scenarios in which nodes get another build. They replace a build, and check what
//! must not happen before a version is active and what must work afterwards.

use super::LIVENESS_MAX;
use super::change::{ask_for, until_found, version_of};
use crate::client::{HttpRequest, SigningAuthor};
use crate::cluster::ProcessState;
use crate::run::{RunFailure, SimRun};
use crate::world::EPOCH_MS;
use serde_json::{Value, json};
use std::time::Duration;

/// How long a node may take to stop cleanly, to start, and to end by itself.
pub(super) const STOP_MAX: Duration = Duration::from_secs(30);
/// How long it may take until every node uses a version that was activated.
const ACTIVE_MAX: Duration = Duration::from_secs(20);
/// The format version that the upgrade adds. `FORMER` is the old build's newest version.
pub(super) const NEXT: u16 = 3;
pub(super) const FORMER: u16 = 2;
/// How many claims are written on each node.
const EARLY_CLAIMS: u64 = 5;
/// The invariant that is violated if one of these checks fails.
const UPGRADES: &str = "nothing_of_a_version_before_it_is_active_and_all_of_it_after";

/// Installs the old build on a cluster founded at version 1, and in half of the runs activates
/// version 2.
pub(super) fn begin_with_the_former_build(
    run: &mut SimRun,
    nodes: &[usize],
) -> Result<(), RunFailure> {
    for node in nodes {
        run.fault();
        replace_build(run, *node, FORMER)?;
        run.until_ready(LIVENESS_MAX)?;
    }
    if run.chance.below(2) == 0 {
        return Ok(());
    }
    ask_for(
        run,
        nodes,
        &json!({"change": "activate", "version": FORMER}),
    )?;
    until_all_go_by(run, nodes, FORMER)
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

/// Checks that a node refuses a claim dated before 1970 while the next version is not active,
/// whichever build it runs.
pub(super) fn refuses_an_early_claim(
    run: &mut SimRun,
    node: usize,
    number: usize,
) -> Result<(), RunFailure> {
    let number = u64::try_from(number).unwrap_or(u64::MAX);
    let text = format!("too early {number}");
    let claim =
        SigningAuthor::numbered(node as u64).early_claim("sim://early", &text, EPOCH_MS + number);
    let line = post(run, node, &api_types::json::envelope_json(claim.envelope()))?;
    let code = line.get("code").and_then(Value::as_str);
    held(code == Some("unknown_value"), || {
        format!("node {node} answers an early claim with {line} before version {NEXT} is active")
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

/// Waits until these nodes report `version` as the active one.
pub(super) fn until_all_go_by(
    run: &mut SimRun,
    nodes: &[usize],
    version: u16,
) -> Result<(), RunFailure> {
    until_found(
        run,
        &format!("all nodes use version {version}"),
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

/// Checks that every node accepts claims dated before 1970, and returns all of them unchanged.
pub(super) fn early_claims_everywhere(run: &mut SimRun, nodes: &[usize]) -> Result<(), RunFailure> {
    let mut claims = Vec::new();
    for node in nodes {
        for number in 0..EARLY_CLAIMS {
            let subject = format!("sim://early/{number}");
            let text = format!("by way of {node}");
            let claim =
                SigningAuthor::numbered(number).early_claim(&subject, &text, EPOCH_MS + number);
            let printed = api_types::json::envelope_json(claim.envelope());
            let line = post(run, *node, &printed)?;
            let copies = line.get("copies").and_then(Value::as_u64);
            held(copies >= Some(2), || {
                format!("node {node} answers an early claim with {line}")
            })?;
            claims.push((claim.id(), printed));
        }
    }
    for node in nodes {
        for (id, printed) in &claims {
            let answer = run.ask(*node, HttpRequest::get(format!("/v1/records/{id}")))?;
            let returned = answer
                .as_ref()
                .map(|answer| answer.json())
                .unwrap_or_default();
            let wanted: Value = serde_json::from_slice(printed).unwrap_or_default();
            let same = ["subject", "valid_to", "kind", "signatures"]
                .iter()
                .all(|field| returned.get(field) == wanted.get(field));
            held(same, || {
                format!("node {node} answers {answer:?} for claim {id}")
            })?;
        }
    }
    Ok(())
}

/// Checks that the former build does not start: the process ends, names the version
/// to run, and leaves the disk as it is.
pub(super) fn the_old_build_does_not_start(
    run: &mut SimRun,
    node: usize,
) -> Result<(), RunFailure> {
    replace_build(run, node, FORMER)?;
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
