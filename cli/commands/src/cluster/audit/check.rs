//! Asks an audited question again, and compares the answer with what the audit kept of the first.

use api_types::admin::{AuditedAnswer, HIDDEN};
use serde::Deserialize;
use serde_json::value::RawValue;
use std::collections::BTreeSet;
use stemedb_client::NodeClient;
use terminal::failure::CommandFailure;

/// What lens version 4 adds to every winner of version 2. No text holds it, for its quotes.
const NOT_IN_VERSION_2: &str = r#","beside":[]"#;
/// What stands before the id of a claim in a result.
const BEFORE_AN_ID: &str = r#"{"id":""#;

/// How an answer compares with the audited one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AuditVerdict {
    /// Its digest is the same.
    Same,
    /// It has the same claims. The first one may have had rules or words that no node has now, so
    /// the digest says nothing.
    OtherRules,
    Different,
}

/// The routes whose pages depend on all claims of today, on a body, or on how long the node took.
const UNREPEATABLE: [&str; 6] = [
    "/v1/table",
    "/v1/search",
    "/v1/contested",
    "/v1/history",
    "/v1/changes",
    "/v1/rules/preview",
];

/// An answer, of which only the very bytes of the result count.
#[derive(Deserialize)]
struct RepeatedAnswer<'a> {
    #[serde(borrow)]
    result: &'a RawValue,
    meta: RepeatedMeta,
}

#[derive(Deserialize)]
struct RepeatedMeta {
    lens_version: Option<u32>,
}

/// Asks a question again; `None` if it cannot be repeated.
pub(crate) fn ask_again(
    client: &NodeClient,
    audited: &AuditedAnswer,
) -> Result<Option<AuditVerdict>, CommandFailure> {
    let (path, parameters) = audited.question.split_once('?').unwrap_or_default();
    // Any other question has `as_of` or a cursor besides.
    let is_erased = parameters
        .split_once('=')
        .is_some_and(|(_, value)| value == HIDDEN);
    if UNREPEATABLE.iter().any(|route| path.starts_with(route))
        || is_erased
        || audited.is_withheld()
    {
        return Ok(None);
    }
    let reply = client.get(&audited.question, &[])?;
    if !reply.is_success() {
        return Err(reply.refusal().into());
    }
    let answer: RepeatedAnswer<'_> = serde_json::from_slice(&reply.body).map_err(|error| {
        CommandFailure::Failed(format!("the answer is not understood ({error})"))
    })?;
    let version = answer.meta.lens_version;
    Ok(Some(compare(audited, answer.result.get(), version)))
}

fn compare(audited: &AuditedAnswer, result: &str, lens_version: Option<u32>) -> AuditVerdict {
    let fits = |result: &str| blake3::hash(result.as_bytes()).to_hex().as_str() == audited.digest;
    if fits(result) {
        AuditVerdict::Same
    } else if audited.lens_version.is_some() && audited.lens_version == lens_version {
        AuditVerdict::Different
    } else if fits(&result.replace(NOT_IN_VERSION_2, "")) {
        AuditVerdict::Same
    } else if has_same_claims(audited, result) {
        AuditVerdict::OtherRules
    } else {
        AuditVerdict::Different
    }
}

/// Whether a result shows the claims whose ids were kept, and no more than there were.
fn has_same_claims(audited: &AuditedAnswer, result: &str) -> bool {
    let shown = result.split(BEFORE_AN_ID).skip(1);
    let shown: BTreeSet<_> = shown.filter_map(|rest| rest.split('"').next()).collect();
    let kept = audited.ids.printed();
    shown.len() as u64 <= audited.claims && kept.iter().all(|id| shown.contains(id.as_str()))
}

#[test]
fn an_answer_of_an_earlier_release_differs_only_if_its_claims_do() {
    let first = r#"{"winner":{"id":"aa"},"explanation":"x","runners_up":[{"id":"bb"}]}"#;
    let audited = |lens_version: Option<u32>| -> AuditedAnswer {
        let entry = serde_json::json!({
            "at": 1, "question": "", "lens": "", "as_of": "", "claims": 2, "ids": ["aa", "bb"],
            "digest": blake3::hash(first.as_bytes()).to_hex().as_str(),
            "lens_version": lens_version,
        });
        serde_json::from_str(&entry.to_string()).unwrap()
    };
    let added = first.replace(r#""x""#, r#""x","beside":[]"#);
    let reworded = first.replace(r#""x""#, r#""y""#);
    let erased = first.replace(r#"{"id":"bb"}"#, "");
    let more = first.replace(r#"{"id":"bb"}"#, r#"{"id":"bb"},{"id":"cc"}"#);
    for (version, result, verdict) in [
        (Some(4), first, AuditVerdict::Same),
        (Some(4), &reworded, AuditVerdict::Different),
        (Some(5), &reworded, AuditVerdict::OtherRules),
        (None, &added, AuditVerdict::Same),
        (None, &reworded, AuditVerdict::OtherRules),
        (None, &erased, AuditVerdict::Different),
        (None, &more, AuditVerdict::Different),
    ] {
        assert_eq!(
            compare(&audited(version), result, Some(4)),
            verdict,
            "{result}"
        );
    }
}
