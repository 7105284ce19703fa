//! Finds the edition that decides a cell, and the claims that it holds there.
//!
//! The latest edition in force decides that signed claims in the cell, keeps the cell, or prunes
//! it. An edition that keeps a cell holds the claims of the nearest edition that it follows and
//! that signed any. Undoing that earlier edition therefore takes nothing from the later one.
//!
//! A **loose** claim names no edition. If an edition adopts it, it counts as the work of an edition
//! before all others.

use super::lineage::{CellList, CellMention, CompleteEdition, ScopeEffect};
use super::{ClaimRole, EditionId, EditionLineage, EditionMark, cell_of};
use crate::lens::{StoredClaim, clamped};
use crate::record::{ArchivedAssertion, ClaimCell, PrunedCells};
use crate::{RecordId, Timestamp};
use std::collections::BTreeSet;

/// A claim that one source signed alone.
#[derive(Clone, Copy, Debug)]
pub struct SourceClaim<'a> {
    /// The claim's index among the claims on its question.
    pub(super) at: usize,
    pub(super) claim: StoredClaim<'a>,
    pub(super) archive: &'a ArchivedAssertion,
    pub(super) cell: ClaimCell<'a>,
    pub(super) mark: Option<EditionMark>,
    /// The timestamp as it was signed.
    pub(super) signed: Timestamp,
}

/// One source's editions, and which of them are in force.
pub struct SourceEditions<'s> {
    /// The source's imports and editions.
    pub lineage: &'s EditionLineage,
    /// Given an `Import` record and the source record that its edition names, returns the
    /// retraction in force of either.
    pub withdrawal: &'s mut dyn FnMut(RecordId, Option<RecordId>) -> Option<RecordId>,
}

/// The state of one cell after all editions in force.
#[derive(Debug, Default)]
pub(super) struct CellState<'s> {
    /// The latest edition that has the cell, unless a later one prunes it.
    pub holder: Option<CellHolder<'s>>,
    /// The claims that the holder has, as indices into the cell's claims.
    pub held: Vec<usize>,
    /// Whether an edition pruned the claims that are not held.
    pub is_pruned: bool,
    /// The loose claims up to this time are earlier than the holder.
    pub adopts_until: Option<Timestamp>,
    /// The complete editions on which this state rests.
    pub rests_on: Vec<&'s CompleteEdition>,
}

/// The edition that has a cell.
#[derive(Clone, Copy, Debug)]
pub(super) struct CellHolder<'s> {
    pub id: EditionId,
    /// The edition's record; `None` while its import is unfinished.
    pub complete: Option<&'s CompleteEdition>,
    /// The role of the edition's own claims in the cell; `None` if it keeps the cell.
    pub role: Option<ClaimRole>,
}

/// The claims that an edition, and any edition that follows it, would keep in a cell.
#[derive(Debug, Default)]
pub(super) struct Inheritance {
    /// Indices into the cell's claims.
    pub claims: Vec<usize>,
    /// The index of the edition since which the table lacks the cell, if it does.
    pub lacking_since: Option<usize>,
}

/// One source's claims in one cell, sorted by mark, and the editions' entries for that cell.
#[derive(Clone, Copy)]
pub(super) struct CellClaims<'c, 's, 'a> {
    claims: &'c [SourceClaim<'a>],
    lineage: &'s EditionLineage,
    mentions: &'s [CellMention],
}

/// The editions after `after` and before `before`.
#[derive(Clone, Copy)]
struct EditionRange {
    after: Option<EditionId>,
    before: Option<EditionId>,
}

impl<'a> SourceClaim<'a> {
    /// Views the claim at index `at` of its question, whose signed body is `archive`.
    pub fn new(at: usize, claim: StoredClaim<'a>, archive: &'a ArchivedAssertion) -> Self {
        Self {
            at,
            claim,
            archive,
            cell: cell_of(archive),
            mark: EditionMark::of(archive),
            signed: Timestamp::from(&archive.timestamp),
        }
    }

    /// Whether the claim names an edition.
    pub fn is_marked(&self) -> bool {
        self.mark.is_some()
    }

    pub(super) fn edition(&self) -> Option<EditionId> {
        self.mark.map(|it| it.edition)
    }

    /// The signed timestamp, capped as for a lens.
    pub(super) fn clamped(&self) -> Timestamp {
        clamped(self.signed, self.claim.received_at)
    }

    /// When the source says that it made the claim. A value that was added to a list has the list's
    /// timestamp, and signs its own time beside it.
    pub(super) fn made_at(&self) -> Timestamp {
        let added = self.claim.added.and_then(Timestamp::from_ms);
        clamped(
            added.map_or(self.signed, |it| it.max(self.signed)),
            self.claim.received_at,
        )
    }

