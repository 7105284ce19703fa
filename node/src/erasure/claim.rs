//! Decides which claims stay ended, go too or count again when one claim is erased.

use crate::erasure::notes::DatedNotes;
use api::database::{ClaimView, ResolvedQuestion};
use model::editions::{ClaimArchive, ClaimRole, EditionId, EditionMark, cell_of};
use model::erasure::{ClaimPlace, ErasureNote, KeyStart};
use model::lens::ExclusionReason;
use model::record::{CellKey, ClaimMarks, Validity};
use model::{AgentId, RecordId};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Up to this many replaced claims get a note each. One note for all would also end a claim that is
/// made later with an early date.
const SINGLE_NOTES_MAX: usize = 8;

/// A claim that is about to be erased, among the others on its question.
pub(super) struct ClaimErasure<'a> {
    answer: &'a ResolvedQuestion,
    pub(super) erased: &'a ClaimView,
    /// The active claims that its source had made before it, the newest first.
    older: Vec<&'a ClaimView>,
    /// The other claims that its source made at the same time, such as the rest of its list.
    items: Vec<&'a ClaimView>,
    /// The claims that count in no period. Over all periods, the lens finds a claim outdated by any
    /// later one, so that reason alone does not show it.
    out_of_force: BTreeSet<RecordId>,
    /// The claims that count in some period. No note may end one of them.
    counting: BTreeSet<RecordId>,
}

impl<'a> ClaimErasure<'a> {
    pub(super) fn of(
        answer: &'a ResolvedQuestion,
        id: RecordId,
        mut counting: BTreeSet<RecordId>,
    ) -> Option<Self> {
        counting.extend(answer.candidates().map(|it| it.id));
        let erased = answer.claims.iter().find(|it| it.id == id)?;
        let is_older = |ClaimView { assertion, .. }: &&ClaimView| {
            assertion.authors == erased.assertion.authors
                && assertion.lifecycle.is_active()
                && assertion.timestamp < erased.assertion.timestamp
        };
        let mut older = Vec::from_iter(answer.claims.iter().filter(is_older));
        older.sort_by_key(|it| Reverse(it.assertion.timestamp));
        let is_item = |it: &&ClaimView| {
            it.id != id
                && it.assertion.authors == erased.assertion.authors
                && it.assertion.timestamp == erased.assertion.timestamp
        };
        let out_of_force = exclusions(answer)
            .filter(|(_, why)| !matches!(why, ExclusionReason::Outdated(_)))
            .map(|(it, _)| it.id);
        Some(Self {
            answer,
            erased,
            older,
            items: answer.claims.iter().filter(is_item).collect(),
            out_of_force: out_of_force.collect(),
            counting,
        })
    }

