//! The trace of a record: its origin and its later history.

use super::StoredEnvelope;
use model::{RecordId, Stamp};

/// A record with everything that it rests on and that speaks about it, as it was signed: enough to
/// check it elsewhere.
#[derive(Clone, Debug, PartialEq)]
pub struct RecordTrace {
    /// The record.
    pub record: StoredEnvelope,
    /// The claims that it follows, by `parent_hash`: the one it names first, then what that one
    /// names.
    pub ancestry: Vec<StoredEnvelope>,
    /// What comes behind the last of them, or behind the record itself.
    pub beyond: HiddenAncestors,
    /// The newest votes on it, newest first.
    pub votes: Vec<StoredEnvelope>,
    /// How many votes on it count: the newest of each voter on the question.
    pub votes_in_all: u32,
    /// The retractions of the record.
    pub retractions: Vec<JudgingRecord>,
    /// The source that it rests on.
    pub source: Option<NamedEvidence>,
    /// The epoch that it belongs to.
    pub epoch: Option<NamedEvidence>,
}

/// What comes behind the last ancestor that is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HiddenAncestors {
    /// Nothing: it is the first.
    Nothing,
    /// A record that is not known here, or was erased.
    Unknown(RecordId),
    /// More than is shown: ask for the trace of this one.
    More(RecordId),
}

/// A source or an epoch that a claim names.
#[derive(Clone, Debug, PartialEq)]
pub struct NamedEvidence {
    /// The id of the record.
    pub id: RecordId,
    /// The record, if it is known.
    pub record: Option<StoredEnvelope>,
    /// Of a source, its retractions; of an epoch, those that supersede it.
    pub judgements: Vec<JudgingRecord>,
}

/// A record that says something of another, and whether that counts.
#[derive(Clone, Debug, PartialEq)]
pub struct JudgingRecord {
    /// The record.
    pub record: StoredEnvelope,
    /// Whether an author of the other, or a curator, signed it.
    pub counts: bool,
}

/// Some gold standards, the earliest first.
#[derive(Clone, Debug, PartialEq)]
pub struct GoldPage {
    /// As they were signed.
    pub gold_standards: Vec<StoredEnvelope>,
    /// After when there may be more.
    pub next: Option<Stamp>,
}
