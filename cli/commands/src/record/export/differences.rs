//! Counts the claims of a filtered export whose standing in a copy differs from that in the
//! original, because other claims on their questions are left out.
//!
//! A claim that was replaced outside of an import counts again in a copy. A note could end it
//! there, but for all periods and for good: also once the replacement is retracted, and in
//! whichever database the export is imported.

use super::replaced::ReplacedCells;
use super::selection::PartSelection;
use model::RecordId;
use serde_json::Value;
use std::collections::BTreeSet;
use stemedb_client::{ClientError, NodeClient};

/// The ids of a question's claims that count, and that are replaced, in any of its periods.
#[derive(Default)]
struct QuestionVerdicts {
    counting: BTreeSet<RecordId>,
    replaced: BTreeSet<RecordId>,
}

/// The number of selected claims that left-out ones supersede or replace in some period.
pub(super) fn count_revived(
    client: &NodeClient,
    selection: &PartSelection<'_>,
    cells: &ReplacedCells,
) -> Result<u64, ClientError> {
    let mut revived = BTreeSet::from_iter(cells.added_again());
    for question in BTreeSet::from_iter(selection.restated().chain(cells.outdated())) {
        let replaced = QuestionVerdicts::of(client, question)?.replaced.into_iter();
        revived.extend(replaced.filter(|id| selection.has_record(id)));
    }
    Ok(revived.len() as u64)
}

/// The number of selected claims that count again, since the left-out ones that had replaced them
/// are retracted or withdrawn.
pub(super) fn count_ended(client: &NodeClient, cells: &ReplacedCells) -> Result<u64, ClientError> {
    let mut ended = 0;
    for (question, replaced) in cells.replaced_by_withdrawn() {
        let counting = QuestionVerdicts::of(client, question)?.counting;
        ended += counting.intersection(&replaced).count() as u64;
    }
    Ok(ended)
}

/// The claims on a question that a retraction in force takes back, or whose source it withdraws.
pub(super) fn retracted_on(
    client: &NodeClient,
    question: &[String; 2],
) -> Result<BTreeSet<RecordId>, ClientError> {
    let page = read_claims(client, question, "any", None)?;
    let excluded = listed(&page, "/result/answers/0/excluded");
    let retracted = excluded.filter(|it| text(it, "/retracted_by").is_some());
    Ok(retracted.filter_map(|it| id_at(it, "/claim/id")).collect())
}

impl QuestionVerdicts {
    fn note_replaced(&mut self, page: &Value) {
        for excluded in listed(page, "/result/answers/0/excluded") {
            if matches!(text(excluded, "/reason"), Some("outdated" | "superseded")) {
                self.replaced.extend(id_at(excluded, "/claim/id"));
            }
        }
    }

    fn of(client: &NodeClient, question: &[String; 2]) -> Result<Self, ClientError> {
        let read = |time: &str, cursor: Option<&str>| read_claims(client, question, time, cursor);
        let mut verdicts = Self::default();
        let mut periods = read("each", None)?;
        loop {
            // A timeline does not say why a claim is left out of a period.
            for answer in listed(&periods, "/result/answers") {
                let page = read(text(answer, "/period/valid_at").unwrap_or("any"), None)?;
                let candidates = listed(&page, "/result/answers/0/candidates");
                (verdicts.counting).extend(candidates.filter_map(|it| id_at(it, "/id")));
                verdicts.note_replaced(&page);
            }
            match text(&periods, "/meta/cursor") {
                Some(cursor) => periods = read("each", Some(cursor))?,
                None => break,
            }
        }
        // A claim that is replaced in all of its period has no place in the timeline.
        let mut overall = Self::default();
        overall.note_replaced(&read("any", None)?);
        (verdicts.replaced).extend(overall.replaced.difference(&verdicts.counting));
        Ok(verdicts)
    }
}

/// Reads all claims on a question, at a `time` as the parameter `valid_at` takes it.
fn read_claims(
    client: &NodeClient,
    [subject, predicate]: &[String; 2],
    time: &str,
    cursor: Option<&str>,
) -> Result<Value, ClientError> {
    let terms = [
        ("subject", subject.as_str()),
        ("predicate", predicate),
        ("lens", "none"),
        ("aliases", "follow"),
        ("valid_at", time),
    ];
    let terms = terms.into_iter().chain(cursor.map(|it| ("cursor", it)));
    let terms = Vec::from_iter(terms.map(|(name, value)| (name, value.to_owned())));
    client.get_in_turn("/v1/query", &terms)?.taken()
}

fn id_at(value: &Value, path: &str) -> Option<RecordId> {
    text(value, path).and_then(RecordId::from_hex)
}

fn text<'v>(value: &'v Value, path: &str) -> Option<&'v str> {
    value.pointer(path)?.as_str()
}

/// The elements of the array at `path`; none if there is no such array.
fn listed<'v>(value: &'v Value, path: &str) -> std::slice::Iter<'v, Value> {
    let list = value.pointer(path).and_then(Value::as_array);
    list.map(|it| it.iter()).unwrap_or_default()
}
