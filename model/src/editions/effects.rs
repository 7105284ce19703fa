//! Applies a source's editions to its claims on a question, before a lens sees them.
//!
//! A claim that the latest edition does not hold is dropped, unless the lens would find it outdated
//! anyway. Such a claim is left to the lens, so that it counts again if its successor is retracted.
//! A statement that shares a value with its successor is dropped, or that value would survive its
//! retraction.

use super::erased::leave_gaps;
use super::holders::{CellClaims, CellState};
use super::ranks::{StatementRank, move_ends, rank};
use super::{ClaimRole, Confirmation, EditionId, EditionMark, SourceClaim, SourceEditions};
use crate::erasure::{ClaimGap, SourceNotes};
use crate::lens::{Cardinality, ExclusionReason, NO_TEXT, StoredClaim, clamped};
use crate::record::{EditionDating, Validity};
use crate::{RecordId, Stamp, Timestamp, ValidTime};
use std::collections::{BTreeMap, BTreeSet};

/// The effects of editions on the claims of one question. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EditionEffects {
    /// The claims that a later edition has dropped, or whose import was undone.
    pub excluded: BTreeMap<RecordId, ExclusionReason>,
    /// The periods in which erased claims had replaced each claim, sorted.
    pub gaps: BTreeMap<RecordId, Vec<ClaimGap>>,
    /// For each decision that signs no basis, the claims that were excluded when it was accepted.
    pub excluded_at_decision: BTreeMap<RecordId, BTreeMap<RecordId, ExclusionReason>>,
    /// The stamp from which the claims and editions have had these effects, if no import was
    /// undone since.
    pub since: Stamp,
}

impl EditionEffects {
    /// The note of a gap that `claim` has at a moment or, without a moment, for all of its period.
    pub(crate) fn gap_at(
        &self,
        claim: &StoredClaim<'_>,
        moment: Option<ValidTime>,
    ) -> Option<RecordId> {
        let applies = |gap: &&ClaimGap| match moment {
            Some(moment) => gap.period.contains(moment),
            None => gap.period.covers(claim.validity),
        };
        Some(self.gaps.get(&claim.id)?.iter().find(applies)?.note)
    }

    /// Whether `claim` has a gap that overlaps `period`.
    pub(crate) fn has_gap(&self, claim: &StoredClaim<'_>, period: Validity) -> bool {
        let mut gaps = self.gaps.get(&claim.id).into_iter().flatten();
        gaps.any(|it| it.period.overlap(period).is_some())
    }

    /// Yields the period of `claim` and those of its gaps. Only at their bounds can the passing of
    /// time change whether it counts.
    pub fn periods_of(&self, claim: &StoredClaim<'_>) -> impl Iterator<Item = Validity> {
        let gaps = self.gaps.get(&claim.id).into_iter().flatten();
        std::iter::once(claim.validity).chain(gaps.map(|it| it.period))
    }
}

/// The claims on a question, and all that editions change about them.
#[derive(Debug)]
pub struct EditedQuestion<'q, 'a> {
    /// All claims on the question. Claims that one edition states together get one timestamp.
    pub claims: &'q mut [StoredClaim<'a>],
    /// The cardinality of the question's predicate.
    pub cardinality: Cardinality,
    /// The claims that are excluded.
    pub effects: EditionEffects,
    /// The dates and sources that the kept claims get.
    pub confirmations: BTreeMap<RecordId, Confirmation>,
}

/// One source's claims in a cell, and the state of that cell.
pub(super) struct DecidedCell<'c, 's, 'a> {
    pub claims: &'c [SourceClaim<'a>],
    /// The editions that replaced the cell's claims, and whose own are missing, ascending.
    pub missing: Vec<EditionId>,
    pub state: CellState<'s>,
    /// The latest edition of format version 4 that has added a held claim. Such an addition undid
    /// what a series or a period had ended, and stored answers must stay as they were.
    pub old_addition: Option<EditionId>,
}

