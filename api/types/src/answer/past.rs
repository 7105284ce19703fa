//! The history of one answer, and the answers that changed between two times.

use super::{ClaimObject, PageMeta, ShownPeriod, Word};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// One page of the history of an answer.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AnswerHistory {
    /// The steps of the answer's history on this page.
    pub result: HistoryResult,
    /// The names of sources and authors, and the cursor for the next page.
    pub meta: PageMeta,
}

/// The moments at which a question got a statement or a retraction, or its answer changed.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HistoryResult {
    /// The steps, latest first.
    pub steps: Vec<HistoryStep>,
    /// True if the question has more than 100,000 claims or 32 MiB, so that steps may be missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub abridged: bool,
}

/// A moment at which a question got a statement or a retraction, or its answer changed.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HistoryStep {
    /// When the step was accepted, `<ms>.<counter>`. A query with this `as_of` gives its answer.
    #[schema(examples("1785000000000.0"))]
    pub as_of: String,
    /// Whether this step changed the winning values.
    pub changed: bool,
    /// The answer after this step.
    pub holds: HeldAnswer,
    /// The cause of the step: `claim`, `retraction`, or `other` (a vote, learning, a ruling or the
    /// end of a period).
    #[schema(value_type = String, examples("claim"))]
    pub cause: Word,
    /// The first twenty claims that were made or retracted.
    pub claims: Vec<StepClaim>,
    /// How many claims were omitted from `claims`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub claims_left_out: Option<usize>,
}

/// A claim as one step in the history of an answer shows it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct StepClaim {
    /// The id of the claim.
    pub id: String,
    /// The claim's value.
    pub object: ClaimObject,
    /// The unit of the claim's value, if that is a number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("kg"))]
    pub unit: Option<String>,
    /// The public keys of the claim's authors, ascending.
    pub authors: Vec<String>,
    /// The timestamp that the authors signed, in milliseconds since the Unix epoch.
    pub timestamp: u64,
    /// True if the claim adds an item to a list, and so replaces nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub addition: bool,
    /// The id of the cited source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub source_hash: Option<String>,
    /// True if none of the claim's authors signed the cited source.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cites: bool,
}

/// One page of the answers that changed.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AnswerChanges {
    /// The answers on this page that differ between the two times.
    pub result: ChangesResult,
    /// The two times compared, and the cursor for the next page.
    pub meta: ChangesMeta,
}

/// Changed answers, and their number on this page.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ChangesResult {
    /// The changes, sorted by subject and predicate.
    pub changes: Vec<ChangedAnswer>,
    /// The number of changes of each kind.
    pub counts: ChangeCounts,
    /// Without `valid_at`, the changes in periods other than the present, sorted like `changes`.
    #[serde(default)]
    pub periods: Vec<ChangedAnswer>,
    /// The number of changes of each kind in `periods`.
    #[serde(default)]
    pub period_counts: ChangeCounts,
    /// How many questions were compared for this page.
    pub checked: u64,
}

/// How many answers changed in each way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ChangeCounts {
    /// Questions that had no answer before.
    pub new: u64,
    /// Questions whose winning values changed.
    pub changed: u64,
    /// Questions that no longer have an answer.
    pub gone: u64,
    /// How many of the compared answers are ties at the later time; omitted if none is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub ties: Option<u64>,
}

impl ChangeCounts {
    /// Counts one answer that differs between two times, and returns how it changed: `new`,
    /// `changed` or `gone`.
    pub fn count(&mut self, had_value: bool, has_value: bool) -> &'static str {
        let (kind, count) = match (had_value, has_value) {
            (false, _) => ("new", &mut self.new),
            (true, false) => ("gone", &mut self.gone),
            (true, true) => ("changed", &mut self.changed),
        };
        *count += 1;
        kind
    }
}

impl std::ops::AddAssign for ChangeCounts {
    fn add_assign(&mut self, other: Self) {
        self.new += other.new;
        self.changed += other.changed;
        self.gone += other.gone;
        self.ties = self
            .ties
            .into_iter()
            .chain(other.ties)
            .reduce(u64::saturating_add);
    }
}

/// The response of `GET /v1/changes/count`.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CountedChanges {
    /// The counts for this page's subjects. Each period of a question is counted separately.
    pub result: ChangeCounts,
    /// The later of the two times compared, and the cursor for the next page.
    pub meta: super::TableMeta,
}

/// The answer to a question before and after a change.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ChangedAnswer {
    /// The subject of the question.
    pub subject: String,
    /// The predicate whose answer changed.
    pub predicate: String,
    /// For an entry of `periods`, the period in which the answer changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// How the answer changed: `new`, `changed` or `gone`.
    #[schema(value_type = String, examples("changed"))]
    pub kind: Word,
    /// The answer as of `from`.
    pub before: HeldAnswer,
    /// The answer as of `to`.
    pub after: HeldAnswer,
}

/// Metadata for a page of changes.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ChangesMeta {
    /// The earlier of the two compared times, as `<ms>.<counter>`.
    pub from: String,
    /// The later of the two compared times.
    pub to: String,
    /// Where the next page begins; null on the last page. A page before that may be empty.
    pub cursor: Option<String>,
    /// True if records are lost, damaged or unreachable, a question has too many claims, or a
    /// search index lacks the latest claims.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_be_incomplete: bool,
}

/// The winning values of a question, with an explanation.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HeldAnswer {
    /// The first 100 winning values, in list order; empty if there is no answer.
    pub values: Vec<ClaimObject>,
    /// How many winning values were omitted from `values`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub values_left_out: Option<usize>,
    /// The unit of the winner's number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("kg"))]
    pub unit: Option<String>,
    /// The unit of each value, empty for none; omitted if all have `unit`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub units: Vec<String>,
    /// The id of the winning claim.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub claim: Option<String>,
    /// A human-readable explanation of how the question was resolved.
    pub explanation: String,
    /// How the claims differ: `spelling`, `near_numbers` or `substance`; omitted if they do not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("substance"))]
    pub conflict_kind: Option<Word>,
}
