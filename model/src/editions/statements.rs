//! What each author says last in each cell of a question.

use super::{ContentDigest, cell_of};
use crate::lens::{self, Cardinality, ExclusionReason, LensContext, LensTerms, Rule, StoredClaim};
use crate::record::{ArchivedAssertion, ClaimCell, Lifecycle};
use crate::{AgentId, RecordId, Stamp, Timestamp};
use std::cmp::Reverse;

/// An author's latest statement in a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CellStatement<'a> {
    /// Who signed it, alone.
    pub author: AgentId,
    /// The cell.
    pub cell: ClaimCell<'a>,
    /// How many of the author's claims there count, or would without its later ones.
    pub claims: usize,
    /// That of its claims, if they and no others count there, and have one date and one source.
    pub digest: Option<ContentDigest>,
    /// The timestamp that it signs.
    pub timestamp: Timestamp,
    /// The source that it names.
    pub signed_source: Option<RecordId>,
    /// Its date, which an edition may have changed.
    pub date: Timestamp,
    /// The source that it rests on, likewise.
    pub source: Option<RecordId>,
}

struct CellClaim<'a, 'c> {
    author: AgentId,
    cell: ClaimCell<'a>,
    claim: &'c StoredClaim<'c>,
    archive: &'a ArchivedAssertion,
    /// What takes it out, whatever else its author says.
    exclusion: Option<ExclusionReason>,
}

/// The statements on a question, from its claims and the archive of each. A cell whose claims are
/// all retracted has none.
pub fn cell_statements<'a>(
    claims: &[StoredClaim<'_>],
    archives: impl Iterator<Item = &'a ArchivedAssertion>,
    context: &LensContext,
    as_of: Stamp,
) -> Vec<CellStatement<'a>> {
    let mut exclusions = vec![None; claims.len()];
    let sifted = lens::resolve(Rule::None.into(), claims, &LensTerms::at(as_of), context);
    for excluded in sifted.excluded {
        if let Some(exclusion) = exclusions.get_mut(excluded.claim) {
            *exclusion = Some(excluded.reason).filter(|it| !it.depends_on_period());
        }
    }
    let alone = (claims.iter().zip(archives).zip(exclusions)).filter_map(|(stored, exclusion)| {
        let (claim, archive) = stored;
        let [author] = claim.authors else { return None };
        Some(CellClaim {
            author: author.into(),
            cell: cell_of(archive),
            claim,
            archive,
            exclusion,
        })
    });
    let mut alone = Vec::from_iter(alone);
    alone.sort_unstable_by_key(|it| (it.author, it.cell, Reverse(it.claim.timestamp)));
    let cells = alone.chunk_by(|one, next| (one.author, one.cell) == (next.author, next.cell));
    cells.filter_map(|cell| statement(cell, context)).collect()
}

/// Of the claims of one author in a cell, the latest first.
fn statement<'a>(cell: &[CellClaim<'a, '_>], context: &LensContext) -> Option<CellStatement<'a>> {
    let timestamp = cell.first()?.claim.timestamp;
    let upheld = || cell.iter().filter(|it| it.exclusion.is_none());
    let latest = || upheld().filter(|it| it.claim.timestamp == timestamp);
    let is_retracted =
        |it: &CellClaim<'_, '_>| matches!(it.exclusion, Some(ExclusionReason::Retracted(_)));
    let first = (upheld().next()).or_else(|| cell.iter().find(|it| !is_retracted(it)))?;
    let origin = |it: &CellClaim<'_, '_>| {
        let confirmation = context.confirmations.get(&it.claim.id);
        let date = confirmation.map_or(it.claim.timestamp, |it| it.date);
        let signed_source = it.archive.source_hash.as_ref().map(RecordId::from);
        (date, it.claim.source, signed_source)
    };
    let replaces = |it: &CellClaim<'_, '_>| {
        context.cardinality == Cardinality::One
            && it.claim.validity == first.claim.validity
            && !matches!(
                it.claim.lifecycle,
                Lifecycle::Deprecated | Lifecycle::Rejected
            )
    };
    let is_all_that_counts = latest().count() == upheld().count() || upheld().all(replaces);
    let is_whole = latest().next().is_some()
        && is_all_that_counts
        && latest().all(|it| origin(it) == origin(first));
    let digests = || Vec::from_iter(latest().map(|it| ContentDigest::of(it.archive)));
    let (date, source, signed_source) = origin(first);
    Some(CellStatement {
        author: first.author,
        cell: first.cell,
        claims: upheld().count(),
        digest: is_whole.then(|| ContentDigest::of_set(&mut digests())),
        timestamp: first.claim.timestamp,
        signed_source,
        date,
        source,
    })
}
