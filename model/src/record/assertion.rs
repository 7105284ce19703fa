//! Claims.

use super::Validity;
use super::field::{Authors, Confidence, FiniteNumber, Meta, Predicate, Subject, Text, Vector};
use super::word::word_enum;
use crate::id::{RecordId, VisualHash};
use crate::time::Timestamp;
use rkyv::{Archive, Deserialize, Serialize};

word_enum! {
    /// What kind of source a claim rests on. Its number is its tier: 0 weighs most.
    SourceClass {
        /// An authority whose word settles the matter.
        Regulatory = 0, "regulatory";
        /// Controlled study.
        Clinical = 1, "clinical";
        /// Measured or recorded in the field.
        Observational = 2, "observational";
        /// The judgement of somebody who knows the field.
        Expert = 3, "expert";
        /// Many hands.
        Community = 4, "community";
        /// Somebody said so.
        Anecdotal = 5, "anecdotal";
    }
}

word_enum! {
    /// Where a claim stands in its life.
    Lifecycle {
        /// Put forward.
        Proposed = 0, "proposed";
        /// Being looked at.
        UnderReview = 1, "under_review";
        /// Accepted.
        Approved = 2, "approved";
        /// No longer to be used.
        Deprecated = 3, "deprecated";
        /// Found wanting.
        Rejected = 4, "rejected";
    }
}

/// What a claim says of its subject and predicate.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[rkyv(derive(Debug))]
pub enum Object {
    /// A text.
    Text(Text),
    /// A finite number.
    Number(FiniteNumber),
    /// True or false.
    Boolean(bool),
    /// Another subject.
    Reference(Subject),
}

/// A claim: what its authors hold true of a subject. Well-formed, not signed.
///
/// Fields keep the format of every release: new ones are only ever added by a new stored kind.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[rkyv(derive(Debug))]
pub struct Assertion {
    /// Who claims it.
    pub authors: Authors,
    /// When they claim it.
    pub timestamp: Timestamp,
    /// What it is about.
    pub subject: Subject,
    /// Which property.
    pub predicate: Predicate,
    /// What they say it is.
    pub object: Object,
    /// How sure they are.
    pub confidence: Confidence,
    /// What it rests on.
    pub source_class: SourceClass,
    /// Where it stands in its life.
    pub lifecycle: Lifecycle,
    /// The `source` record it rests on.
    pub source_hash: Option<RecordId>,
    /// The claim it follows.
    pub parent_hash: Option<RecordId>,
    /// The `epoch` record it belongs to.
    pub epoch: Option<RecordId>,
    /// The image it is about.
    pub visual_hash: Option<VisualHash>,
    /// Its embedding.
    pub vector: Vector,
    /// When it holds.
    pub validity: Validity,
    /// Whatever else.
    pub meta: Meta,
}
