//! Finds the edition that decides a cell, and the claims that it holds there.
//!
//! The latest edition in force decides that signed claims in the cell, keeps the cell, or prunes
//! it. An edition that keeps a cell holds the claims of the nearest edition that it follows and
//! that signed any. Undoing that earlier edition therefore takes nothing from the later one.
//!
//! An edition's claims may be missing: erased, left out of an export, or signed by a key that no
//! longer counts. The edition has then still signed in the cell, and holds nothing there.
//!
//! An edition whose claims in a cell cite a withdrawn source does not decide that cell.
//!
//! A **loose** claim names no edition. If an edition adopts it, it counts as the work of an edition
//! before all others.

use super::lineage::{CellList, CellMention, CompleteEdition, ScopeEffect};
use super::{ClaimRole, EditionId, EditionLineage, EditionMark, cell_of};
use crate::erasure::{ClaimPlace, ClaimShape, SourceNotes};
use crate::lens::{Cardinality, StoredClaim, clamped};
use crate::record::{ArchivedAssertion, CellKey, ClaimCell, KeptCells, PrunedCells};
use crate::{RecordId, Timestamp};
use std::collections::BTreeMap;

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
    /// Whether a later file relies on the claim, so that undoing its own import leaves it.
    pub(super) is_relied_on: bool,
    /// What is known of the claim if it is erased. Its value and its archive then mean nothing.
    pub(super) erased: Option<ClaimShape>,
}

/// One source's editions, and which of them are in force.
pub struct SourceEditions<'s> {
    /// The source's imports and editions.
    pub lineage: &'s EditionLineage,
    /// Given an `Import` record and the source record that its edition names, returns the
    /// retraction in force of either.
    pub withdrawal: &'s mut dyn FnMut(RecordId, Option<RecordId>) -> Option<RecordId>,
    /// The claims on the question by which [barred](EditionLineage::barred) editions have replaced
    /// earlier ones, each with the key of its cell without a period.
    pub barred_claims: Vec<(CellKey, ClaimShape)>,
    /// The cardinality of the question's predicate.
    pub cardinality: Cardinality,
}

/// The state of one cell after all editions in force.
#[derive(Debug, Default)]
pub(super) struct CellState<'s> {
    /// The latest edition that has the cell, unless a later one prunes it.
    pub holder: Option<CellHolder<'s>>,
    /// The latest edition that has stated the cell, and not only added to it.
    pub stated_by: Option<&'s CompleteEdition>,
    /// The claims that the holder has, as indices into the cell's claims.
    pub held: Vec<usize>,
    /// The claims that the holder lacks only because an edition has added their values again.
    pub repeated: Vec<usize>,
    /// The loose claims that end values of other cells, and that no edition drops with this one.
    pub ends: Vec<RecordId>,
    /// Whether an edition pruned the claims that are not held.
    pub is_pruned: bool,
    /// The loose claims up to this time are earlier than the holder.
    pub adopts_until: Option<Timestamp>,
    /// The complete editions on which this state rests.
    pub rests_on: Vec<&'s CompleteEdition>,
    cardinality: Cardinality,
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
    /// Whether the claims that the editions would keep are missing.
    pub is_missing: bool,
    /// Whether one of the editions has pruned the claims, even if it is no longer in force.
    pub was_pruned: bool,
}

impl Inheritance {
    /// Whether one of the editions has signed or adopted claims in the cell.
    pub(super) fn has_cell(&self) -> bool {
        !self.claims.is_empty() || self.is_missing
    }
}

/// One source's claims in one cell, sorted by mark, and the editions' entries for that cell.
#[derive(Clone, Copy)]
pub(super) struct CellClaims<'c, 's, 'a> {
    claims: &'c [SourceClaim<'a>],
    lineage: &'s EditionLineage,
    mentions: &'s [CellMention],
    /// The editions that replaced the cell's claims, and whose own are missing, ascending.
    missing: &'c [EditionId],
}

