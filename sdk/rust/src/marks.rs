//! Finds out whether a response may be stale or incomplete.

use crate::{AnswerMark, NodeReply};
use reqwest::header::HeaderMap;
use serde::Deserialize;
use serde_json::Value;

/// Collects the marks of a response from its headers and its `meta`.
///
/// The result of a current read is rarely shown, so its `meta.may_be_incomplete` becomes a mark;
/// other callers show that field beside their results. The unknown age of a replica marks only
/// other reads, since the node makes up for it in a current one.
pub(crate) fn marks_of(
    headers: &HeaderMap,
    reply: &NodeReply,
    is_current: bool,
) -> Vec<AnswerMark> {
    let is_incomplete = headers.contains_key(api_types::MAY_BE_INCOMPLETE)
        || (is_current && meta_has(reply, "may_be_incomplete", &Value::Bool(true)));
    let is_stale = headers.contains_key(api_types::STALE)
        || (!is_current && meta_has(reply, "freshness_ms", &Value::Null));
    // "Not found" is an answer too, and may be as old as any other.
    let is_answer = reply.is_success() || reply.status == 404;
    let marks = [
        is_incomplete.then_some(AnswerMark::MayBeIncomplete),
        (is_stale && is_answer).then_some(AnswerMark::Stale),
    ];
    marks.into_iter().flatten().collect()
}

fn meta_has(reply: &NodeReply, field: &str, value: &Value) -> bool {
    #[derive(Deserialize)]
    struct MarkedPage {
        meta: Value,
    }
    // Marks are rare, and a text search is much faster than parsing every page twice.
    let text = str::from_utf8(&reply.body).unwrap_or_default();
    text.contains(&format!("\"{field}\":{value}"))
        && (reply.parsed::<MarkedPage>()).is_ok_and(|page| page.meta.get(field) == Some(value))
}
