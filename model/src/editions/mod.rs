//! Editions let a source republish a table, signing only the cells that changed.
//!
//! Each claim of an import carries the [`EditionMark`] of its edition, and a
//! [`TableEdition`](crate::record::TableEdition) says which other cells the file has. `lineage`
//! indexes those records, `holders` finds the edition that decides a cell, `ranks` orders the
//! cells, and `effects` prepares the claims for a lens. An importer compares the [`ContentDigest`]
//! of each cell of its file with a [`TableCell`].
//!
//! Before format version 4, claims carry no mark, and an [`Edition`] confirms the claims that were
//! their author's latest when it was accepted. This file implements that rule for stored records.
//! Such an edition changes nothing about which of its author's claims replace each other.

mod digest;
mod effects;
mod erased;
mod fate;
mod holders;
mod id;
mod lineage;
mod parts;
#[cfg(test)]
mod period_tests;
mod ranks;
mod recent;
#[cfg(test)]
mod replay_tests;
mod statements;
mod table_cells;
#[cfg(test)]
mod tests;

pub use digest::{ClaimArchive, ContentDigest, ValueKey, erased_claim_note};
pub use effects::{EditedQuestion, EditionEffects};
pub use fate::{ClaimFate, ClaimOrigin, SAME_DATE_MS, StoredCell};
pub use holders::{SourceClaim, SourceEditions};
pub use id::{ClaimRole, EDITION_META_KEY, EditionId, EditionMark};
pub use lineage::{EditionLineage, KnownPart};
pub use statements::{CellStatement, cell_statements};
pub use table_cells::{ClaimExclusions, DatedDigest, TableCell};

use crate::lens::{StoredClaim, clamped};
use crate::record::{ArchivedAssertion, ClaimCell, Edition, Validity};
use crate::timeline::PERIOD_META_KEY;
use crate::{RecordId, Stamp, Timestamp, ValidTime};
use std::borrow::Borrow;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// A stored edition, with its id and stamp.
#[derive(Clone, Debug)]
pub struct KnownEdition {
    /// The id of the edition's record.
    pub id: RecordId,
    /// When a node accepted the edition.
    pub received_at: Stamp,
    /// The signed content of the edition, which says which earlier claims it confirms.
    pub edition: Edition,
}

/// The date and source that an edition gives to a claim that it confirms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Confirmation {
    /// The id of the confirming edition.
    pub edition: RecordId,
    /// The date that lenses use instead of the claim's timestamp.
    pub date: Timestamp,
    /// The source that lenses use instead of the claim's own; `None` keeps the claim's.
    pub source: Option<RecordId>,
}

/// A claim that its author's editions may confirm.
#[derive(Clone, Copy, Debug)]
pub struct ConfirmableClaim<'a> {
    /// The id of the claim that an edition may confirm.
    pub id: RecordId,
    cell: ClaimCell<'a>,
    timestamp: Timestamp,
    received_at: Stamp,
    /// When the claim was first replaced in its cell or retracted by its author; `None` if never.
    replaced_at: Option<Stamp>,
}

impl<'a> ConfirmableClaim<'a> {
    /// Builds an entry for each claim that one author signed alone on a question, including
    /// excluded ones. `taken_back` returns when the author first retracted a claim.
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

    /// Yields the editions that confirm this claim, latest first. They were accepted while it was
    /// the author's latest in its cell. `editions` must be the author's, in order of acceptance.
    pub fn confirming<'e, Known: Borrow<KnownEdition>>(
        self,
        editions: &'e [Known],
    ) -> impl Iterator<Item = &'e KnownEdition> + use<'a, 'e, Known> {
        let is_timely = |it: &KnownEdition| self.replaced_at.is_none_or(|at| it.received_at < at);
        let timely = editions.partition_point(|it| is_timely(it.borrow()));
        let (early_enough, _) = editions.split_at(timely);
        (early_enough
            .iter()
            .rev()
            .map(Borrow::<KnownEdition>::borrow))
        .take_while(move |it| it.received_at > self.received_at)
        .filter(move |it| it.edition.date >= self.timestamp && it.edition.has_cell(self.cell))
    }
}

impl KnownEdition {
    /// The date and source that this edition gives to the claims that it confirms.
    pub fn confirmation(&self) -> Confirmation {
        Confirmation {
            edition: self.id,
            date: clamped(self.edition.date, self.received_at),
            source: self.edition.source_hash,
        }
    }
}

/// The table cell of a claim: its subject, predicate and period name.
pub fn cell_of(claim: &ArchivedAssertion) -> ClaimCell<'_> {
    let mut pairs = claim.meta.pairs();
    let name = pairs.find_map(|(key, name)| (key == PERIOD_META_KEY).then_some(name));
    let validity: Validity = (&claim.validity).into();
    let name = name.filter(|_| validity.is_bounded());
    ClaimCell {
        subject: claim.subject.as_str(),
        predicate: claim.predicate.as_str(),
        period: name.unwrap_or(crate::lens::NO_TEXT),
    }
}

/// Finds the cells that have a period which overlaps one of another cell, directly or through a
/// third.
pub fn overlapping_cells<Cell: Copy + Ord>(
    periods: impl Iterator<Item = (Validity, Cell)>,
) -> BTreeSet<Cell> {
    let spans = periods.map(|(period, cell)| {
        let from = period.from().map_or(i64::MIN, ValidTime::ms);
        (from, period.to().map_or(i64::MAX, ValidTime::ms), cell)
    });
    let mut spans = Vec::from_iter(spans);
    spans.sort_unstable();
    let mut overlapping = BTreeSet::new();
    let mut last = None::<(i64, Cell)>;
    for (from, to, cell) in spans {
        let open = last.filter(|(end, _)| *end > from);
        if let Some((_, other)) = open.filter(|(_, other)| *other != cell) {
            overlapping.extend([other, cell]);
        }
        last = open.filter(|(end, _)| *end > to).or(Some((to, cell)));
    }
    overlapping
}
