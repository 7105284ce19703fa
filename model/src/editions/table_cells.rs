//! Describes a source's cells for the import of a table's next edition.
//!
//! Invariant: a cell has a digest only if the next edition would keep exactly the claims that the
//! source has there now.

use super::effects::DecidedCell;
use super::erased::UNKNOWN_PERIOD;
use super::holders::CellClaims;
use super::lineage::CompleteEdition;
use super::{CellStatement, ContentDigest, EditionId, SourceClaim, SourceEditions, ValueKey};
use crate::lens::{self, ExclusionReason, LensContext, LensTerms, Rule, StoredClaim};
use crate::record::{ClaimCell, EditionDating};
use crate::{AgentId, RecordId, Stamp, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// A source's statement in a cell, with all that the next edition of a table must know about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableCell<'a> {
    /// The statement. Its timestamp is the latest of its claims, and its date the earliest.
    pub statement: CellStatement<'a>,
    /// Whether an edition that has the cell in its scope would keep claims there without listing
    /// the cell. If its file lacks the cell, the edition must say so.
    pub is_in_table: bool,
    /// Whether another table of the source was the last to state the cell.
    pub is_of_other_table: bool,
    /// When the latest of the claims that name no edition was made.
    pub loose_until: Option<Timestamp>,
    /// The values of the statement's claims that count, without those that have a fixed gap.
    pub values: Vec<ValueKey>,
    /// The statement's claims, if the next edition can keep them and they have several dates.
    pub series: Vec<DatedDigest>,
    /// The source's claims that a curator has retracted, quarantined or superseded.
    pub overruled: Vec<DatedDigest>,
    /// The name of the period, if the cell is known only by an erased claim. The statement's cell
    /// then has none.
    pub erased_period: Option<String>,
}

/// The content and the date of one claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DatedDigest {
    /// The digest of the claim's content.
    pub digest: ContentDigest,
    /// The claim's date, in milliseconds.
    pub date_ms: u64,
}

/// The claims on a question that other records exclude, whatever the period.
#[derive(Debug)]
pub struct ClaimExclusions<'c> {
    context: &'c LensContext,
    reasons: BTreeMap<RecordId, ExclusionReason>,
    /// Each retracted claim, with an identity that signed the retraction.
    retracted: BTreeSet<(RecordId, AgentId)>,
}

impl<'c> ClaimExclusions<'c> {
    /// Finds the exclusions among all claims on a question.
    pub fn of(claims: &[StoredClaim<'_>], context: &'c LensContext, as_of: Stamp) -> Self {
        let sift = || lens::resolve(Rule::None.into(), claims, &LensTerms::at(as_of), context);
        let sifted = (!lens::are_unjudged(claims, context)).then(sift);
        let excluded = sifted.into_iter().flat_map(|it| it.excluded);
        let excluded = excluded.filter(|it| !it.reason.depends_on_period());
        let retractions = context.retractions.iter();
        let identity = |key| context.standing.identities.identity(key);
        Self {
            context,
            reasons: (excluded.filter_map(|it| Some((claims.get(it.claim)?.id, it.reason))))
                .collect(),
            retracted: retractions
                .flat_map(|it| {
                    it.signers
                        .iter()
                        .map(|signer| (it.target, identity(*signer)))
                })
                .collect(),
        }
    }

    pub(super) fn reason(&self, claim: RecordId) -> Option<ExclusionReason> {
        self.reasons.get(&claim).copied()
    }

    /// Whether the claim has a gap that no edition can close, so that only a new claim can state
    /// its value there again.
    fn has_gap(&self, claim: RecordId) -> bool {
        let gaps = self.context.editions.gaps.get(&claim);
        gaps.is_some_and(|gaps| gaps.iter().any(|it| it.is_fixed))
    }

    /// Whether `author` has ever retracted the claim.
    pub(super) fn was_taken_back(&self, claim: RecordId, author: AgentId) -> bool {
        self.retracted.contains(&(claim, author))
    }

    /// Whether somebody other than `author` has retracted, quarantined or superseded the claim.
    fn is_overruled(&self, claim: RecordId, author: AgentId) -> bool {
        match self.reason(claim) {
            Some(ExclusionReason::Retracted(by)) => {
                let undo = self.context.editions.excluded.get(&claim);
                undo != Some(&ExclusionReason::Retracted(by)) && !self.was_taken_back(claim, author)
            }
            reason => matches!(
                reason,
                Some(ExclusionReason::Quarantined(_) | ExclusionReason::Superseded(_))
            ),
        }
    }

    fn date(&self, own: &SourceClaim<'_>) -> Timestamp {
        let confirmation = self.context.confirmations.get(&own.claim.id);
        confirmation.map_or(own.signed, |it| it.date)
    }
}

impl SourceEditions<'_> {
    /// The latest edition in force of the table `name`, which the next edition follows.
    pub fn head(&mut self, name: &str) -> Option<EditionId> {
        let editions = self.lineage.complete().iter().rev();
        let mut of_table = editions.filter(|it| it.edition.table.as_str() == name);
        Some(of_table.find(|it| self.is_in_force(it))?.id)
    }

