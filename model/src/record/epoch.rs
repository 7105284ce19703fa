//! Epochs.

use super::field::{Authors, Brief};
use super::word::word_enum;
use crate::id::RecordId;
use crate::refusal::{InputRefusal, RefusalCode};
use crate::time::Timestamp;
use rkyv::{Archive, Deserialize, Serialize};

word_enum! {
    /// How an epoch relates to its predecessors. They are superseded in every case.
    Supersession {
        /// The new epoch replaces the earlier ones.
        Replaces = 0, "replaces";
        /// The new epoch is more precise than the earlier ones.
        Refines = 1, "refines";
        /// The new epoch fixes errors in the earlier ones.
        Corrects = 2, "corrects";
    }
}

/// A named state of knowledge that claims belong to: an edition, a revision of a standard.
/// Well-formed, not signed.
///
/// A claim refers to it by id, in `epoch`. It is stored in the global partition.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[rkyv(derive(Debug))]
pub struct Epoch {
    /// The agents that sign the epoch.
    pub authors: Authors,
    /// When the authors declared the epoch.
    pub timestamp: Timestamp,
    /// The epoch's name.
    pub name: Brief,
    /// The epochs that this one supersedes, if any.
    pub succession: Option<EpochSuccession>,
}

/// Which epochs another one supersedes, and how.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[rkyv(derive(Debug))]
pub struct EpochSuccession {
    epochs: Vec<RecordId>,
    how: Supersession,
}

impl EpochSuccession {
    /// Maximum number of epochs that one epoch may supersede.
    pub const COUNT_MAX: usize = 256;

    /// Validates a list of 1 to 256 distinct epoch ids in ascending order.
    ///
    /// # Errors
    ///
    /// [`RefusalCode::Empty`] or [`RefusalCode::TooLarge`] if there are too few or too many ids,
    /// and [`RefusalCode::NotSorted`] unless they strictly ascend.
    pub fn new(epochs: Vec<RecordId>, how: Supersession) -> Result<Self, InputRefusal> {
        let refuse = |code| {
            Err(InputRefusal::new(
                code,
                "supersedes",
                "1 to 256 distinct ids in ascending order",
            ))
        };
        match epochs.len() {
            0 => refuse(RefusalCode::Empty),
            1..=Self::COUNT_MAX if epochs.is_sorted_by(|a, b| a < b) => Ok(Self { epochs, how }),
            1..=Self::COUNT_MAX => refuse(RefusalCode::NotSorted),
            _ => refuse(RefusalCode::TooLarge),
        }
    }

    /// The superseded epochs, in ascending order.
    pub fn epochs(&self) -> &[RecordId] {
        &self.epochs
    }

    /// How the epochs are superseded.
    pub fn how(&self) -> &Supersession {
        &self.how
    }
}

impl ArchivedEpochSuccession {
    /// The superseded epochs in ascending order, borrowed from the archive.
    pub fn epochs(&self) -> &[rkyv::Archived<RecordId>] {
        &self.epochs
    }

    /// How the epochs are superseded, borrowed from the archive.
    pub fn how(&self) -> &rkyv::Archived<Supersession> {
        &self.how
    }
}