    pub(super) fn is_adopted(&self, adopts_until: Option<Timestamp>) -> bool {
        self.mark.is_none() && Some(self.made_at()) <= adopts_until
    }
}

impl<'s> SourceEditions<'s> {
    /// The retraction that undid the import of edition `id`, if any.
    pub(super) fn undo_of(&mut self, id: EditionId) -> Option<RecordId> {
        (self.withdrawal)(self.lineage.import(id)?, None)
    }

    pub(super) fn is_in_force(
        &mut self,
        CompleteEdition { edition, .. }: &CompleteEdition,
    ) -> bool {
        (self.withdrawal)(edition.import, edition.source_hash).is_none()
    }

    /// Replays the editions in force on one cell, from the latest back. `claims` must be sorted by
    /// mark.
    pub(super) fn state_of(&mut self, claims: &[SourceClaim<'_>]) -> CellState<'s> {
        let mut state = CellState::default();
        let cell = CellClaims::new(claims, self.lineage);
        let mut signers = cell.signers();
        let mut before = None;
        loop {
            let signer = signers.find(|(mark, _)| self.undo_of(mark.edition).is_none());
            let mut range = EditionRange {
                after: signer.as_ref().map(|(mark, _)| mark.edition),
                before,
            };
            let keeper = self.keeper(cell, range);
            range.after = range.after.max(keeper.as_ref().map(|(it, _)| it.id));
            if let Some(pruner) = self.pruner(cell, range) {
                state.hold_loose_after(cell, Some(pruner), &[]);
                state.rest_on(Some(pruner));
                state.adopts_until = state.adopts_until.max(cell.outdated_until(pruner));
                state.is_pruned = true;
                break;
            }
            if let Some((keeper, kept)) = keeper {
                if !state.hold_loose_after(cell, Some(keeper), &kept) {
                    state.hold(keeper.id, Some(keeper), None);
                    state.held.extend(kept);
                }
                break;
            }
            let Some((mark, own)) = signer else {
                // An addition joins the latest loose statement, and leaves the others alone.
                let adopts_until = state.adopts_until.take();
                state.held.extend(cell.latest_loose(adopts_until));
                break;
            };
            let complete = self.lineage.find(mark.edition);
            if before.is_some()
                && state.hold_loose_after(cell, complete, &Vec::from_iter(own.clone()))
            {
                break;
            }
            state.hold(mark.edition, complete, Some(mark.role));
            if let (ClaimRole::Extends, Some(complete)) = (mark.role, complete) {
                let inherited = cell.inheritance(Some(complete), complete.adopts_until);
                state.held.extend(inherited.claims);
                break;
            }
            state.held.extend(own);
            if mark.role == ClaimRole::Replaces {
                break;
            }
            before = Some(mark.edition);
        }
        cell.drop_repeated(&mut state.held);
        state
    }

    /// The latest edition in force that keeps the cell, with the claims that it keeps.
    fn keeper(
        &mut self,
        cell: CellClaims<'_, 's, '_>,
        mut range: EditionRange,
    ) -> Option<(&'s CompleteEdition, Vec<usize>)> {
        let mut latest = None;
        let listing = cell.listing(CellList::Kept);
        let mut listing = listing.filter(|it| range.contains(it.id));
        if let Some(edition) = listing.find(|it| self.is_in_force(it)) {
            let kept = cell.inheritance(Some(edition), edition.adopts_until).claims;
            latest = (!kept.is_empty()).then_some((edition, kept));
        }
        let groups = self.lineage.scopes(cell.claims.first()?.cell);
        for (_, mut group) in groups.filter(|(effect, _)| *effect == ScopeEffect::Keeps) {
            range.after = range.after.max(latest.as_ref().map(|(it, _)| it.id));
            while let Some(edition) = self.latest_of(group, range) {
                let inherited = cell.inheritance(Some(edition), edition.adopts_until);
                let Some(lacking) = inherited.lacking_since else {
                    let kept = Some(inherited.claims).filter(|it| !it.is_empty());
                    latest = kept.map(|it| (edition, it)).or(latest);
                    break;
                };
                group = group.split_at(group.partition_point(|it| *it < lacking)).0;
            }
        }
        latest
    }

    /// An edition in force that prunes the cell.
    fn pruner(
        &mut self,
        cell: CellClaims<'_, 's, '_>,
        range: EditionRange,
    ) -> Option<&'s CompleteEdition> {
        let listing = cell.listing(CellList::Ended);
        let listed = (listing.filter(|it| range.contains(it.id))).find(|it| self.is_in_force(it));
        let groups = self.lineage.scopes(cell.claims.first()?.cell);
        let groups = groups.filter(|(effect, _)| *effect != ScopeEffect::Keeps);
        let scoped = groups.filter_map(|(_, group)| self.latest_of(group, range));
        scoped.chain(listed).max_by_key(|it| it.id)
    }

    /// The latest edition in force among those at the ascending indices `group`.
    fn latest_of(&mut self, group: &[usize], range: EditionRange) -> Option<&'s CompleteEdition> {
        let all = self.lineage.complete();
        let editions = group.iter().rev().filter_map(|at| all.get(*at));
        let editions = editions.take_while(|it| Some(it.id) > range.after);
        (editions.filter(|it| range.contains(it.id))).find(|it| self.is_in_force(it))
    }
}