    /// Describes the cells of `own`, the source's claims on a question, for an edition that follows
    /// `head`. That includes the cells in which no claim counts: an undo may bring those claims
    /// back, so the edition must say whether it replaces them.
    pub fn table_cells<'a>(
        &mut self,
        own: &mut [SourceClaim<'a>],
        head: Option<EditionId>,
        exclusions: &ClaimExclusions<'_>,
    ) -> Vec<TableCell<'a>> {
        self.cardinality = exclusions.context.cardinality;
        let cells = self.decide(own).into_iter();
        let cells = cells.filter_map(|cell| self.table_cell(cell, head, exclusions));
        let mut described = Vec::from_iter(cells);
        let erased = self.erased_cells(own, head, &described);
        described.extend(erased);
        described
    }

    /// Describes the cells with erased claims that are not `described` yet. The next edition must
    /// say whether its file has them, or it would keep those claims in force.
    fn erased_cells<'a>(
        &mut self,
        own: &[SourceClaim<'a>],
        head: Option<EditionId>,
        described: &[TableCell<'a>],
    ) -> Vec<TableCell<'a>> {
        let Some(mut all) = self.with_erased(own) else {
            return Vec::new();
        };
        let known = BTreeSet::from_iter(described.iter().map(|it| it.statement.cell));
        let head = head.and_then(|it| self.lineage.find(it));
        let cells = self.decide(&mut all).into_iter().filter_map(|cell| {
            let erased = cell.claims.iter().rfind(|it| it.erased.is_some())?;
            let name = |it: &SourceClaim<'_>| {
                (it.cell.subject, it.cell.predicate) == (erased.cell.subject, erased.cell.predicate)
            };
            let model = own.iter().find(|it| name(it))?;
            let inherited =
                CellClaims::new(cell.claims, &cell.missing, self.lineage).inheritance(head, None);
            let is_new = !known.contains(&erased.cell) && erased.cell.period != UNKNOWN_PERIOD;
            let statement = CellStatement {
                author: AgentId::from(model.claim.authors.first().filter(|_| is_new)?),
                cell: ClaimCell {
                    period: "",
                    ..model.cell
                },
                claims: 0,
                overruled: 0,
                digest: None,
                timestamp: erased.signed,
                signed_source: None,
                date: erased.signed,
                source: None,
            };
            Some(TableCell {
                statement,
                is_in_table: inherited.has_cell() && inherited.lacking_since.is_none(),
                is_of_other_table: false,
                loose_until: None,
                values: Vec::new(),
                series: Vec::new(),
                overruled: Vec::new(),
                erased_period: Some(erased.cell.period.to_owned()),
            })
        });
        cells.collect()
    }

    fn table_cell<'a>(
        &self,
        mut cell: DecidedCell<'_, '_, 'a>,
        head: Option<EditionId>,
        exclusions: &ClaimExclusions<'_>,
    ) -> Option<TableCell<'a>> {
        let first = cell.claims.first()?;
        let author = AgentId::from(first.claim.authors.first()?);
        let missing = std::mem::take(&mut cell.missing);
        let claims = CellClaims::new(cell.claims, &missing, self.lineage);
        let loose = cell.claims.iter().filter(|it| !it.is_marked());
        let loose_until = loose.map(SourceClaim::made_at).max();
        let inherited = claims.inheritance(head.and_then(|it| self.lineage.find(it)), loose_until);
        let counts = |it: &&SourceClaim<'_>| exclusions.reason(it.claim.id).is_none();
        let is_overruled = |it: &&SourceClaim<'_>| exclusions.is_overruled(it.claim.id, author);
        if cell.state.holder.is_none() && !cell.state.is_pruned {
            cell.state.held = claims.latest_loose(loose_until);
            cell.state.adopts_until = loose_until;
        }
        let later = Vec::from_iter(cell.later_loose().filter(counts));
        let held = cell.held();
        let latest = held.clone().max_by_key(|it| it.signed).unwrap_or(first);
        let signed_source =
            |it: &SourceClaim<'_>| it.archive.source_hash.as_ref().map(RecordId::from);
        let is_like_latest = |it: &SourceClaim<'_>| {
            it.claim.source == latest.claim.source && signed_source(it) == signed_source(latest)
        };
        let can_be_kept = !inherited.claims.is_empty()
            && inherited.claims == cell.state.held
            && !inherited.was_pruned
            && later.is_empty()
            && !held.clone().any(|it| exclusions.has_gap(it.claim.id))
            && (held.clone()).all(|it| (counts(&it) || is_overruled(&it)) && is_like_latest(it));
        let dated = |it: &SourceClaim<'_>, date: Timestamp| DatedDigest {
            digest: ContentDigest::of(it.archive),
            date_ms: date.ms(),
        };
        let kept = held.clone().filter(|_| can_be_kept);
        let mut series = Vec::from_iter(kept.map(|it| dated(it, it.signed)));
        let mut digests = Vec::from_iter(series.iter().map(|it| it.digest));
        if series.iter().all(|it| it.date_ms == latest.signed.ms()) {
            series.clear();
        }
        let stated = held.clone().filter(counts).chain(later);
        let stated = stated.filter(|it| !exclusions.has_gap(it.claim.id));
        let overruled = cell.claims.iter().filter(is_overruled);
        let holder = cell.state.holder.and_then(|it| it.complete);
        let table = head
            .and_then(|it| self.lineage.find(it))
            .map(|it| &it.edition.table);
        let is_of_other_table = |it: &CompleteEdition| Some(&it.edition.table) != table;
        let is_in_table = inherited.has_cell() && inherited.lacking_since.is_none();
        // A date that an undated edition has lent is no reason to sign the claims again.
        let is_undated = holder.is_some_and(|it| {
            it.restates
                && it.edition.dating == EditionDating::Undated
                && !cell.state.is_held_by_addition()
        });
        let dates = held.clone().map(|it| exclusions.date(it));
        let date = dates.min().filter(|_| !is_undated);
        Some(TableCell {
            statement: CellStatement {
                author,
                cell: first.cell,
                claims: cell.claims.iter().filter(counts).count(),
                overruled: held.clone().filter(is_overruled).count(),
                digest: can_be_kept.then(|| ContentDigest::of_set(&mut digests)),
                timestamp: latest.signed,
                signed_source: signed_source(latest),
                date: date.unwrap_or(latest.signed),
                source: latest.claim.source,
            },
            is_in_table,
            is_of_other_table: holder.is_some_and(is_of_other_table),
            loose_until,
            values: stated.map(|it| ValueKey::of(it.claim.value)).collect(),
            series,
            overruled: overruled.map(|it| dated(it, exclusions.date(it))).collect(),
            erased_period: None,
        })
    }
}