impl<'s> SourceEditions<'s> {
    /// Applies the editions to `own`, the source's claims on the question, which it may sort. The
    /// result does not depend on the order in which the records arrived.
    pub fn apply(&mut self, own: &mut [SourceClaim<'_>], question: &mut EditedQuestion<'_, '_>) {
        match self.with_erased(own) {
            Some(mut all) => self.apply_to(&mut all, question),
            None => self.apply_to(own, question),
        }
    }

    fn apply_to(&mut self, own: &mut [SourceClaim<'_>], question: &mut EditedQuestion<'_, '_>) {
        self.cardinality = question.cardinality;
        let cells = self.decide(own);
        let ranks = rank(&cells);
        for (cell, rank) in cells.iter().zip(&ranks) {
            let is_joined = self.hold(cell, rank, question);
            self.drop_others(cell, rank, question);
            let completed = cell.state.rests_on.iter().map(|it| it.completed_at);
            // Before the holder's claims, other editions decided on the cell's other claims.
            let has_past = is_joined || cell.others().next().is_some();
            let stated = cell.stated_at().filter(|_| has_past);
            let since = &mut question.effects.since;
            *since = completed.chain(stated).fold(*since, Stamp::max);
        }
        move_ends(&cells, &ranks, question.claims);
        leave_gaps(&cells, &ranks, question);
    }

    /// Whether [`Self::apply`] leaves a claim with this mark as it was signed, in whichever cell,
    /// if it is the source's only claim on its question. If so, returns [`EditionEffects::since`].
    ///
    /// That holds for the claims of the source's latest edition: only a later one can keep, prune
    /// or replace a cell.
    pub fn leaves_alone(&mut self, mark: EditionMark) -> Option<Stamp> {
        let lineage = self.lineage;
        let is_latest = (lineage.complete().last()).is_none_or(|it| it.id <= mark.edition);
        let stands = is_latest
            && mark.role == ClaimRole::Replaces
            && lineage.notes == SourceNotes::default()
            && self.undo_of(mark.edition).is_none();
        let mut state = CellState::default();
        state.rest_on(lineage.find(mark.edition));
        let completed = state.rests_on.first().map(|it| it.completed_at);
        stands.then(|| completed.unwrap_or_default())
    }

    /// Sorts the source's claims on a question by cell, and finds the state of each cell.
    pub(super) fn decide<'c, 'a>(
        &mut self,
        own: &'c mut [SourceClaim<'a>],
    ) -> Vec<DecidedCell<'c, 's, 'a>> {
        own.sort_unstable_by_key(|it| (it.cell, it.mark, it.claim.id));
        let own: &'c [SourceClaim<'a>] = own;
        let cells = own.chunk_by(|one, next| one.cell == next.cell);
        let mut cells = Vec::from_iter(cells.map(|claims| {
            let missing = self.missing_in(claims);
            let state = self.state_of(CellClaims::new(claims, &missing, self.lineage));
            let held = state.held.iter().filter_map(|at| claims.get(*at));
            let adding = held.filter(|it| it.is_added());
            let adding = adding.filter_map(|it| self.lineage.find(it.edition()?));
            DecidedCell {
                claims,
                old_addition: adding.filter(|it| !it.restates).map(|it| it.id).max(),
                state,
                missing,
            }
        }));
        let name = |it: &DecidedCell<'_, '_, 'a>| {
            (it.claims.first()).map(|it| (it.cell.subject, it.cell.predicate))
        };
        for named in cells.chunk_by_mut(|one, next| name(one) == name(next)) {
            end_claims_without_period(named);
            keep_ends(named);
        }
        cells
    }

    /// Dates the claims that a cell's holder has, and gives them their `rank`. Returns whether that
    /// changed a timestamp.
    fn hold(
        &self,
        cell: &DecidedCell<'_, '_, '_>,
        rank: &StatementRank,
        question: &mut EditedQuestion<'_, '_>,
    ) -> bool {
        let Some(holder) = cell.state.holder else {
            return false;
        };
        let date = holder.complete.and_then(|it| match it.edition.dating {
            EditionDating::Dated(date) => Some(clamped(date, it.completed_at)),
            EditionDating::Undated | EditionDating::PerClaim => None,
        });
        for own in cell.added_later() {
            if let Some(claim) = question.claims.get_mut(own.at) {
                rank.apply(cell, own, claim);
            }
        }
        let mut is_joined = false;
        for own in cell.held() {
            let Some(claim) = question.claims.get_mut(own.at) else {
                continue;
            };
            rank.apply(cell, own, claim);
            is_joined |= claim.timestamp != own.signed;
            if own.edition() == Some(holder.id) && claim.timestamp == own.signed {
                continue;
            }
            let date = date.filter(|_| !rank.is_earlier_row(own));
            let Some(edition) = self.lineage.import(holder.id) else {
                continue;
            };
            let source = holder.complete.and_then(|it| it.edition.source_hash);
            let confirmation = Confirmation {
                edition,
                date: date
                    .into_iter()
                    .fold(claim.clamped_timestamp(), Timestamp::max),
                source: source.filter(|it| Some(*it) != claim.source),
            };
            // A kept loose claim always shows its edition, so that undoing its import spares it.
            if confirmation.date != own.clamped()
                || confirmation.source.is_some()
                || !own.is_marked()
            {
                question.confirmations.insert(claim.id, confirmation);
            }
        }
        is_joined
    }

    /// Excludes the claims that the cell no longer has.
    fn drop_others(
        &mut self,
        cell: &DecidedCell<'_, '_, '_>,
        rank: &StatementRank,
        question: &mut EditedQuestion<'_, '_>,
    ) {
        let state = &cell.state;
        if state.held.len() == cell.claims.len() {
            return;
        }
        let period = |it: &SourceClaim<'_>| (it.claim.validity.from(), it.claim.validity.to());
        let mut outdating = BTreeMap::new();
        let replaces = question.cardinality == Cardinality::One && !state.is_pruned;
        let stored = cell.held().filter(|it| it.erased.is_none());
        for held in stored.filter(|it| replaces && it.claim.is_active()) {
            let time = clamped(rank.timestamp_of(held), held.claim.received_at);
            let earliest = outdating.entry(period(held)).or_insert(time);
            *earliest = time.min(*earliest);
        }
        let last_pruned = CellClaims::new(cell.claims, &cell.missing, self.lineage).last_pruned();
        // Retracting the held claims must not bring back one that a missing claim had replaced.
        let erased = cell
            .claims
            .iter()
            .filter(|it| it.erased.is_some())
            .filter_map(|it| it.mark);
        let erased = erased
            .filter(|it| it.role == ClaimRole::Replaces)
            .map(|it| it.edition);
        let mut missing = Vec::from_iter(erased.chain(cell.missing.iter().copied()));
        missing.sort_unstable();
        let last_ended = last_pruned.max(missing.into_iter().rfind(|id| self.stands(*id, &[])));
        let restated = cell.restated();
        for own in cell
            .others()
            .filter(|it| !state.ends.contains(&it.claim.id))
        {
            let undoable = own.edition().filter(|_| !own.is_relied_on);
            let undo = undoable.and_then(|it| self.undo_of(it));
            let is_earlier = own.is_marked() || own.is_adopted(state.adopts_until);
            let is_outdated = own.claim.is_active()
                && own.edition() >= last_ended
                && !restated.contains(&own.signed)
                && outdating.get(&period(own)) > Some(&own.signed);
            // The lens says of a claim that its source is withdrawn.
            let mut is_withdrawn = |id| self.is_withdrawn(id, std::slice::from_ref(own));
            let is_dropped = undo.is_none()
                && is_earlier
                && !is_outdated
                && !own
                    .edition()
                    .filter(|it| Some(*it) > cell.holder_id())
                    .is_some_and(&mut is_withdrawn);
            let reason = undo.map(ExclusionReason::Retracted);
            let reason = reason.or(is_dropped.then_some(ExclusionReason::Dropped));
            (question.effects.excluded).extend(reason.map(|it| (own.claim.id, it)));
        }
    }
}