impl<'s> CellState<'s> {
    fn hold(
        &mut self,
        id: EditionId,
        complete: Option<&'s CompleteEdition>,
        role: Option<ClaimRole>,
    ) {
        self.holder.get_or_insert(CellHolder { id, complete, role });
        self.rest_on(complete);
    }

    /// If the editions held so far are additions, also holds the loose claims that the source made
    /// between `earlier` and them. Returns whether those replace `claims`, which `earlier` has.
    fn hold_loose_after(
        &mut self,
        cell: CellClaims<'_, '_, '_>,
        earlier: Option<&CompleteEdition>,
        claims: &[usize],
    ) -> bool {
        let [after, until] = [earlier.and_then(|it| it.adopts_until), self.adopts_until];
        let loose = cell.claims.iter().take_while(|it| it.mark.is_none());
        let between =
            (loose.enumerate()).filter(|(_, it)| it.is_adopted(until) && !it.is_adopted(after));
        let latest = latest_statement(between.clone().map(|(_, it)| it));
        let stated = claims.iter().filter_map(|at| cell.claims.get(*at));
        let stated = stated.map(|it| it.signed).max();
        let replaces = latest > stated;
        let is_held = |it: &SourceClaim<'_>| match replaces {
            true => Some(it.signed) >= latest,
            false => Some(it.signed) >= stated || it.claim.added.is_some(),
        };
        (self.held).extend(between.filter(|(_, it)| is_held(it)).map(|(at, _)| at));
        replaces
    }

    pub(super) fn rest_on(&mut self, edition: Option<&'s CompleteEdition>) {
        self.adopts_until = (self.adopts_until).max(edition.and_then(|it| it.adopts_until));
        let reaching = edition.filter(|it| it.edition.reaches_other_claims());
        self.rests_on.extend(reaching);
    }
}

