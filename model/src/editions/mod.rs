//! Editions: how a source repeats a table at a new date, and signs only what changed.
//!
//! An importer compares the [`ContentDigest`] of each cell of its file with the [`CellStatement`]
//! that a node makes of the source's claims. For the equal cells it signs one [`Edition`]. A claim
//! that this confirms competes with the edition's date, and rests on its source.
//!
//! Invariant: an edition changes nothing about which of its author's claims replace each other.

mod digest;
mod statements;
#[cfg(test)]
mod tests;

pub use digest::{ClaimArchive, ContentDigest};
pub use statements::{CellStatement, cell_statements};

use crate::lens::{StoredClaim, clamped};
use crate::record::{ArchivedAssertion, ClaimCell, Edition, Validity};
use crate::timeline::PERIOD_META_KEY;
use crate::{RecordId, Stamp, Timestamp};
use std::cmp::Reverse;

/// How many of an author's editions count: the last ones as of the time of a query.
pub const EDITIONS_MAX: usize = 1_000;

/// An edition, and how it came here.
#[derive(Debug)]
pub struct KnownEdition {
    /// The id of its record.
    pub id: RecordId,
    /// When a node accepted it.
    pub received_at: Stamp,
    /// What it says.
    pub edition: Edition,
}

/// What an edition makes of a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Confirmation {
    /// The edition.
    pub edition: RecordId,
    /// When the claim counts as made.
    pub date: Timestamp,
    /// The source that it rests on, if that is not the one that it names.
    pub source: Option<RecordId>,
}

/// A claim of the author of some editions.
#[derive(Clone, Copy, Debug)]
pub struct ConfirmableClaim<'a> {
    /// Its id.
    pub id: RecordId,
    cell: ClaimCell<'a>,
    timestamp: Timestamp,
    received_at: Stamp,
    /// When the first claim with a later timestamp came to its cell, or its author retracted it.
    replaced_at: Option<Stamp>,
}

impl<'a> ConfirmableClaim<'a> {
    /// Of all claims that one author signed alone on a question, whatever became of them.
    /// `taken_back` tells when the author first retracted one.
    pub fn all<'c>(
        claims: impl Iterator<Item = (&'c StoredClaim<'c>, &'a ArchivedAssertion)>,
        taken_back: impl Fn(RecordId) -> Option<Stamp>,
    ) -> Vec<Self> {
        let mut all = Vec::from_iter(claims.map(|(claim, archive)| Self {
            id: claim.id,
            cell: cell_of(archive),
            timestamp: claim.timestamp,
            received_at: claim.received_at,
            replaced_at: None,
        }));
        all.sort_unstable_by_key(|it| (it.cell, Reverse(it.timestamp)));
        for cell in all.chunk_by_mut(|one, next| one.cell == next.cell) {
            let mut first_later = None;
            for statement in cell.chunk_by_mut(|one, next| one.timestamp == next.timestamp) {
                for claim in statement.iter_mut() {
                    claim.replaced_at = taken_back(claim.id).into_iter().chain(first_later).min();
                }
                let accepted = statement.iter().map(|it| it.received_at);
                first_later = accepted.chain(first_later).min();
            }
        }
        all
    }

    /// Those that stand by it, the latest first, of its author's editions in the order of their
    /// acceptance. They came while it was the author's last word on its cell.
    pub fn confirming<'e>(
        self,
        editions: &'e [KnownEdition],
    ) -> impl Iterator<Item = &'e KnownEdition> + use<'a, 'e> {
        let in_time = |it: &KnownEdition| self.replaced_at.is_none_or(|at| it.received_at < at);
        let (early_enough, _) = editions.split_at(editions.partition_point(in_time));
        (early_enough.iter().rev())
            .take_while(move |it| it.received_at > self.received_at)
            .filter(move |it| it.edition.date >= self.timestamp && it.edition.has_cell(self.cell))
    }
}

impl KnownEdition {
    /// What it makes of the claims that it confirms.
    pub fn confirmation(&self) -> Confirmation {
        Confirmation {
            edition: self.id,
            date: clamped(self.edition.date, self.received_at),
            source: self.edition.source_hash,
        }
    }
}

/// The cell of a claim.
pub fn cell_of(claim: &ArchivedAssertion) -> ClaimCell<'_> {
    let mut pairs = claim.meta.pairs();
    let name = pairs.find_map(|(key, name)| (key == PERIOD_META_KEY).then_some(name));
    let validity: Validity = (&claim.validity).into();
    let name = name.filter(|_| validity.is_bounded());
    ClaimCell {
        subject: claim.subject.as_str(),
        predicate: claim.predicate.as_str(),
        period: name.unwrap_or_default(),
    }
}
