//! Requests and reports for learning the reliability of authors.

use crate::answer::ShownGoldRecord;
use model::record::Subject;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A validated request to learn the reliability of authors.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LearningOrder {
    /// Learn only from subjects with this prefix; `None` for all subjects.
    pub prefix: Option<Subject>,
    /// Whether to store, report or verify the result.
    pub mode: LearningMode,
}

/// How the result of a learning run is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LearningMode {
    /// The learned model is stored and takes effect.
    Store,
    /// The result of learning is reported, but not stored.
    DryRun,
    /// Repeats the learning run in force for the prefix, and checks that the result is the same.
    Check,
}

/// The outcome of a run that learns the reliability of authors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum LearningStatus {
    /// The learning run was stored, and its weights now apply.
    Stored,
    /// The dry run found that learning would store a new model.
    WouldStore,
    /// Learning produced the model that is already in force, so nothing was stored.
    Unchanged,
    /// No question has claims to compare, so nothing was stored.
    NothingToLearn,
    /// Repeating the learning run in force reproduced its model byte for byte.
    Verified,
    /// Repeating the learning run in force produced a different model.
    Differs,
    /// A learning outcome that only a later release knows. No node sends this value.
    #[serde(other, skip_serializing)]
    Unknown,
}

/// The report of a run that learns the reliability of authors.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LearningReport {
    /// The outcome of the run.
    pub status: LearningStatus,
    /// The id of the run that is in force for the prefix now.
    pub run: Option<String>,
    /// The id of the run that was previously in force for the prefix.
    pub run_before: Option<String>,
    /// The name of the method used to learn the reliability of authors.
    pub method: String,
    /// The run used the records accepted up to this time, `<ms>.<counter>`.
    pub as_of: String,
    /// True if `as_of` was not stable, as when a node is down. That node may hold records that the
    /// run did not see, so a later check of the run may differ.
    #[serde(default)]
    pub provisional: bool,
    /// The prefix of the subjects; null for all subjects.
    pub prefix: Option<String>,
    /// How many questions the run learned from.
    pub questions: u64,
    /// How many claims the run learned from.
    pub claims: u64,
    /// How many of the run's questions have a gold standard.
    pub gold_questions: u64,
    /// How many of the run's questions have too few authors to infer reliability from agreement.
    /// Such authors are weighted by gold standards only.
    #[serde(default)]
    pub questions_among_few: u64,
    /// Learning sampled one question in this many, to fit into `learn.memory_bytes_max`; 1 if it
    /// used all questions.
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
    /// The author's public key.
    pub agent_id: String,
    /// The source's title if all the author's claims cite one source, or else the author's
    /// self-declared name.
    pub name: Option<String>,
    /// On how many questions the author agrees with the gold standard or, without one, with the
    /// winner. Agreement is not truth: see `checked`.
    pub right: u32,
    /// The number of questions on which learning compared the author's value with a gold standard
    /// or the winner.
    pub of: u32,
    /// The author's track record on questions with a gold standard; absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checked: Option<ShownGoldRecord>,
    /// The weight of the author's claims.
    pub weight: f64,
    /// The author's weight in the previous run, if that run included the author.
    pub weight_before: Option<f64>,
}

/// A tolerance within which the numbers of a predicate could be taken to agree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProposedTolerance {
    /// The predicate for which the tolerance is proposed.
    pub predicate: String,
    /// The tolerance, in the format of a predicate definition.
    #[schema(examples("0.5%"))]
    pub tolerance: String,
}
