//! Repeats an audited query, and compares the answer with the digest and ids in the audit log.

use api_types::admin::{AuditedAnswer, HIDDEN};
use serde::Deserialize;
use serde_json::value::RawValue;
use std::collections::BTreeSet;
use stemedb_client::NodeClient;
use terminal::failure::CommandFailure;

/// The JSON field that every winner has in lens version 4 but not in version 2. It cannot occur
/// inside a JSON string, where its quotes would be escaped.
const NOT_IN_VERSION_2: &str = r#","beside":[]"#;
/// The JSON text that precedes each claim id in a result.
const BEFORE_AN_ID: &str = r#"{"id":""#;

/// How the answer to a repeated query compares with the audited answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AuditVerdict {
    /// The repeated query's answer has the digest that the audit log recorded.
    Same,
    /// Both answers have the same claims. The audited one may come from another lens version, with
    /// other rules or wording, so the digests cannot be compared.
    OtherRules,
    Different,
}

/// Routes whose answers cannot be reproduced, because they depend on all current claims, on a
/// request body, or on how long the node took.
const UNREPEATABLE: [&str; 6] = [
    "/v1/table",
    "/v1/search",
    "/v1/contested",
    "/v1/history",
    "/v1/changes",
    "/v1/rules/preview",
];

/// The response to a repeated query. `result` is kept as raw bytes, so that it can be hashed.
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

/// Repeats an audited query and compares the answers. `None` if the query cannot be repeated.
pub(crate) fn ask_again(
    client: &NodeClient,
    audited: &AuditedAnswer,
) -> Result<Option<AuditVerdict>, CommandFailure> {
    let (path, parameters) = audited.question.split_once('?').unwrap_or_default();
    // An erased query has only one parameter, whose value is hidden. Every other query also has
    // `as_of` or a cursor. A tail is always hidden.
    let is_erased = parameters
        .split('&')
        .filter_map(|pair| pair.split_once('='))
        .any(|(name, value)| {
            value == HIDDEN && (name == "cursor" || name == "tail" || !parameters.contains('&'))
        });
    if UNREPEATABLE.iter().any(|route| path.starts_with(route))
        || parameters.split('&').any(|pair| pair == "ranked=true")
        || is_erased
        || audited.is_withheld()
    {
        return Ok(None);
    }
    let reply = client.get(&audited.question, &[])?;
    if !reply.is_success() {
        return Err(reply.refusal().into());
    }
    let answer: RepeatedAnswer<'_> = serde_json::from_slice(&reply.body)
        .map_err(|error| CommandFailure::Failed(format!("cannot parse the response ({error})")))?;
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

/// Whether `result` contains every audited claim id, and no more claims than the audited answer.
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
