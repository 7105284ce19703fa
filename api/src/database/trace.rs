//! The trace of a record: its origin and its later history.

use super::StoredEnvelope;
use model::lens::ExclusionReason;
use model::{RecordId, Stamp};

/// A record with the records that it refers to and those that refer to it, all with signatures so
/// that they can be verified elsewhere.
#[derive(Clone, Debug, PartialEq)]
pub struct RecordTrace {
    /// The record being traced, with its signatures.
    pub record: StoredEnvelope,
    /// The record's ancestors by `parent_hash`, nearest first.
    pub ancestry: Vec<StoredEnvelope>,
    /// Whether the chain of ancestors continues beyond `ancestry`.
    pub beyond: HiddenAncestors,
    /// The newest votes on the record, newest first.
    pub votes: Vec<StoredEnvelope>,
    /// The number of votes on the record that count. Only each voter's newest vote on the question
    /// does.
    pub votes_in_all: u32,
    /// Why the record does not count now, if it is a claim that a query would exclude.
    pub exclusion: Option<ExclusionReason>,
    /// The retractions of the record.
    pub retractions: Vec<JudgingRecord>,
    /// The source that the record cites.
    pub source: Option<NamedEvidence>,
    /// The epoch that the record belongs to.
    pub epoch: Option<NamedEvidence>,
}

/// How a chain of ancestors continues beyond the last one shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HiddenAncestors {
    /// The record has no further ancestors.
    Nothing,
    /// The next ancestor is not known here, or was erased.
    Unknown(RecordId),
    /// The list of ancestors was truncated: trace this record to continue.
    More(RecordId),
}

/// A source or an epoch that a claim names.
#[derive(Clone, Debug, PartialEq)]
pub struct NamedEvidence {
    /// The id of the source or epoch that the claim names.
    pub id: RecordId,
    /// The signed source or epoch; `None` if its record is unknown.
    pub record: Option<StoredEnvelope>,
    /// The retractions of a source, or the epochs that supersede an epoch.
    pub judgements: Vec<JudgingRecord>,
}

/// A record that retracts or supersedes another, and whether it takes effect.
#[derive(Clone, Debug, PartialEq)]
pub struct JudgingRecord {
    /// The signed record that retracts or supersedes the other.
    pub record: StoredEnvelope,
    /// Whether the record takes effect: an author of its target or a curator signed it, and it was
    /// not undone.
    pub counts: bool,
}

/// A page of gold standards, earliest first.
#[derive(Clone, Debug, PartialEq)]
pub struct GoldPage {
    /// The gold standards, with their signatures.
    pub gold_standards: Vec<StoredEnvelope>,
    /// The stamp to continue after, if there may be more.
    pub next: Option<Stamp>,
}
