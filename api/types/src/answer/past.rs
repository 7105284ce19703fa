//! The history of one answer, and the answers that changed between two times.

use super::{ClaimObject, PageMeta, ShownPeriod, Word};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// One page of the history of an answer.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AnswerHistory {
    /// The steps.
    pub result: HistoryResult,
    /// What names their claims, and where the history goes on.
    pub meta: PageMeta,
}

/// Steps of a history.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HistoryResult {
    /// The latest first.
    pub steps: Vec<HistoryStep>,
    /// True if the question has more than 100,000 claims or 32 MiB, so that steps may be missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub abridged: bool,
}

/// A moment at which a question got a statement or a retraction, or its answer changed.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HistoryStep {
    /// When that was accepted, `<ms>.<counter>`: a query with this `as_of` gives the answer.
    #[schema(examples("1785000000000.0"))]
    pub as_of: String,
    /// Whether other values hold than just before.
    pub changed: bool,
    /// The answer from then on.
    pub holds: HeldAnswer,
    /// `claim`, `retraction`, or `other`: a vote, learning, a ruling, the end of a period.
    #[schema(value_type = String, examples("claim"))]
    pub cause: Word,
    /// The first twenty claims that were made or retracted.
    pub claims: Vec<StepClaim>,
    /// How many more there were.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub claims_left_out: Option<usize>,
}

/// A claim in a history.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct StepClaim {
    /// The id of the claim.
    pub id: String,
    /// What it says.
    pub object: ClaimObject,
    /// The unit of a number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("kg"))]
    pub unit: Option<String>,
    /// Its authors, ascending.
    pub authors: Vec<String>,
    /// When they made it, by their own account, in milliseconds since the Unix epoch.
    pub timestamp: u64,
    /// The source that it cites.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub source_hash: Option<String>,
    /// True if none of its authors signed that source.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cites: bool,
}

/// One page of the answers that changed.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AnswerChanges {
    /// The changes.
    pub result: ChangesResult,
    /// Between which times, and where the list goes on.
    pub meta: ChangesMeta,
}

/// Changed answers, and their number on this page.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ChangesResult {
    /// In the order of subject and predicate.
    pub changes: Vec<ChangedAnswer>,
    /// How many of each kind.
    pub counts: ChangeCounts,
    /// Without `valid_at`, the changes in other periods than the present one, in the same order.
    #[serde(default)]
    pub periods: Vec<ChangedAnswer>,
    /// How many of these are of each kind.
    #[serde(default)]
    pub period_counts: ChangeCounts,
    /// How many questions were compared for this page.
    pub checked: u64,
}

/// How many answers changed in each way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ChangeCounts {
    /// Nothing held before.
    pub new: u64,
    /// Other values hold.
    pub changed: u64,
    /// Nothing holds any more.
    pub gone: u64,
    /// How many of the compared answers are ties at the later time; omitted if none is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub ties: Option<u64>,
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

/// The answer of `GET /v1/changes/count`.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CountedChanges {
    /// The counts on the subjects of this page. Each period of a question counts.
    pub result: ChangeCounts,
    /// The later time, and where the next page begins.
    pub meta: super::TableMeta,
}

/// An answer at two times.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ChangedAnswer {
    /// What the question is about.
    pub subject: String,
    /// The predicate.
    pub predicate: String,
    /// In `periods`, the one in which it changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// `new`, `changed` or `gone`.
    #[schema(value_type = String, examples("changed"))]
    pub kind: Word,
    /// The answer as of `from`.
    pub before: HeldAnswer,
    /// The answer as of `to`.
    pub after: HeldAnswer,
}

/// What stands beside a page of changes.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ChangesMeta {
    /// The earlier time, `<ms>.<counter>`.
    pub from: String,
    /// The later time.
    pub to: String,
    /// Where the next page begins; null on the last page. A page before that may be empty.
    pub cursor: Option<String>,
    /// True if records are lost, damaged, out of reach or too many on a question, or if a search
    /// index lacks the latest claims.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_be_incomplete: bool,
}

/// What holds on a question, and why.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HeldAnswer {
    /// The first 100 values that hold, in the order of their list; empty if nothing holds.
    pub values: Vec<ClaimObject>,
    /// How many more hold.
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
    /// The id of the winner.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub claim: Option<String>,
    /// A human-readable explanation.
    pub explanation: String,
    /// How the claims differ: `spelling`, `near_numbers` or `substance`; omitted if they do not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("substance"))]
    pub conflict_kind: Option<Word>,
}
