//! Retractions.

use super::field::{Authors, Brief, Subject};
use crate::id::RecordId;
use crate::refusal::InputRefusal;
use crate::time::Timestamp;
use rkyv::{Archive, Deserialize, Serialize};

/// A statement that a claim, or a source, no longer stands. Well-formed, not signed.
///
/// It lives where its target does: with the subject of a claim, or in the global home. It counts
/// only if an author of the target or a curator signed it; that is for readers to decide, who know
/// both.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[rkyv(derive(Debug))]
pub struct Retraction {
    /// Who retracts.
    pub authors: Authors,
    /// When they do.
    pub timestamp: Timestamp,
    /// The claim or the source.
    pub target: RecordId,
    /// The subject of the target, unless the target is global.
    pub subject: Option<Subject>,
    /// Why. It begins with `quarantine: ` if a curator only sets the claim aside, to look at it.
    pub reason: Brief,
}

/// What the reason of a retraction begins with that only sets a claim aside. It is a word in a text
/// and no field, so earlier releases read such a retraction, and leave the claim out as well.
const QUARANTINE: &str = "quarantine: ";

impl Retraction {
    /// The reason of a retraction that only sets a claim aside.
    ///
    /// # Errors
    ///
    /// [`crate::RefusalCode::TooLarge`] as for every reason.
    pub fn quarantine(why: &str) -> Result<Brief, InputRefusal> {
        Brief::new(format!("{QUARANTINE}{why}"))
    }

    /// Why a claim was set aside, if this is the reason of a retraction that does no more.
    pub fn quarantined(reason: &str) -> Option<&str> {
        reason.strip_prefix(QUARANTINE)
    }
}