impl<'c, 'a> DecidedCell<'c, '_, 'a> {
    pub(super) fn held(&self) -> impl Iterator<Item = &'c SourceClaim<'a>> + Clone {
        self.state.held.iter().filter_map(|at| self.claims.get(*at))
    }

    /// The claims that the cell's holder does not have.
    pub(super) fn others(&self) -> impl Iterator<Item = &'c SourceClaim<'a>> {
        let all = self.claims.iter().enumerate();
        let others = all.filter(|(at, _)| self.state.held.binary_search(at).is_err());
        others.map(|(_, it)| it)
    }

    /// The timestamps of the other statements that have a value of the held claims.
    fn restated(&self) -> BTreeSet<Timestamp> {
        let values = BTreeSet::from_iter(self.held().map(|it| it.claim.value.key()));
        let repeated = self
            .others()
            .filter(|it| values.contains(&it.claim.value.key()));
        repeated.map(|it| it.signed).collect()
    }

    /// The loose claims that the source has added to the held ones.
    fn added_later(&self) -> impl Iterator<Item = &'c SourceClaim<'a>> {
        self.later_loose().filter(|own| {
            own.claim.added.is_some() && self.held().any(|it| it.signed == own.signed)
        })
    }

    /// The loose claims that no edition has adopted.
    pub(super) fn later_loose(&self) -> impl Iterator<Item = &'c SourceClaim<'a>> {
        (self.others()).filter(|it| !it.is_marked() && !it.is_adopted(self.state.adopts_until))
    }

    /// The claims that no edition has replaced or dropped.
    pub(super) fn standing(&self) -> impl Iterator<Item = &'c SourceClaim<'a>> {
        self.held().chain(self.later_loose())
    }

    /// The claims that the holder does not have only because their values were added again.
    pub(super) fn repeated(&self) -> impl Iterator<Item = &'c SourceClaim<'a>> {
        (self.state.repeated.iter()).filter_map(|at| self.claims.get(*at))
    }

    pub(super) fn latest_held(&self) -> Option<Timestamp> {
        self.held().map(|it| it.signed).max()
    }

    /// Whether held claims of the two cells are valid at the same time.
    pub(super) fn overlaps(&self, other: &Self) -> bool {
        let overlaps =
            |period: Validity| (other.held()).any(|it| it.claim.validity.overlap(period).is_some());
        self.held().any(|it| overlaps(it.claim.validity))
    }

    pub(super) fn period(&self) -> &'a str {
        self.claims.first().map_or(NO_TEXT, |it| it.cell.period)
    }

    pub(super) fn holder_id(&self) -> Option<EditionId> {
        self.state.holder.map(|it| it.id)
    }

    /// Whether the cell has values that an import has added.
    pub(super) fn has_additions(&self) -> bool {
        self.held().any(SourceClaim::is_added)
    }

    /// Whether an earlier edition holds this cell than the `other`, which is for the same period.
    pub(super) fn precedes(&self, other: &Self) -> bool {
        self.holder_id().is_some()
            && self.holder_id() < other.holder_id()
            && self.period() == other.period()
    }

    /// When the first of the holder's own claims was accepted.
    fn stated_at(&self) -> Option<Stamp> {
        let holder = self.state.holder?;
        let own = self.held().filter(|it| it.edition() == Some(holder.id));
        own.map(|it| it.claim.received_at).min()
    }
}

