//! Decides what an import must sign for a cell that its source has stated before.

use super::ContentDigest;
use crate::{RecordId, Timestamp};

/// A re-signed claim keeps its original date while its timestamp is less than this far past it.
pub const SAME_DATE_MS: u64 = 1000;

/// The result of comparing a claim with the node's. Ordered by the work that remains to be done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClaimFate {
    /// The node has the claim, with the same date and source.
    Existing,
    /// The node has the claim, and an edition record can update its date and source.
    Confirmable,
    /// The claim is new or changed, and must be sent.
    Changed,
}

/// The date that a file gives a claim, and the source that the claim rests on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClaimOrigin {
    /// The claim's date; `None` if the file is undated.
    pub date: Option<Timestamp>,
    /// The source record that the claim cites, if any.
    pub source: Option<RecordId>,
}

/// The parts of a [`super::CellStatement`] with which an import compares a cell of its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredCell {
    /// The digest of the stored claims; `None` if they must be signed again in any case.
    pub digest: Option<ContentDigest>,
    /// The claims' signed timestamp.
    pub timestamp_ms: u64,
    /// The effective date, which an edition may have changed.
    pub date_ms: u64,
    /// The effective source, which an edition may have changed.
    pub source: Option<RecordId>,
    /// True if a curator has retracted, quarantined or superseded one of the claims.
    pub is_overruled: bool,
    /// True if the effective date and source are those that the claims were signed with.
    pub is_as_signed: bool,
}

impl StoredCell {
    /// Classifies a file's claims in this cell, given their combined digest and common origin.
    pub fn fate_of(&self, digest: ContentDigest, origin: ClaimOrigin) -> ClaimFate {
        if self.digest != Some(digest) {
            return ClaimFate::Changed;
        }
        let date = origin.date.map(Timestamp::ms);
        let has_date = date.is_none_or(|ms| {
            (ms..ms + SAME_DATE_MS).contains(&self.date_ms) && self.timestamp_ms < ms + SAME_DATE_MS
        });
        // An edition cannot remove a source reference. A claim that a curator retracted is sent
        // again, since it counts again with a new date.
        let can_follow = (origin.source.is_some() || self.source.is_none()) && !self.is_overruled;
        if has_date && origin.source == self.source {
            ClaimFate::Existing
        } else if can_follow && date.is_some_and(|ms| self.timestamp_ms <= ms) {
            ClaimFate::Confirmable
        } else {
            ClaimFate::Changed
        }
    }

    /// Like [`Self::fate_of`], for an edition that keeps claims only as they were signed.
    pub fn fate_as_signed(&self, digest: ContentDigest, origin: ClaimOrigin) -> ClaimFate {
        match self.fate_of(digest, origin) {
            ClaimFate::Existing if self.is_as_signed => ClaimFate::Existing,
            ClaimFate::Existing | ClaimFate::Confirmable | ClaimFate::Changed => ClaimFate::Changed,
        }
    }
}
