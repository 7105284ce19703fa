//! Finds each author's latest statement in each cell of a question.
//!
//! Invariant: a cell has a digest only if signing its latest statement again, with a later date,
//! would replace no claim and revive none of the author's own.

use super::{ClaimExclusions, ContentDigest, cell_of};
use crate::lens::{Cardinality, ExclusionReason, LensContext, StoredClaim};
use crate::record::{ArchivedAssertion, ClaimCell};
use crate::{AgentId, RecordId, Stamp, Timestamp};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// An author's latest statement in a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CellStatement<'a> {
    /// The statement's sole author.
    pub author: AgentId,
    /// The subject, predicate and period name that the statement is about.
    pub cell: ClaimCell<'a>,
    /// Number of the author's claims in this cell that count, or are only replaced by later ones.
    pub claims: usize,
    /// How many claims of the statement a curator has retracted, quarantined or superseded.
    pub overruled: usize,
    /// The digest of the statement's claims. `None` unless they are the author's only values for
    /// their period and share one date and source.
    pub digest: Option<ContentDigest>,
    /// The statement's signed timestamp.
    pub timestamp: Timestamp,
    /// The source that the statement's claims cite.
    pub signed_source: Option<RecordId>,
    /// The effective date, which an edition may have changed.
    pub date: Timestamp,
    /// The effective source, which an edition may have changed.
    pub source: Option<RecordId>,
}

struct CellClaim<'a, 'c> {
    author: AgentId,
    cell: ClaimCell<'a>,
    claim: &'c StoredClaim<'c>,
    archive: &'a ArchivedAssertion,
    /// Why the claim is excluded regardless of its author's other claims, if it is.
    exclusion: Option<ExclusionReason>,
    /// True if the author ever retracted the claim, after which no edition can confirm it.
    was_taken_back: bool,
}

impl<'a> CellStatement<'a> {
    /// One claim as a statement of its first author, without a digest.
    pub fn of_claim(
        claim: &StoredClaim<'_>,
        archive: &'a ArchivedAssertion,
        context: &LensContext,
    ) -> Option<Self> {
        let confirmation = context.confirmations.get(&claim.id);
        Some(Self {
            author: claim.authors.first()?.into(),
            cell: cell_of(archive),
            claims: 1,
            overruled: 0,
            digest: None,
            timestamp: claim.timestamp,
            signed_source: archive.source_hash.as_ref().map(RecordId::from),
            date: confirmation.map_or(claim.timestamp, |it| it.date),
            source: claim.source,
        })
    }
}

/// Returns each author's latest statement in each cell of a question. `archives` must parallel
/// `claims`. A cell is omitted if the author has retracted all of its claims there.
pub fn cell_statements<'a>(
    claims: &[StoredClaim<'_>],
    archives: impl Iterator<Item = &'a ArchivedAssertion>,
    context: &LensContext,
    as_of: Stamp,
) -> Vec<CellStatement<'a>> {
    let exclusions = ClaimExclusions::of(claims, context, as_of);
    let mut co_authors = BTreeSet::new();
    let mut alone = Vec::with_capacity(claims.len());
    let is_present = |claim: &StoredClaim<'_>| !context.editions.excluded.contains_key(&claim.id);
    for (claim, archive) in claims.iter().zip(archives).filter(|(it, _)| is_present(it)) {
        let [author] = claim.authors else {
            co_authors.extend(claim.authors.iter().map(AgentId::from));
            continue;
        };
        alone.push(CellClaim {
            author: author.into(),
            cell: cell_of(archive),
            claim,
            archive,
            exclusion: exclusions.reason(claim.id),
            was_taken_back: exclusions.was_taken_back(claim.id, author.into()),
        });
    }
    alone.sort_unstable_by_key(|it| (it.author, it.cell, Reverse(it.claim.timestamp)));
    let mut statements = Vec::new();
    for own in alone.chunk_by(|one, next| one.author == next.author) {
        let overlapping = overlapping_cells(own);
        let cells = own.chunk_by(|one, next| one.cell == next.cell);
        statements.extend(cells.filter_map(|cell| {
            let mut found = statement(cell, context)?;
            let is_apart =
                !overlapping.contains(&found.cell) && !co_authors.contains(&found.author);
            found.digest = found.digest.filter(|_| is_apart);
            Some(found)
        }));
    }
    statements
}

/// Finds one author's cells whose periods overlap, directly or through a third cell.
fn overlapping_cells<'a>(own: &[CellClaim<'a, '_>]) -> BTreeSet<ClaimCell<'a>> {
    if own.first().map(|it| it.cell) == own.last().map(|it| it.cell) {
        return BTreeSet::new();
    }
    let present = own.iter().filter(|it| !it.is_gone());
    super::overlapping_cells(present.map(|it| (it.claim.validity, it.cell)))
}

/// Builds the latest statement from one author's claims in a cell, which are sorted newest first.
fn statement<'a>(cell: &[CellClaim<'a, '_>], context: &LensContext) -> Option<CellStatement<'a>> {
    let kept = || cell.iter().filter(|it| !it.is_gone());
    let first = kept().next()?;
    let timestamp = first.claim.timestamp;
    let latest = || kept().filter(|it| it.claim.timestamp == timestamp);
    let origin = |it: &CellClaim<'_, '_>| {
        let confirmation = context.confirmations.get(&it.claim.id);
        let date = confirmation.map_or(it.claim.timestamp, |it| it.date);
        let signed_source = it.archive.source_hash.as_ref().map(RecordId::from);
        (date, it.claim.source, signed_source)
    };
    let mut digests = Vec::from_iter(latest().map(|it| ContentDigest::of(it.archive)));
    let digest = ContentDigest::of_set(&mut digests);
    let replaces_all = context.cardinality == Cardinality::One
        && latest().all(|it| it.claim.is_active() && it.claim.validity == first.claim.validity);
    let is_replaced = |it: &CellClaim<'_, '_>| {
        replaces_all && it.claim.validity == first.claim.validity
            || digests
                .binary_search(&ContentDigest::of(it.archive))
                .is_ok()
    };
    let is_barred = |it: &CellClaim<'_, '_>| {
        matches!(
            it.exclusion,
            Some(ExclusionReason::Blocked | ExclusionReason::NotAdmitted)
        )
    };
    let is_whole = cell.first()?.claim.timestamp == timestamp
        && latest().all(|it| origin(it) == origin(first) && !it.was_taken_back && !is_barred(it))
        && kept().all(|it| it.claim.timestamp == timestamp || is_replaced(it));
    let (date, source, signed_source) = origin(first);
    Some(CellStatement {
        author: first.author,
        cell: first.cell,
        claims: kept().filter(|it| it.exclusion.is_none()).count(),
        overruled: latest().filter(|it| it.is_overruled()).count(),
        digest: is_whole.then_some(digest),
        timestamp,
        signed_source,
        date,
        source,
    })
}

impl CellClaim<'_, '_> {
    fn is_retracted(&self) -> bool {
        matches!(
            self.exclusion,
            Some(ExclusionReason::Retracted(_) | ExclusionReason::Quarantined(_))
        )
    }

    fn is_overruled(&self) -> bool {
        self.is_retracted() || matches!(self.exclusion, Some(ExclusionReason::Superseded(_)))
    }

    fn is_gone(&self) -> bool {
        self.was_taken_back && self.is_retracted()
    }
}