/// The editions after `after` and before `before`, without the `skipped` ones, which descend.
#[derive(Clone, Copy)]
struct EditionRange<'r> {
    after: Option<EditionId>,
    before: Option<EditionId>,
    skipped: &'r [EditionId],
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
            is_relied_on: false,
            erased: None,
        }
    }

    /// The claim, and its signed body.
    pub fn parts(&self) -> (&StoredClaim<'a>, &'a ArchivedAssertion) {
        (&self.claim, self.archive)
    }

    /// Notes that a later file relies on the claim, although no later table edition keeps it.
    pub fn rely_on(&mut self) {
        self.is_relied_on = true;
    }

    /// Whether an erased claim had replaced this one.
    pub fn is_ended_by(&self, notes: &SourceNotes) -> bool {
        let ClaimCell {
            subject, predicate, ..
        } = self.cell;
        let place = || ClaimPlace::of(subject, predicate, self.claim.validity);
        notes.ends_claims()
            && notes.ends(
                self.claim.id,
                place(),
                ClaimPlace::order_of(self.mark, self.signed),
            )
    }

    /// Whether the claim names an edition.
    pub fn is_marked(&self) -> bool {
        self.mark.is_some()
    }

    /// The edition that the claim names.
    pub fn edition(&self) -> Option<EditionId> {
        self.mark.map(|it| it.edition)
    }

    /// Whether an import has added the claim to those of its cell.
    pub(super) fn is_added(&self) -> bool {
        self.mark.is_some_and(|it| it.role == ClaimRole::Adds)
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
        let noted = self.lineage.notes.undone.get(&id).copied();
        noted.or_else(|| (self.withdrawal)(self.lineage.import(id)?, None))
    }

    pub(super) fn is_in_force(&mut self, complete: &CompleteEdition) -> bool {
        let edition = &complete.edition;
        complete.counts && (self.withdrawal)(edition.import, edition.source_hash).is_none()
    }

    /// Finds the editions that replaced the claims in a cell, and that have none among `claims`.
    /// These must be sorted by mark.
    pub(super) fn missing_in(&self, claims: &[SourceClaim<'_>]) -> Vec<EditionId> {
        let Some(SourceClaim { cell, .. }) = claims.first() else {
            return Vec::new();
        };
        let mut missing = self.lineage.replacing(*cell);
        missing
            .retain(|id| (claims.binary_search_by_key(&Some(*id), SourceClaim::edition)).is_err());
        missing.sort_unstable();
        missing.dedup();
        missing
    }

    /// Whether an edition that signed `own` in a cell decides it, unless a later one does.
    pub(super) fn stands(&mut self, id: EditionId, own: &[SourceClaim<'_>]) -> bool {
        let is_missing = own.iter().all(|it| it.erased.is_some());
        let is_barred = is_missing && self.lineage.barred(id).is_some();
        own.iter().any(|it| it.is_relied_on)
            || (!is_barred && self.undo_of(id).is_none() && !self.is_withdrawn(id, own))
    }

    /// Whether all claims that an edition signed in a cell cite a withdrawn source. If they are
    /// missing, the source that the edition names decides.
    pub(super) fn is_withdrawn(&mut self, id: EditionId, own: &[SourceClaim<'_>]) -> bool {
        let Some(import) = self.lineage.import(id) else {
            return false;
        };
        let stored = own.iter().filter(|it| it.erased.is_none());
        let named =
            (stored.clone().next().is_none()).then(|| self.lineage.find(id)?.edition.source_hash);
        let cited = stored.map(|it| it.archive.source_hash.as_ref().map(RecordId::from));
        let mut sources = cited.chain(named);
        sources.all(|source| source.is_some() && (self.withdrawal)(import, source).is_some())
    }

    /// Replays the editions in force on one cell, from the latest back.
    pub(super) fn state_of(&mut self, cell: CellClaims<'_, 's, '_>) -> CellState<'s> {
        let mut state = CellState {
            cardinality: self.cardinality,
            ..CellState::default()
        };
        let mut signers = cell.signers();
        // A signer that has been found, and has not had its turn.
        let mut waiting = None;
        let mut before = None;
        // An edition that has signed in the cell and does not stand there must not keep it either.
        let mut skipped = Vec::new();
        loop {
            let signer = waiting.take().or_else(|| {
                signers.find(|(mark, own)| {
                    let own = cell.claims.get(own.clone()).unwrap_or_default();
                    let stands = self.stands(mark.edition, own);
                    skipped.extend((!stands).then_some(mark.edition));
                    stands
                })
            });
            let mut range = EditionRange {
                after: signer.as_ref().map(|(mark, _)| mark.edition),
                before,
                skipped: &skipped,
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
                if state.hold_loose_after(cell, Some(keeper), &kept) {
                    break;
                }
                let adds = self.adds_to_others(keeper, cell, &kept);
                state.hold(keeper.id, Some(keeper), adds.then_some(ClaimRole::Adds));
                state.held.extend(&kept);
                if !adds {
                    state.stated_by = self.stated_before(keeper, cell, &kept, &skipped);
                    break;
                }
                (waiting, before) = (signer, Some(keeper.id));
                continue;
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
            state.stated_by = complete.filter(|_| mark.role != ClaimRole::Adds);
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
        state.repeated = cell.drop_repeated(&mut state.held);
        state
    }

    /// The latest edition up to `keeper` that has stated the claims which it has `kept`.
    fn stated_before(
        &mut self,
        keeper: &'s CompleteEdition,
        cell: CellClaims<'_, 's, '_>,
        kept: &[usize],
        skipped: &[EditionId],
    ) -> Option<&'s CompleteEdition> {
        if keeper.edition.keeping != KeptCells::Added {
            return Some(keeper);
        }
        let kept = kept.iter().filter_map(|at| cell.claims.get(*at));
        let stated = kept.clone().filter(|it| !it.is_added());
        let signer = stated.map(SourceClaim::edition).max();
        let range = EditionRange {
            after: signer.or_else(|| kept.map(SourceClaim::edition).min())?,
            before: Some(keeper.id),
            skipped,
        };
        let listing = cell.listing(CellList::Kept);
        let mut stating = listing.filter(|it| it.edition.keeping != KeptCells::Added);
        let listed = stating.find(|it| range.contains(it.id) && self.is_in_force(it));
        let scoped = self.scoped_keeper(cell, range).map(|(it, _)| it);
        let signed = signer.flatten().and_then(|id| self.lineage.find(id));
        let signed = signed.filter(|it| self.is_in_force(it));
        (signed.into_iter().chain(listed).chain(scoped)).max_by_key(|it| it.id)
    }

    /// Whether `keeper` adds the claims that it has `kept` to others of the cell. That shows only
    /// once the claims no longer replace those others, as after an undo.
    fn adds_to_others(
        &mut self,
        keeper: &CompleteEdition,
        cell: CellClaims<'_, 's, '_>,
        kept: &[usize],
    ) -> bool {
        if keeper.edition.keeping != KeptCells::Added || kept.len() == cell.claims.len() {
            return false;
        }
        let kept = kept.iter().filter_map(|at| cell.claims.get(*at));
        !kept
            .filter(|it| !it.is_added())
            .any(|own| (own.edition()).is_none_or(|id| self.stands(id, std::slice::from_ref(own))))
    }

    /// The latest edition in force that keeps the cell, with the claims that it keeps.
    fn keeper(
        &mut self,
        cell: CellClaims<'_, 's, '_>,
        mut range: EditionRange<'_>,
    ) -> Option<(&'s CompleteEdition, Vec<usize>)> {
        let mut latest = None;
        let listing = cell.listing(CellList::Kept);
        let mut listing = listing.filter(|it| range.contains(it.id));
        if let Some(edition) = listing.find(|it| self.is_in_force(it)) {
            let kept = cell.inheritance(Some(edition), edition.adopts_until);
            latest = kept.has_cell().then_some((edition, kept.claims));
        }
        range.after = range.after.max(latest.as_ref().map(|(it, _)| it.id));
        self.scoped_keeper(cell, range).or(latest)
    }

    /// Like [`Self::keeper`], among the editions that keep the cell without listing it.
    fn scoped_keeper(
        &mut self,
        cell: CellClaims<'_, 's, '_>,
        mut range: EditionRange<'_>,
    ) -> Option<(&'s CompleteEdition, Vec<usize>)> {
        let mut latest = None::<(&CompleteEdition, _)>;
        let groups = self.lineage.scopes(cell.claims.first()?.cell);
        for (_, mut group) in groups.filter(|(effect, _)| *effect == ScopeEffect::Keeps) {
            range.after = range.after.max(latest.as_ref().map(|(it, _)| it.id));
            while let Some(edition) = self.latest_of(group, range) {
                let inherited = cell.inheritance(Some(edition), edition.adopts_until);
                let Some(lacking) = inherited.lacking_since else {
                    let kept = Some(inherited).filter(Inheritance::has_cell);
                    latest = kept.map(|it| (edition, it.claims)).or(latest);
                    break;
                };
                group = group.split_at(group.partition_point(|it| *it < lacking)).0;
            }
        }
        latest
    }

    /// An edition in force that prunes the cell, which the edition before `range` had stated.
    fn pruner(
        &mut self,
        cell: CellClaims<'_, 's, '_>,
        range: EditionRange<'_>,
    ) -> Option<&'s CompleteEdition> {
        let listing = cell.listing(CellList::Ended);
        let listed = (listing.filter(|it| range.contains(it.id))).find(|it| self.is_in_force(it));
        let lineage = self.lineage;
        let is_of_other_table = |group: &[usize]| {
            let stating = range.after.and_then(|id| lineage.find(id));
            let pruning = group.first().and_then(|at| lineage.complete().get(*at));
            (stating.zip(pruning))
                .is_some_and(|(it, other)| it.edition.table != other.edition.table)
        };
        let groups = lineage.scopes(cell.claims.first()?.cell);
        let groups = groups.filter(|(effect, group)| match effect {
            ScopeEffect::Keeps => false,
            ScopeEffect::PrunesOwn => !is_of_other_table(group),
            ScopeEffect::Prunes | ScopeEffect::PrunesPrefix => true,
        });
        let scoped = groups.filter_map(|(_, group)| self.latest_of(group, range));
        scoped.chain(listed).max_by_key(|it| it.id)
    }

    /// The latest edition in force among those at the ascending indices `group`.
    fn latest_of(
        &mut self,
        group: &[usize],
        range: EditionRange<'_>,
    ) -> Option<&'s CompleteEdition> {
        let all = self.lineage.complete();
        let editions = group.iter().rev().filter_map(|at| all.get(*at));
        let editions = editions.take_while(|it| Some(it.id) > range.after);
        (editions.filter(|it| range.contains(it.id))).find(|it| self.is_in_force(it))
    }
}

impl<'s> CellState<'s> {
    /// Whether the holder's record says that it only adds. Those of format version 4 cannot.
    pub(super) fn is_held_by_addition(&self) -> bool {
        let complete = self.holder.and_then(|it| it.complete);
        complete.is_some_and(|it| it.edition.keeping == KeptCells::Added)
    }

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
        let made = between.clone().map(|(_, it)| it);
        let replacing = made.filter(|it| it.claim.replaces_other_values(self.cardinality));
        let latest = latest_statement(replacing);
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
    /// `claims` must be sorted by mark, and `missing` come from [`SourceEditions::missing_in`].
    pub(super) fn new(
        claims: &'c [SourceClaim<'a>],
        missing: &'c [EditionId],
        lineage: &'s EditionLineage,
    ) -> Self {
        let mentions = claims.first().map(|it| lineage.mentions(it.cell));
        Self {
            claims,
            lineage,
            mentions: mentions.unwrap_or_default(),
            missing,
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
            let latest = mentions.next_if(is_later);
            let lacking = latest.filter(|(it, _)| it.list == CellList::Lacking);
            if inheritance.claims.is_empty() {
                inheritance.lacking_since = lacking.map(|(it, _)| it.at);
            } else if lacking.is_some() {
                break;
            }
            let earlier = std::iter::from_fn(|| mentions.next_if(is_later));
            let prunes = latest
                .into_iter()
                .chain(earlier)
                .filter(|(it, by)| it.prunes(by));
            let was_pruned = prunes.count() > 0 && mark.is_some();
            // An edition of format version 4 lists no cell as replaced, so its claim may be missing
            // unseen. A later one that keeps a pruned cell can only mean such a claim.
            let keeper = latest.filter(|(it, _)| it.list == CellList::Kept);
            if was_pruned && keeper.is_some_and(|(_, it)| it.edition.lists.replaced.is_some()) {
                inheritance.is_missing = true;
                break;
            }
            inheritance.was_pruned |= was_pruned;
            inheritance.is_missing = mark.is_some() && own.is_empty();
            inheritance.claims.extend(own);
            if mark.is_none_or(|it| it.role == ClaimRole::Replaces) {
                break;
            }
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

    /// Yields each edition that signed claims in the cell with their indices, the latest first. The
    /// range is empty if the claims are missing.
    fn signers(self) -> impl Iterator<Item = (EditionMark, std::ops::Range<usize>)> {
        let mut end = self.claims.len();
        let groups = (self.claims).chunk_by(|one, next| one.edition() == next.edition());
        let present = groups.rev().map_while(move |own| {
            end -= own.len();
            Some((own.first()?.mark?, end..end + own.len()))
        });
        let mut present = present.peekable();
        let mut missing = self.missing.iter().rev().copied().peekable();
        std::iter::from_fn(move || {
            let next = present.peek().map(|(mark, _)| mark.edition);
            let Some(edition) = missing.next_if(|id| Some(*id) > next) else {
                return present.next();
            };
            let role = ClaimRole::Replaces;
            Some((EditionMark { edition, role }, 0..0))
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

    /// Sorts `held`, and removes each claim whose value a later edition has added again. Returns
    /// those.
    fn drop_repeated(self, held: &mut Vec<usize>) -> Vec<usize> {
        held.sort_unstable();
        held.dedup();
        let edition = |at: &usize| self.claims.get(*at).and_then(SourceClaim::edition);
        if held.first().map(edition) == held.last().map(edition) {
            return Vec::new();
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
        let mut added = BTreeMap::new();
        let mut distinct = Vec::with_capacity(held.len());
        for own in held
            .chunk_by(|one, next| edition(one) == edition(next))
            .rev()
        {
            let own = own
                .iter()
                .filter_map(|at| Some((*at, self.claims.get(*at)?)));
            // A loose claim sorts first, but may have been made after the addition.
            let new = own.clone().filter(|(_, it)| {
                (added.get(&value(it))).is_none_or(|time| !it.is_marked() && it.signed > *time)
            });
            distinct.extend(new.map(|(at, _)| at));
            let adding = own.filter(|(_, it)| it.is_added());
            added.extend(adding.map(|(_, it)| (value(it), it.signed)));
        }
        distinct.sort_unstable();
        let mut repeated = std::mem::replace(held, distinct);
        repeated.retain(|at| held.binary_search(at).is_err());
        repeated
    }
}

/// The timestamp of the latest claim that states a value, and is no addition.
fn latest_statement<'c, 'a: 'c>(
    claims: impl Iterator<Item = &'c SourceClaim<'a>>,
) -> Option<Timestamp> {
    let stated = claims.filter(|it| it.claim.is_active() && !it.claim.marks.is_addition());
    stated.map(|it| it.signed).max()
}

impl EditionRange<'_> {
    fn contains(self, id: EditionId) -> bool {
        Some(id) > self.after
            && self.before.is_none_or(|before| id < before)
            && self.skipped.binary_search_by(|it| id.cmp(it)).is_err()
    }
}

impl std::fmt::Debug for SourceEditions<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        (f.debug_struct("SourceEditions")
            .field("lineage", self.lineage))
        .finish_non_exhaustive()
    }
}