    fn others(&self) -> impl Iterator<Item = &'a ClaimView> + Clone {
        (self.answer.claims.iter()).filter(|it| it.id != self.erased.id)
    }

    fn is_of_source(&self, claim: &ClaimView) -> bool {
        claim.assertion.authors == self.erased.assertion.authors
    }

    pub(super) fn same_value(&self) -> impl Iterator<Item = &'a ClaimView> {
        (self.others()).filter(|it| it.assertion.object == self.erased.assertion.object)
    }

    /// The claims with which other imports of the same source have put the value into the cell, and
    /// those with which the source has ended the value.
    pub(super) fn copies(&self) -> impl Iterator<Item = &'a ClaimView> {
        self.same_value().filter(|it| self.is_copy(it))
    }

    /// Whether a claim with the same value is one of the [`Self::copies`].
    pub(super) fn is_copy(&self, claim: &ClaimView) -> bool {
        self.is_imported_copy(claim) || self.is_spent_end(claim)
    }

    /// Whether a claim with the same value ends it, and will have no claim left to end.
    fn is_spent_end(&self, claim: &ClaimView) -> bool {
        let is_active = |it: &ClaimView| it.assertion.lifecycle.is_active();
        let stays = |it| is_active(it) && self.is_of_source(it) && !self.is_imported_copy(it);
        claim.is_end()
            && is_active(self.erased)
            && self.is_of_source(claim)
            && !self.same_value().any(stays)
    }

    fn is_imported_copy(&self, claim: &ClaimView) -> bool {
        mark(claim).and(mark(self.erased)).is_some()
            && self.is_of_source(claim)
            && cell_key(claim) == cell_key(self.erased)
    }

    /// Whether the erased claim names no edition, and counts unless it has been replaced.
    pub(super) fn is_upheld_by_hand(&self) -> bool {
        let is_replaced =
            |it| matches!(it, ExclusionReason::Outdated(_) | ExclusionReason::Dropped);
        mark(self.erased).is_none()
            && exclusions(self.answer).all(|(it, why)| it.id != self.erased.id || is_replaced(why))
    }

    /// The notes that keep the claims ended which the erased claim or its copies have replaced.
    pub(super) fn notes(&self) -> DatedNotes {
        if mark(self.erased).is_none() {
            return self.ended_claims(self.answer);
        }
        let mut staying = self.others().filter(|it| self.is_of_source(it));
        let copies = BTreeSet::from_iter(self.copies().map(|it| it.id));
        if staying.all(|it| copies.contains(&it.id)) {
            return DatedNotes::new();
        }
        let mut notes = DatedNotes::new();
        for claim in self.copies().chain([self.erased]) {
            let Some(own) = mark(claim).filter(|it| it.role == ClaimRole::Replaces) else {
                continue;
            };
            let earlier = (self.replaced_in_other_periods())
                .filter(|it| mark(it).map(|it| it.edition) < Some(own.edition));
            notes.extend(earlier.chain([claim]).map(|ended| {
                let note = ErasureNote::ReplacedCell {
                    signer: KeyStart::of(signer(claim)),
                    edition: own.edition,
                    cell: cell_key(ended),
                };
                (note, claim.received_at)
            }));
        }
        notes
    }

    /// The source's claims for other periods that an imported claim replaces at all their times, or
    /// ends because they have no period.
    fn replaced_in_other_periods(&self) -> impl Iterator<Item = &'a ClaimView> {
        let is_dated = |it: &ClaimView| it.assertion.validity.is_bounded();
        let own = &self.erased.assertion;
        let is_in_force = (self.copies().chain([self.erased])).any(|it| self.is_in_force(it));
        exclusions(self.answer).filter_map(move |(claim, why)| {
            let its = &claim.assertion;
            let is_outdated = matches!(why, ExclusionReason::Outdated(_))
                && is_in_force
                && its.timestamp < own.timestamp
                && self.always_replaces(claim);
            let is_dropped = why == ExclusionReason::Dropped
                && is_dated(self.erased)
                && !is_dated(claim)
                && (&own.subject, &own.predicate) == (&its.subject, &its.predicate);
            (self.is_of_source(claim) && (is_outdated || is_dropped)).then_some(claim)
        })
    }

    /// Notes the claims that `answer` has as superseded by the erased one, or as outdated by it in
    /// every view, unless they count at present.
    pub(super) fn ended_claims(&self, answer: &ResolvedQuestion) -> DatedNotes {
        let id = self.erased.id;
        let mut single = Vec::new();
        let mut outdated = BTreeMap::<_, Vec<_>>::new();
        for (claim, why) in exclusions(answer) {
            if why == ExclusionReason::Superseded(id) {
                single.push(claim);
            } else if why == ExclusionReason::Outdated(id) && self.always_replaces(claim) {
                outdated.entry(place(claim)).or_default().push(claim);
            }
        }
        let mut by_place = BTreeMap::<_, Vec<_>>::new();
        for claim in self.others().filter(|it| self.is_of_source(it)) {
            by_place.entry(place(claim)).or_default().push(claim);
        }
        let candidates = BTreeSet::from_iter(answer.candidates().map(|it| it.id));
        let mut notes = Vec::new();
        for (ended, claims) in outdated {
            let until = claims.iter().map(|it| order(it)).max().unwrap_or(0);
            let mut covered = by_place.remove(&ended).unwrap_or_default();
            covered.retain(|it| order(it) <= until);
            // Among many values, a claim replaces only its own, and the earlier others must stay.
            let must_stay =
                |it: &&ClaimView| candidates.contains(&it.id) || !self.always_replaces(it);
            let is_too_wide = covered.iter().any(must_stay);
            let are_all = covered.len() == claims.len();
            if is_too_wide || (are_all && claims.len() <= SINGLE_NOTES_MAX) {
                single.extend(claims);
            } else {
                notes.push(ErasureNote::EndedClaims {
                    signer: KeyStart::of(signer(self.erased)),
                    place: ended,
                    until,
                });
            }
        }
        single.retain(|ended| !self.counting.contains(&ended.id));
        notes.extend(
            single
                .iter()
                .map(|it| ErasureNote::ended_claim(signer(it), it.id)),
        );
        (notes.into_iter().map(|it| (it, self.erased.received_at))).collect()
    }

    /// The claims that only the erased one and those that `notes` end replace at some time.
    pub(super) fn not_ended_by(&self, notes: &DatedNotes) -> Vec<&'a ClaimView> {
        if !self.is_in_force(self.erased) {
            return Vec::new();
        }
        let excluded = BTreeSet::from_iter(exclusions(self.answer).map(|(it, _)| it.id));
        let copies = BTreeSet::from_iter(self.copies().map(|it| it.id));
        let is_ended = ended_by(notes);
        let (mut ending, staying): (Vec<_>, Vec<_>) = (self.others())
            .filter(|it| self.is_of_source(it) && self.is_in_force(it) && !copies.contains(&it.id))
            .partition(|it| is_ended(it));
        ending.push(self.erased);
        let is_uncovered = |claim: &ClaimView, ended: &ClaimView| {
            let mut rivals = staying.iter().filter_map(|it| time_replaced(it, claim));
            time_replaced(ended, claim).is_some_and(|time| {
                (excluded.contains(&claim.id) || !spans(ended, claim))
                    && !rivals.any(|it| covers(it, time))
            })
        };
        let mut revived = staying.clone();
        revived.retain(|claim| {
            claim.assertion.lifecycle.is_active() && ending.iter().any(|it| is_uncovered(claim, it))
        });
        revived.sort_by_key(|it| Reverse(it.assertion.timestamp));
        revived
    }

    fn is_in_force(&self, claim: &ClaimView) -> bool {
        !self.out_of_force.contains(&claim.id)
    }

    /// Whether the rest of the erased item's list replaces `other`, which must stay in order to
    /// hide a part of a claim that the list spares.
    fn is_left_to_list(&self, other: &ClaimView) -> bool {
        let is_hidden =
            |it: &&ClaimView| self.erased.spares(it.period()) && time_replaced(other, it).is_some();
        (self.items.iter()).any(|it| self.is_in_force(it) && time_replaced(it, other).is_some())
            && self.older.iter().any(is_hidden)
    }

    /// Whether `other` is replaced in every read. An alias can be ignored or removed, a lens can
    /// leave out an epoch, and an undated claim may spare other periods.
    fn always_replaces(&self, other: &ClaimView) -> bool {
        let (own, its) = (&self.erased.assertion, &other.assertion);
        let replaces = |it: &ClaimView| spans(it, other) && !it.spares(other.period());
        // The erased claim also ends the older ones that had replaced `other`.
        let older = self.older.iter().copied();
        let mut between = older.take_while(|it| its.timestamp < it.assertion.timestamp);
        (&own.subject, &own.predicate) == (&its.subject, &its.predicate)
            && (own.epoch.is_none() || own.epoch == its.epoch)
            && spans(self.erased, other)
            && !other.is_end()
            && !self.counting.contains(&other.id)
            && (replaces(self.erased) || between.any(replaces))
            && !self.is_left_to_list(other)
    }
}

