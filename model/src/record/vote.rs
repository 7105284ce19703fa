//! Votes.

use super::field::{Authors, Subject, Weight};
use crate::id::RecordId;
use crate::time::Timestamp;
use rkyv::{Archive, Deserialize, Serialize};

/// An agent's rating of a claim. Well-formed, not signed.
///
/// It counts only if `subject` is that of its target. The target need not be stored yet.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[rkyv(derive(Debug))]
pub struct Vote {
    /// The agents that sign the vote.
    pub authors: Authors,
    /// When the authors voted.
    pub timestamp: Timestamp,
    /// The subject of the claim voted on.
    pub subject: Subject,
    /// The claim voted on.
    pub target: RecordId,
    /// The rating, from -1 (against) to 1 (for).
    pub weight: Weight,
}
