//! Helpers for the scenarios in which clients need a key.

use super::Scenario;
use super::change::{CHANGE_MAX, until_found};
use crate::client::HttpRequest;
use crate::run::{RunFailure, SimRun};
use serde_json::{Value, json};
use std::time::Duration;

const KEYS: &str = "/v1/admin/keys";
const QUESTION: &str = "/v1/predicates";

/// Creates the first access key, waits until all nodes accept it, and has all clients send it.
pub(super) fn close(run: &mut SimRun) -> Result<(), RunFailure> {
    run.cluster.set_writing(false);
    run.pass(Duration::from_secs(1))?;
    let node = run.any_node();
    let key = close_at(run, node)?;
    let nodes = run.staying();
    until_all(run, &nodes, &key, 200)?;
    run.cluster.set_writing(true);
    Ok(())
}

/// Creates the first access key at `node`, has all clients send it, and returns it. Does not wait
/// for the other nodes.
pub(super) fn close_at(run: &mut SimRun, node: usize) -> Result<String, RunFailure> {
    let machine = run.cluster.machine_key(node).unwrap_or_default();
    let body = json!({"scopes": ["root"]});
    let mut made = Value::Null;
    until_found(run, "there is a root key", CHANGE_MAX, |run| {
        let request = HttpRequest::post(KEYS, named(run, &body));
        match run.ask_admin(node, request.with_key(&machine))? {
            Ok(answer) if answer.status == 200 => made = answer.json(),
            Ok(answer) => return Ok(Err(answer.text())),
            Err(lost) => return Ok(Err(lost.to_string())),
        }
        Ok(Ok(()))
    })?;
    run.cluster.set_access_key(text(&made, "token"));
    Ok(text(&made, "token").to_owned())
}

/// Creates an access key, and returns its id and its secret token.
pub(super) fn make(
    run: &mut SimRun,
    scopes: &[&str],
    limits: &Value,
) -> Result<(String, String), RunFailure> {
    let nodes = run.cluster.running();
    let made = decide(
        run,
        &nodes,
        KEYS,
        &json!({"scopes": scopes, "limits": limits}),
    )?;
    Ok((
        text(&made, "id").to_owned(),
        text(&made, "token").to_owned(),
    ))
}

/// Serialises `body`, adding a unique name if it creates a key: an earlier attempt whose response
/// was lost may already have used a name.
fn named(run: &SimRun, body: &Value) -> Vec<u8> {
    let mut body = body.clone();
    if let Some(fields) = body
        .as_object_mut()
        .filter(|all| all.contains_key("scopes"))
    {
        let name = run.cluster.elapsed().as_micros().to_string();
        fields.insert("name".to_owned(), name.into());
    }
    body.to_string().into_bytes()
}

/// Posts an admin request to `nodes` in turn until one succeeds, and returns the response body.
pub(super) fn decide(
    run: &mut SimRun,
    nodes: &[usize],
    path: &str,
    body: &Value,
) -> Result<Value, RunFailure> {
    let mut nodes = nodes.iter().cycle();
    let mut decided = Value::Null;
    until_found(run, "the change is committed", CHANGE_MAX, |run| {
        let Some(node) = nodes.next() else {
            return Ok(Ok(()));
        };
        let request = HttpRequest::post(path, named(run, body));
        match run.ask_admin(*node, request)? {
            Ok(answer) if answer.status == 200 => decided = answer.json(),
            Ok(answer) => return Ok(Err(answer.text())),
            Err(lost) => return Ok(Err(lost.to_string())),
        }
        Ok(Ok(()))
    })?;
    Ok(decided)
}

/// Waits until all `nodes` respond with `status` to a request with `key`.
pub(super) fn until_all(
    run: &mut SimRun,
    nodes: &[usize],
    key: &str,
    status: u16,
) -> Result<(), RunFailure> {
    until_found(run, "all nodes know the key", CHANGE_MAX, |run| {
        let said = statuses(run, nodes, key)?;
        let all = said.iter().all(|said| *said == Some(status));
        Ok(if all {
            Ok(())
        } else {
            Err(format!("{said:?}"))
        })
    })
}

pub(super) fn statuses(
    run: &mut SimRun,
    nodes: &[usize],
    key: &str,
) -> Result<Vec<Option<u16>>, RunFailure> {
    let ask = |node: &usize| (*node, HttpRequest::get(QUESTION).with_key(key));
    let answers = run.ask_all(nodes.iter().map(ask).collect())?;
    Ok(answers
        .into_iter()
        .map(|answer| answer.ok().map(|answer| answer.status))
        .collect())
}

fn text<'a>(answer: &'a Value, field: &str) -> &'a str {
    answer
        .get(field)
        .and_then(Value::as_str)
        .unwrap_or_default()
}

pub(super) fn held(
    scenario: &Scenario,
    holds: bool,
    detail: impl FnOnce() -> String,
) -> Result<(), RunFailure> {
    if holds {
        Ok(())
    } else {
        Err(RunFailure::Violated {
            invariant: scenario.name,
            detail: detail(),
        })
    }
}
