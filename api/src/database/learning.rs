//! Learning which authors to believe: the order, and the report.

use model::record::Subject;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// What to learn from, and what becomes of the result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LearningOrder {
    /// Only the subjects that begin so; none: all.
    pub prefix: Option<Subject>,
    /// What becomes of the result.
    pub mode: LearningMode,
}

/// What becomes of the result of learning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LearningMode {
    /// It is stored, and counts from then on.
    Store,
    /// It is only reported.
    DryRun,
    /// The run in force for the prefix is repeated, and the two are compared.
    Check,
}

/// What came of an order to learn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum LearningStatus {
    /// A new run is in force.
    Stored,
    /// Of a dry run: a new run would be stored.
    WouldStore,
    /// The run in force has the same model, so nothing was stored.
    Unchanged,
    /// No question has claims to compare, so nothing was stored.
    NothingToLearn,
    /// Of a check: the run in force was recomputed to the byte.
    Verified,
    /// Of a check: the records give another model than the run in force has.
    Differs,
}

/// What was learned.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LearningReport {
    /// What became of it.
    pub status: LearningStatus,
    /// The id of the run that is in force for the prefix now.
    pub run: Option<String>,
    /// The id of the run that was in force for it before.
    pub run_before: Option<String>,
    /// The name of the method.
    pub method: String,
    /// It was learned from the records accepted up to this time, `<ms>.<counter>`.
    pub as_of: String,
    /// What the subjects begin with; null for all.
    pub prefix: Option<String>,
    /// The questions that it was learned from.
    pub questions: u64,
    /// Their claims.
    pub claims: u64,
    /// Those of the questions whose truth a curator gave.
    pub gold_questions: u64,
    /// 1, or how many questions were read for each that fitted `learn.memory_bytes_max`.
    pub sampled_one_in: u64,
    /// How many new records were stored.
    pub records_stored: u64,
    /// On how many questions other values have the most support than before. Null where there are
    /// too many claims to read them twice.
    pub answers_changed: Option<u64>,
    /// How many authors have a record.
    pub authors_total: u64,
    /// The 10,000 of them with the longest records, the most reliable first.
    pub authors: Vec<ReportedAuthor>,
    /// Predicates whose numbers often differ only a little. A proposal changes nothing.
    pub tolerances: Vec<ProposedTolerance>,
}

/// The record of an author.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ReportedAuthor {
    /// Its key.
    pub agent_id: String,
    /// The title of the one source that all its claims rest on, or else what it calls itself.
    pub name: Option<String>,
    /// In how many questions it was right, by estimate.
    pub right: u32,
    /// How many of its questions could be checked.
    pub of: u32,
    /// How much its word counts.
    pub weight: f64,
    /// The same by the run before, if that knew it.
    pub weight_before: Option<f64>,
}

/// A tolerance within which the numbers of a predicate could be taken to agree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProposedTolerance {
    /// The predicate.
    pub predicate: String,
    /// As a definition takes it.
    #[schema(examples("0.5%"))]
    pub tolerance: String,
}
