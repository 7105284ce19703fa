//! Learning which authors to believe: the order, and the report.

use crate::answer::ShownGoldRecord;
use model::record::Subject;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// What to learn from, and what to do with the result.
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

/// The outcome of a learning run.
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
    /// An outcome of a later release. No node sends this value.
    #[serde(other, skip_serializing)]
    Unknown,
}

/// What was learned.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LearningReport {
    /// The outcome of the run.
    pub status: LearningStatus,
    /// The id of the run that is in force for the prefix now.
    pub run: Option<String>,
    /// The id of the run that was in force for it before.
    pub run_before: Option<String>,
    /// The name of the method.
    pub method: String,
    /// It was learned from the records accepted up to this time, `<ms>.<counter>`.
    pub as_of: String,
    /// The prefix of the subjects; null for all subjects.
    pub prefix: Option<String>,
    /// How many questions the run learned from.
    pub questions: u64,
    /// How many claims those questions have.
    pub claims: u64,
    /// How many of those questions have a gold standard.
    pub gold_questions: u64,
    /// How many of those questions have too few authors for agreement to tell them apart. Only
    /// gold standards weigh such authors.
    #[serde(default)]
    pub questions_among_few: u64,
    /// The sampling rate: one question in this many fitted into `learn.memory_bytes_max`; 1 if all
    /// did.
    pub sampled_one_in: u64,
    /// How many new records were stored.
    pub records_stored: u64,
    /// On how many questions the best-supported values changed. Null if there are too many claims
    /// to read twice.
    pub answers_changed: Option<u64>,
    /// How many authors have a track record.
    pub authors_total: u64,
    /// The 10,000 authors with the longest track records, the most reliable first.
    pub authors: Vec<ReportedAuthor>,
    /// Predicates whose numbers often differ only a little. A proposal changes nothing.
    pub tolerances: Vec<ProposedTolerance>,
}

/// The track record of an author.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ReportedAuthor {
    /// Its key.
    pub agent_id: String,
    /// The title of the single source that all its claims cite, or else its self-declared name.
    pub name: Option<String>,
    /// On how many questions the author agrees with the gold standard or, without one, with the
    /// winner. Agreement is not truth: see `checked`.
    pub right: u32,
    /// How many of its questions could be compared.
    pub of: u32,
    /// Those of the questions that have a gold standard; absent if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checked: Option<ShownGoldRecord>,
    /// The weight of its claims.
    pub weight: f64,
    /// Its weight in the previous run, if that run included it.
    pub weight_before: Option<f64>,
}

/// A tolerance within which the numbers of a predicate could be taken to agree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProposedTolerance {
    /// The predicate.
    pub predicate: String,
    /// The tolerance, in the format of a predicate definition.
    #[schema(examples("0.5%"))]
    pub tolerance: String,
}