impl<'c, 's, 'a> CellClaims<'c, 's, 'a> {
    pub(super) fn new(claims: &'c [SourceClaim<'a>], lineage: &'s EditionLineage) -> Self {
        let mentions = claims.first().map(|it| lineage.mentions(it.cell));
        Self {
            claims,
            lineage,
            mentions: mentions.unwrap_or_default(),
        }
    }

    /// The claims that an edition which follows `edition` would keep.
    pub(super) fn inheritance(
        self,
        edition: Option<&CompleteEdition>,
        adopts_until: Option<Timestamp>,
    ) -> Inheritance {
        let is_followed = |id| edition.is_some_and(|it| self.lineage.descends(it, id));
        let signers = self.signers().filter(|(mark, _)| is_followed(mark.edition));
        let signers = signers.map(|(mark, own)| (Some(mark), Vec::from_iter(own)));
        let loose = std::iter::once_with(|| (None, self.latest_loose(adopts_until)));
        let mut mentions = (self.covering())
            .filter(|(mention, it)| mention.list != CellList::Ended && is_followed(it.id))
            .peekable();
        let mut inheritance = Inheritance::default();
        for (mark, own) in signers.chain(loose) {
            let signer = mark.map(|it| it.edition);
            let is_later = |(_, it): &(CellMention, &CompleteEdition)| Some(it.id) > signer;
            let latest = mentions.next_if(is_later).map(|(mention, _)| mention);
            let lacking = latest.filter(|it| it.list == CellList::Lacking);
            if inheritance.claims.is_empty() {
                inheritance.lacking_since = lacking.map(|it| it.at);
            } else if lacking.is_some() {
                break;
            }
            inheritance.claims.extend(own);
            if mark.is_none_or(|it| it.role == ClaimRole::Replaces) {
                break;
            }
            while mentions.next_if(is_later).is_some() {}
        }
        self.drop_repeated(&mut inheritance.claims);
        inheritance
    }

    /// The time up to which loose claims are older than the statement that `pruner` ends. They go
    /// with it, since an import's comparison does not read a long history that far back.
    fn outdated_until(self, pruner: &CompleteEdition) -> Option<Timestamp> {
        let mut signers = self.signers();
        let (_, own) = signers.find(|(mark, _)| self.lineage.descends(pruner, mark.edition))?;
        let stated = self
            .claims
            .get(own)?
            .iter()
            .map(SourceClaim::clamped)
            .max()?;
        Timestamp::from_ms(stated.ms().checked_sub(1)?)
    }

    /// The latest pruning edition that lacks the cell, whether or not it is in force.
    pub(super) fn last_pruned(self) -> Option<EditionId> {
        let mut lacking = self.listing(CellList::Lacking);
        Some(
            lacking
                .find(|it| it.edition.pruning != PrunedCells::Listed)?
                .id,
        )
    }

    /// The latest statement among the adopted loose claims, with the additions to it.
    pub(super) fn latest_loose(self, adopts_until: Option<Timestamp>) -> Vec<usize> {
        let loose = self.claims.iter().take_while(|it| it.mark.is_none());
        let adopted = (loose.enumerate()).filter(|(_, it)| it.is_adopted(adopts_until));
        let latest = latest_statement(adopted.clone().map(|(_, it)| it));
        let statement = adopted.filter(|(_, it)| Some(it.signed) >= latest);
        statement.map(|(at, _)| at).collect()
    }

    /// Yields each edition that signed claims in the cell with their indices, the latest first.
    fn signers(self) -> impl Iterator<Item = (EditionMark, std::ops::Range<usize>)> {
        let mut end = self.claims.len();
        let groups = (self.claims).chunk_by(|one, next| one.edition() == next.edition());
        groups.rev().map_while(move |own| {
            end -= own.len();
            Some((own.first()?.mark?, end..end + own.len()))
        })
    }

    /// Yields the editions that name the cell in `list`, the latest first.
    fn listing(self, list: CellList) -> impl Iterator<Item = &'s CompleteEdition> {
        let listing = self.covering().filter(move |(it, _)| it.list == list);
        listing.map(|(_, edition)| edition)
    }

    /// Yields the entries of the editions that cover the cell's subject, the latest first.
    fn covering(self) -> impl Iterator<Item = (CellMention, &'s CompleteEdition)> {
        let subject = self.claims.first().map_or("", |it| it.cell.subject);
        let all = self.lineage.complete();
        let mentions = self.mentions.iter().rev();
        let mentions = mentions.filter_map(move |it| Some((*it, all.get(it.at)?)));
        mentions.filter(move |(_, it)| it.edition.covers(subject))
    }

    /// Sorts `held`, and removes each claim whose value a later edition has added again.
    fn drop_repeated(self, held: &mut Vec<usize>) {
        held.sort_unstable();
        let edition = |at: &usize| self.claims.get(*at).and_then(SourceClaim::edition);
        if held.first().map(edition) == held.last().map(edition) {
            return;
        }
        let value = |claim: &SourceClaim<'a>| {
            let validity = claim.claim.validity;
            (
                claim.claim.value,
                claim.claim.unit,
                validity.from(),
                validity.to(),
            )
        };
        let mut added = BTreeSet::new();
        let mut distinct = Vec::with_capacity(held.len());
        for own in held
            .chunk_by(|one, next| edition(one) == edition(next))
            .rev()
        {
            let own = own
                .iter()
                .filter_map(|at| Some((*at, self.claims.get(*at)?)));
            let new = own.clone().filter(|(_, it)| !added.contains(&value(it)));
            distinct.extend(new.map(|(at, _)| at));
            let adding = own.filter(|(_, it)| it.mark.is_some_and(|it| it.role == ClaimRole::Adds));
            added.extend(adding.map(|(_, it)| value(it)));
        }
        distinct.sort_unstable();
        *held = distinct;
    }
}

/// The timestamp of the latest claim that is no addition.
fn latest_statement<'c, 'a: 'c>(
    claims: impl Iterator<Item = &'c SourceClaim<'a>>,
) -> Option<Timestamp> {
    let stated = claims.filter(|it| !it.claim.marks.is_addition());
    stated.map(|it| it.signed).max()
}

impl EditionRange {
    fn contains(self, id: EditionId) -> bool {
        Some(id) > self.after && self.before.is_none_or(|before| id < before)
    }
}

impl std::fmt::Debug for SourceEditions<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        (f.debug_struct("SourceEditions")
            .field("lineage", self.lineage))
        .finish_non_exhaustive()
    }
}
