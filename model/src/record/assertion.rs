//! Claims.

use super::Validity;
use super::field::{Authors, Confidence, FiniteNumber, Meta, Predicate, Subject, Text, Vector};
use super::word::word_enum;
use crate::id::{RecordId, VisualHash};
use crate::time::Timestamp;
use rkyv::{Archive, Deserialize, Serialize};

word_enum! {
    /// A claim's tier: the kind of source that it rests on. Tier 0 is the strongest.
    SourceClass {
        /// An authority whose word settles the matter.
        Regulatory = 0, "regulatory";
        /// The claim comes from a controlled study.
        Clinical = 1, "clinical";
        /// Measured or recorded in the field.
        Observational = 2, "observational";
        /// The judgement of somebody who knows the field.
        Expert = 3, "expert";
        /// The claim's source is maintained by many contributors.
        Community = 4, "community";
        /// An individual's unverified report.
        Anecdotal = 5, "anecdotal";
    }
}

word_enum! {
    /// The review state of a claim.
    Lifecycle {
        /// The claim has not been reviewed.
        Proposed = 0, "proposed";
        /// The claim is being reviewed.
        UnderReview = 1, "under_review";
        /// The claim was approved.
        Approved = 2, "approved";
        /// The value should no longer be used.
        Deprecated = 3, "deprecated";
        /// The value was found to be wrong.
        Rejected = 4, "rejected";
    }
}

impl Lifecycle {
    /// Whether a claim in this state asserts its value, as opposed to deprecating or rejecting it.
    pub fn is_active(self) -> bool {
        match self {
            Self::Proposed | Self::UnderReview | Self::Approved => true,
            Self::Deprecated | Self::Rejected => false,
        }
    }
}

/// The value of a claim.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[rkyv(derive(Debug))]
pub enum Object {
    /// A text.
    Text(Text),
    /// A finite number.
    Number(FiniteNumber),
    /// True or false.
    Boolean(bool),
    /// A link to another subject, by its name.
    Reference(Subject),
}

/// A claim: what its authors hold true of a subject. Well-formed, not signed.
///
/// The archived layout is the same in every release. Adding a field requires a new stored kind.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[rkyv(derive(Debug))]
pub struct Assertion {
    /// The agents that sign the claim.
    pub authors: Authors,
    /// When the authors made the claim.
    pub timestamp: Timestamp,
    /// The entity that the claim is about.
    pub subject: Subject,
    /// The attribute of the subject.
    pub predicate: Predicate,
    /// The claimed value.
    pub object: Object,
    /// The authors' confidence in the value.
    pub confidence: Confidence,
    /// The tier that the claim declares for itself.
    pub source_class: SourceClass,
    /// The claim's review state.
    pub lifecycle: Lifecycle,
    /// The `source` record that the claim cites.
    pub source_hash: Option<RecordId>,
    /// The earlier claim that this one follows, and may supersede.
    pub parent_hash: Option<RecordId>,
    /// The `epoch` record that the claim belongs to.
    pub epoch: Option<RecordId>,
    /// The perceptual hash of an image that the claim is about.
    pub visual_hash: Option<VisualHash>,
    /// The claim's embedding; empty if it has none.
    pub vector: Vector,
    /// The period in which the claim is valid.
    pub validity: Validity,
    /// Free-form key-value metadata.
    pub meta: Meta,
}