/// An edition that answers a question by named periods replaces the source's earlier answer
/// without one. `cells` have one subject and predicate, and are sorted by period.
fn end_claims_without_period(cells: &mut [DecidedCell<'_, '_, '_>]) {
    let Some((first, named)) = cells.split_first_mut() else {
        return;
    };
    let stating = named
        .iter()
        .filter_map(|cell| (cell.state.stated_by).filter(|it| Some(it.id) > cell.old_addition));
    let latest = stating.max_by_key(|it| it.id);
    let is_unnamed = first.claims.iter().any(|it| it.cell.period.is_empty());
    let Some(latest) = latest.filter(|_| is_unnamed) else {
        return;
    };
    let is_later = |id: Option<EditionId>| id >= Some(latest.id);
    let stated_by = first.state.stated_by.map(|it| it.id);
    let is_added_to = first.has_additions() && is_later(first.holder_id());
    if is_later(stated_by.max(first.old_addition)) || (is_later(first.holder_id()) && !is_added_to)
    {
        return;
    }
    // A later addition stays, and brings back nothing that was ended before it.
    let stays = |it: &SourceClaim<'_>| match it.is_marked() {
        true => is_later(it.edition()),
        false => !it.is_adopted(latest.adopts_until),
    };
    let DecidedCell { claims, state, .. } = first;
    (state.held).retain(|at| is_added_to && claims.get(*at).is_some_and(stays));
    state.repeated.clear();
    state.holder.take_if(|_| !is_added_to);
    state.stated_by = None;
    state.rest_on(Some(latest));
    state.rests_on.push(latest);
    state.is_pruned = true;
}

/// The end of a value for a period lies in the cell without one, and stays until a later edition
/// states that value. `cells` have one subject and predicate, and are sorted by period.
fn keep_ends(cells: &mut [DecidedCell<'_, '_, '_>]) {
    let split = cells.split_first_mut();
    let Some((first, named)) = split.filter(|(first, _)| first.period().is_empty()) else {
        return;
    };
    let is_in_force = |end: &&SourceClaim<'_>| {
        let has_value = |cell: &DecidedCell<'_, '_, '_>| {
            cell.held().any(|it| it.claim.value == end.claim.value)
        };
        let is_later = |cell: &DecidedCell<'_, '_, '_>| {
            end.is_adopted(cell.state.stated_by.and_then(|it| it.adopts_until))
        };
        named.iter().any(|it| has_value(it) && !is_later(it))
            && !(has_value(first) && is_later(first))
    };
    let ends = (first.claims.iter()).filter(|it| !it.is_marked() && it.claim.is_end());
    first.state.ends = ends.filter(is_in_force).map(|it| it.claim.id).collect();
}