/// Returns a test of whether `notes` end a claim of their source.
fn ended_by(notes: &DatedNotes) -> impl Fn(&ClaimView) -> bool {
    let (mut editions, mut orders) = (BTreeMap::new(), BTreeMap::new());
    for note in notes.keys() {
        if let ErasureNote::ReplacedCell { edition, cell, .. } = *note {
            let latest = editions.entry(cell).or_insert(edition);
            *latest = edition.max(*latest);
        } else if let ErasureNote::EndedClaims { place, until, .. } = *note {
            let latest = orders.entry(place).or_insert(until);
            *latest = until.max(*latest);
        }
    }
    move |claim| {
        let is_before = |edition: &EditionId| mark(claim).is_none_or(|it| it.edition < *edition);
        editions.get(&cell_key(claim)).is_some_and(is_before)
            || (orders.get(&place(claim))).is_some_and(|until| order(claim) <= *until)
            || notes.contains_key(&ErasureNote::ended_claim(signer(claim), claim.id))
    }
}

/// The period in which `claim` replaces `other`, a claim of the same source with one value.
fn time_replaced(claim: &ClaimView, other: &ClaimView) -> Option<Validity> {
    let (own, its) = (&claim.assertion, &other.assertion);
    let shared = own.validity.overlap(its.validity)?;
    let adds = ClaimMarks::of(own.meta.pairs()).is_addition()
        || mark(claim).is_some_and(|it| it.role == ClaimRole::Adds);
    let replaces = !adds && its.timestamp < own.timestamp && !claim.spares(other.period());
    replaces.then_some(shared)
}

/// Whether `claim` is valid whenever `other` is.
fn spans(claim: &ClaimView, other: &ClaimView) -> bool {
    covers(claim.assertion.validity, other.assertion.validity)
}

fn covers(period: Validity, other: Validity) -> bool {
    let shared = period.overlap(other);
    shared.is_some_and(|it| (it.from(), it.to()) == (other.from(), other.to()))
}

/// Yields the claims that do not count, each with the reason.
fn exclusions(answer: &ResolvedQuestion) -> impl Iterator<Item = (&ClaimView, ExclusionReason)> {
    let excluded = answer.resolution.excluded.iter();
    excluded.filter_map(|it| Some((answer.claims.get(it.claim)?, it.reason)))
}

fn mark(claim: &ClaimView) -> Option<EditionMark> {
    EditionMark::of_claim(&claim.assertion)
}

/// The first key that signed a claim. Its authors are identities.
pub(super) fn signer(claim: &ClaimView) -> AgentId {
    let mut keys = (claim.signed_by.iter()).chain(claim.assertion.authors.as_slice());
    keys.next().copied().unwrap_or(AgentId([0; 32]))
}

fn cell_key(claim: &ClaimView) -> CellKey {
    cell_of(ClaimArchive::of(&claim.assertion).claim()).key()
}

fn place(ClaimView { assertion, .. }: &ClaimView) -> ClaimPlace {
    let (subject, predicate) = (assertion.subject.as_str(), assertion.predicate.as_str());
    ClaimPlace::of(subject, predicate, assertion.validity)
}

fn order(claim: &ClaimView) -> u64 {
    ClaimPlace::order_of(mark(claim), claim.assertion.timestamp)
}
