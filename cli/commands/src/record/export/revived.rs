//! Counts the claims of a filtered export that a left-out claim had replaced outside of an import.
//!
//! They count again in a copy. A note could end them there, but for all periods and for good: also
//! once the replacement is retracted, and in whichever database the export is imported.

use super::selection::PartSelection;
use model::RecordId;
use serde_json::Value;
use std::collections::BTreeSet;
use stemedb_client::{ClientError, NodeClient};

/// The number of selected claims that left-out ones supersede or replace in some period.
pub(super) fn count(
    client: &NodeClient,
    selection: &PartSelection<'_>,
) -> Result<u64, ClientError> {
    let mut revived = BTreeSet::new();
    for question in selection.restated() {
        let replaced = replaced_on(client, question)?.into_iter();
        revived.extend(replaced.filter(|id| selection.has_record(id)));
    }
    Ok(revived.len() as u64)
}

/// The claims on a question that are superseded or replaced in some period.
fn replaced_on(
    client: &NodeClient,
    [subject, predicate]: &[String; 2],
) -> Result<Vec<RecordId>, ClientError> {
    let read = |time: &str| {
        let terms = [
            ("subject", subject.as_str()),
            ("predicate", predicate),
            ("lens", "none"),
            ("valid_at", time),
        ];
        let terms = terms.map(|(name, value)| (name, value.to_owned()));
        client.get_in_turn("/v1/query", &terms)?.taken()
    };
    let mut replaced = Vec::new();
    // A timeline does not say why a claim is left out of a period.
    for answer in listed(&read("each")?, "/result/answers") {
        let page = read(text(answer, "/period/valid_at").unwrap_or("any"))?;
        for excluded in listed(&page, "/result/answers/0/excluded") {
            if matches!(text(excluded, "/reason"), Some("outdated" | "superseded")) {
                replaced.extend(text(excluded, "/claim/id").and_then(RecordId::from_hex));
            }
        }
    }
    Ok(replaced)
}

fn text<'v>(value: &'v Value, path: &str) -> Option<&'v str> {
    value.pointer(path)?.as_str()
}

/// The elements of the array at `path`; none if there is no such array.
fn listed<'v>(value: &'v Value, path: &str) -> std::slice::Iter<'v, Value> {
    let list = value.pointer(path).and_then(Value::as_array);
    list.map(|it| it.iter()).unwrap_or_default()
}
