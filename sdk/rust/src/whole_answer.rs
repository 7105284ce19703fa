//! Answers with all of their claims, for clients that act on them.
//!
//! A node may list only the strongest claims of a long answer, and says in `meta.more_claims` where
//! the lists continue. This module fetches the remaining parts and joins them.

use crate::ClientError;
use crate::typed::understood;
use crate::{NodeClient, NodeReply};
use api_types::answer::QueryAnswer;
use serde_json::Value;

/// The fields whose lists a node may split over several responses.
const IN_PARTS: [&str; 7] = [
    "candidates",
    "excluded",
    "beside",
    "held",
    "runners_up",
    "claims",
    "authors",
];
/// The fields that are repeated in every part of an answer, and contain split lists.
const AROUND_LISTS: [&str; 5] = ["conflict", "cross_tier", "statements", "tiers", "values"];
/// The parameters that select questions or list offsets. Follow-up requests drop or replace them.
const CHOOSING: [&str; 12] = [
    "subject",
    "predicate",
    "prefix",
    "tail",
    "cursor",
    "limit",
    "verdict",
    "kind",
    "dated",
    "open",
    "as_of",
    "claims_from",
];

/// One page of `/v1/query`, with all claims of each answer.
///
/// # Errors
///
/// Returns a [`ClientError`] if the node rejects the request or does not respond.
pub fn whole_query(
    client: &NodeClient,
    parameters: &[(&str, String)],
) -> Result<QueryAnswer, ClientError> {
    let reply = client.get_in_turn("/v1/query", parameters)?;
    understood(whole(client, ("/v1/query", parameters), reply)?)
}

/// Completes the page in `reply`, the response to `path` with `parameters`, by fetching the
/// remaining claims of each answer. Returns untyped JSON, which keeps fields added by later
/// releases.
///
/// # Errors
///
/// Returns a [`ClientError`] if the node rejects the request or does not respond.
pub fn whole(
    client: &NodeClient,
    (path, parameters): (&str, &[(&str, String)]),
    reply: NodeReply,
) -> Result<Value, ClientError> {
    let mut page = reply.taken()?;
    let as_of = page.pointer("/meta/as_of").map(text).unwrap_or_default();
    let meta = page.get_mut("meta").and_then(Value::as_object_mut);
    let Some(Value::Array(cut)) = meta.and_then(|meta| meta.remove("more_claims")) else {
        return Ok(page);
    };
    let answers = page.pointer_mut("/result/answers");
    for answer in answers.and_then(Value::as_array_mut).into_iter().flatten() {
        let question = |of: &Value| ["subject", "predicate"].map(|name| (name, field(of, name)));
        let mut more = cut
            .iter()
            .find(|one| {
                question(one) == question(answer) && one.get("period") == answer.get("period")
            })
            .cloned();
        while let Some(next) = more {
            let terms = parameters
                .iter()
                .filter(|(name, _)| !CHOOSING.contains(name));
            let mut asked: Vec<_> = terms.cloned().chain(question(answer)).collect();
            asked.push(("as_of", as_of.clone()));
            asked.push(("limit", "1".to_owned()));
            if let Some(moment) = answer.pointer("/period/valid_at") {
                asked.retain(|(name, _)| *name != "valid_at");
                asked.push(("valid_at", text(moment)));
            }
            asked.push(("claims_from", field(&next, "claims_from")));
            let mut part = client.get_in_turn(path, &asked)?.taken()?;
            more = part.pointer("/meta/more_claims/0").cloned();
            let rest = part.pointer_mut("/result/answers/0").map(Value::take);
            join(answer, rest.unwrap_or_default());
        }
    }
    Ok(page)
}

/// Adds the lists of a later part to those of an answer.
fn join(answer: &mut Value, part: Value) {
    match (answer, part) {
        (Value::Array(rows), Value::Array(parts)) => {
            let mut parts = parts.into_iter();
            let pairs = rows.iter_mut().zip(&mut parts);
            pairs.for_each(|(row, part)| join(row, part));
            // A part lists values only up to the last that its claims use, so it may add rows.
            rows.extend(parts);
        }
        (Value::Object(fields), Value::Object(part)) => {
            for (name, more) in part {
                let is = |names: &[&str]| names.contains(&name.as_str());
                match more {
                    Value::Array(more) if is(&IN_PARTS) => {
                        let list = fields.entry(name).or_insert(Value::Array(Vec::new()));
                        if let Some(list) = list.as_array_mut() {
                            list.extend(more);
                        }
                    }
                    more if is(&AROUND_LISTS) => {
                        join(fields.entry(name).or_insert(Value::Null), more);
                    }
                    Value::Null
                    | Value::Bool(_)
                    | Value::Number(_)
                    | Value::String(_)
                    | Value::Array(_)
                    | Value::Object(_) => {}
                }
            }
        }
        _ => {}
    }
}

fn field(of: &Value, name: &str) -> String {
    of.get(name).map(text).unwrap_or_default()
}

fn text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

#[test]
fn lists_are_joined_and_all_else_stands_once() {
    let part = |claims: &[u8]| {
        serde_json::json!({
            "winner": {"authors": ["ann"]},
            "excluded": claims,
            "tiers": [{"conflict": {"values": [{"share": 1, "claims": claims}]}}],
        })
    };
    let mut answer = part(&[1, 2]);
    join(&mut answer, part(&[3]));
    assert_eq!(answer, part(&[1, 2, 3]));
}

#[test]
fn values_that_only_a_later_part_names_are_added() {
    let part = |rows: u8| {
        let values = (0..rows).map(|row| serde_json::json!({"object": row, "sources": 1}));
        serde_json::json!({"values": values.collect::<Vec<_>>()})
    };
    let mut answer = part(2);
    join(&mut answer, part(4));
    assert_eq!(answer, part(4));
}
