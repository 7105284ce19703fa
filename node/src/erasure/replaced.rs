//! Makes the notes that keep claims ended once those that replaced them are erased.
//!
//! The lens says which claims are replaced, and when. This file only chooses the notes for that.
//! Within one cell of a table, the editions decide.

use crate::erasure::claim::{cell_key, mark, signer};
use crate::erasure::notes::DatedNotes;
use api::database::ClaimView;
use model::RecordId;
use model::editions::{ClaimArchive, ClaimRole, EditionMark, cell_of};
use model::erasure::{ClaimPlace, ErasureNote, KeyStart};
use model::lens::ExclusionReason;
use model::record::{CellKey, PrunedCells, TableEdition, Validity};
use model::timeline::{QuestionTimeline, ReplacedClaim};
use resolve::question::LoadedQuestion;
use std::collections::{BTreeMap, BTreeSet};

/// Up to this many replaced claims get a note each. One note for all would also end a claim that is
/// made later with an early date.
const SINGLE_NOTES_MAX: usize = 8;

/// A claim with its index on its question.
type PlacedClaim<'a> = (usize, &'a ClaimView);

/// The claims on a question, split into those that are about to be erased and those that stay.
pub(super) struct QuestionErasure<'a> {
    question: &'a LoadedQuestion<'a>,
    timeline: QuestionTimeline<'a>,
    reasons: BTreeMap<usize, ExclusionReason>,
    going: Vec<PlacedClaim<'a>>,
    staying: Vec<PlacedClaim<'a>>,
    /// The edition of the going claims, if all its claims go. What it says needs no note.
    edition: Option<&'a TableEdition>,
}

impl<'a> QuestionErasure<'a> {
    /// `claims` are all claims of `question`, which must be read without regard to their periods.
    pub(super) fn of(
        question: &'a LoadedQuestion<'a>,
        claims: &'a [ClaimView],
        goes: impl Fn(&ClaimView) -> bool,
    ) -> Self {
        let resolution = question.how().resolve(&question.claims, &question.context);
        let excluded = resolution.excluded.iter();
        let (going, staying) = claims.iter().enumerate().partition(|(_, it)| goes(it));
        Self {
            question,
            timeline: question.timeline(),
            reasons: excluded.map(|it| (it.claim, it.reason)).collect(),
            going,
            staying,
            edition: None,
        }
    }

    /// Says that the going claims are those of `edition`, which stays.
    pub(super) fn within(self, edition: Option<&'a TableEdition>) -> Self {
        Self { edition, ..self }
    }

    /// The notes after which no staying claim counts at a time at which a going one replaced it,
    /// other than those in [`Self::not_ended`].
    pub(super) fn notes(&self) -> DatedNotes {
        let mut notes = self.superseded_notes();
        notes.extend(self.cell_notes());
        let gaps = &self.question.context.editions.gaps;
        let added_cells = self.added_cells();
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        let live = (self.staying.iter()).filter(|(at, _)| self.is_upheld(*at));
        let live_cells = BTreeSet::from_iter(live.map(|(_, it)| cell_key(it)));
        for one @ (at, claim) in self.in_force().filter(|(_, it)| !is_added(it)) {
            // A pruned claim replaces only those that would return together with it.
            let pruned =
                Some(cell_key(claim)).filter(|it| self.is_dropped(at) && !live_cells.contains(it));
            let added = Some(cell_key(claim)).filter(|it| added_cells.contains(it));
            let group = (mark(claim).map(|it| it.edition), name(claim), pruned, added);
            groups.entry(group).or_default().push(one);
        }
        for ((edition, _, pruned, added), newer) in groups {
            let Some(&(_, first)) = newer.iter().min_by_key(|(_, it)| it.received_at) else {
                continue;
            };
            let mut older = self.open_to_notes(&newer);
            older.retain(|(at, it)| {
                let is_held_down = self.is_dropped(*at) || gaps.contains_key(&it.id);
                pruned.is_none_or(|cell| is_held_down || cell == cell_key(it))
            });
            older.retain(|(_, it)| added.is_none_or(|cell| cell == cell_key(it)));
            let mut replaced = self
                .timeline
                .replaced_by(&indices(&newer), &indices(&older));
            let mut own = match edition {
                None => self.take_wholly_ended(&mut replaced, first),
                Some(_) => Vec::new(),
            };
            for ReplacedClaim { at, periods } in replaced {
                let id = self.question.claims.get(at).map(|it| it.id);
                let gap = |period| Some(ErasureNote::gap(id?, period, edition));
                own.extend(periods.into_iter().filter_map(gap));
            }
            notes.extend(own.into_iter().map(|it| (it, first.received_at)));
        }
        notes
    }

    /// The claims that no note ends and that may count again, the newest first: the earlier rows of
    /// a series, those that some read or some co-author has as counting, and those beside
    /// additions.
    pub(super) fn not_ended(&self) -> Vec<RecordId> {
        let added_cells = self.added_cells();
        let (mut spared, mut revived) = (BTreeSet::new(), BTreeSet::new());
        for (at, newer) in self.in_force() {
            let is_spared =
                |(_, it): &&PlacedClaim<'_>| is_earlier_row(it, newer) || self.is_apart(it, newer);
            let older = Vec::from_iter(self.staying.iter().filter(is_spared).map(|(at, _)| *at));
            spared.extend(
                self.timeline
                    .replaced_by(&[at], &older)
                    .iter()
                    .map(|it| it.at),
            );
            let shared = (self.staying.iter())
                .filter(|(at, it)| !self.reasons.contains_key(at) && is_left_to_others(it, newer));
            spared.extend(shared.map(|(at, _)| *at));
            let beside_additions = self.staying.iter().filter(|(at, it)| {
                let cells = [cell_key(it), cell_key(newer)];
                cells.iter().any(|cell| added_cells.contains(cell))
                    && self.is_upheld(*at)
                    && may_replace_in_other_cell(newer, it)
            });
            revived.extend(beside_additions.map(|(at, _)| *at));
        }
        if !spared.is_empty() {
            let claims = self.timeline.picked(&indices(&self.staying));
            let (context, how) = (&self.question.context, self.question.how());
            let counting = QuestionTimeline::new(&claims, context, how).counting_periods();
            let counting = counting.into_keys().filter_map(|at| self.staying.get(at));
            revived.extend(counting.map(|(at, _)| *at).filter(|at| spared.contains(at)));
        }
        let mut named = Vec::from_iter(self.staying.iter().filter(|(at, _)| revived.contains(at)));
        named.sort_by_key(|(_, it)| it.assertion.timestamp);
        named.iter().rev().map(|(_, it)| it.id).collect()
    }

    /// The cells to which `--add` has added. That gives all their claims a later timestamp, until
    /// it is undone, so the lens cannot say what they replace in other cells.
    fn added_cells(&self) -> BTreeSet<CellKey> {
        let all = self.going.iter().chain(&self.staying);
        let added = all.filter(|(_, it)| is_added(it));
        added.map(|(_, it)| cell_key(it)).collect()
    }

    /// The going claims that replace others, or would if the claims after them were taken back.
    fn in_force(&self) -> impl Iterator<Item = PlacedClaim<'a>> {
        (self.going.iter().copied()).filter(|(at, _)| self.is_upheld(*at) || self.is_dropped(*at))
    }

    /// Whether nothing but the claims after it keeps a claim from having its effect.
    fn is_upheld(&self, at: usize) -> bool {
        let reason = self.reasons.get(&at);
        reason.is_none_or(|it| it.depends_on_period())
    }

    fn is_dropped(&self, at: usize) -> bool {
        self.reasons.get(&at) == Some(&ExclusionReason::Dropped)
    }

    /// Whether some read does not have `newer` replace `older`, since it ignores aliases or leaves
    /// out superseded epochs.
    fn is_apart(&self, older: &ClaimView, newer: &ClaimView) -> bool {
        let (its, own) = (&older.assertion, &newer.assertion);
        let past_epochs = &self.question.context.superseded_epochs;
        name(older) != name(newer)
            || (own.epoch != its.epoch && own.epoch.is_some_and(|it| past_epochs.contains_key(&it)))
    }

    /// The staying claims that a note on `newer` may end. Those have one name and one edition.
    fn open_to_notes(&self, newer: &[PlacedClaim<'a>]) -> Vec<PlacedClaim<'a>> {
        let Some((_, first)) = newer.first() else {
            return Vec::new();
        };
        let roles = newer
            .iter()
            .filter_map(|(_, it)| Some((cell_key(it), mark(it)?.role)));
        let roles = BTreeMap::from_iter(roles);
        let is_left_to_editions = |(at, claim): PlacedClaim<'_>| {
            let adopts_until = self.edition.and_then(|it| it.adopts_until);
            let is_of_table =
                mark(claim).is_some() || Some(claim.assertion.timestamp) <= adopts_until;
            let in_cell = roles.get(&cell_key(claim));
            in_cell.is_some_and(|role| is_of_table || *role != ClaimRole::Replaces)
                || (self.is_dropped(at) && self.stays_dropped(claim, first))
        };
        // A claim of several authors is replaced once all of them have moved on.
        let is_outdated = |at| matches!(self.reasons.get(at), Some(ExclusionReason::Outdated(_)));
        let open = self.staying.iter().filter(|one @ (at, claim)| {
            claim.assertion.lifecycle.is_active()
                && (is_of_authors(claim, first) || is_outdated(at))
                && !self.is_apart(claim, first)
                && !is_left_to_editions(**one)
        });
        open.copied().collect()
    }

    /// Whether the erased edition, of which `newer` is a claim, drops `older` without any gap.
    fn stays_dropped(&self, older: &ClaimView, newer: &ClaimView) -> bool {
        let prunes_all = (self.edition).is_some_and(|it| it.pruning == PrunedCells::Prefixes);
        let is_earlier = mark(older).map(|it| it.edition) < mark(newer).map(|it| it.edition);
        let ends_unnamed = has_period_name(newer) && !has_period_name(older);
        self.edition.is_some() && is_earlier && (prunes_all || ends_unnamed)
    }

    /// Notes the claims that a going one supersedes.
    fn superseded_notes(&self) -> DatedNotes {
        let superseded = self.going.iter().filter_map(|(at, newer)| {
            let parent = newer.assertion.parent_hash?;
            let (parent_at, claim) = self.staying.iter().find(|(_, it)| it.id == parent)?;
            let note = match claim.assertion.authors.as_slice() {
                [_] => ErasureNote::ended_claim(signer(claim), claim.id),
                _ => ErasureNote::gap(claim.id, Validity::default(), None),
            };
            (self.timeline.supersedes(*at, *parent_at)).then_some((note, newer.received_at))
        });
        superseded.collect()
    }

    /// Notes the cells in which an edition has replaced claims: that of each going claim and, for
    /// a claim with a named period, the one without.
    fn cell_notes(&self) -> DatedNotes {
        let mut notes = DatedNotes::new();
        let cells = BTreeSet::from_iter((self.staying.iter()).map(|(_, it)| cell_key(it)));
        let unnamed =
            (self.staying.iter()).filter(|(at, it)| self.is_dropped(*at) && !has_period_name(it));
        let unnamed = Vec::from_iter(unnamed.map(|(_, it)| *it));
        for (_, claim) in &self.going {
            let Some(own) = mark(claim).filter(|it| it.role == ClaimRole::Replaces) else {
                continue;
            };
            let ended = unnamed.iter().filter(|it| {
                has_period_name(claim)
                    && is_of_authors(it, claim)
                    && !self.is_apart(it, claim)
                    && mark(it).map(|it| it.edition) < Some(own.edition)
            });
            let ended = ended
                .map(|it| cell_key(it))
                .filter(|it| !self.lists_as_ended(it));
            let replaced = Some(cell_key(claim)).filter(|it| cells.contains(it));
            for cell in ended.chain(replaced.filter(|it| !self.lists_as_replaced(it))) {
                let note = ErasureNote::ReplacedCell {
                    signer: KeyStart::of(signer(claim)),
                    edition: own.edition,
                    cell,
                };
                notes.insert(note, claim.received_at);
            }
        }
        notes
    }

    fn lists_as_ended(&self, cell: &CellKey) -> bool {
        self.edition.is_some_and(|it| it.lists.ended.contains(cell))
    }

    fn lists_as_replaced(&self, cell: &CellKey) -> bool {
        self.edition.is_some_and(|it| {
            let listed = it.lists.replaced.as_ref();
            it.may_replace_unlisted() || listed.is_some_and(|cells| cells.contains(cell))
        })
    }

    /// Takes the claims out of `replaced` that need no gap, and returns the fewer notes that end
    /// them. Such a claim has one author, is replaced for all of its period, and hides no other.
    fn take_wholly_ended(
        &self,
        replaced: &mut Vec<ReplacedClaim>,
        erased: &ClaimView,
    ) -> Vec<ErasureNote> {
        let claims = &self.question.claims;
        let is_whole = |at: usize, periods: &[Validity]| {
            (claims.get(at)).is_some_and(|own| periods.iter().any(|it| it.covers(own.validity)))
        };
        let whole = replaced.iter().filter(|it| is_whole(it.at, &it.periods));
        let mut ended = BTreeSet::from_iter(whole.map(|it| it.at));
        if ended.is_empty() {
            return Vec::new();
        }
        let counting = self.timeline.counting_periods();
        let of_source = self
            .staying
            .iter()
            .filter(|(_, it)| is_of_authors(it, erased));
        let hidden = of_source.clone().filter(|(at, it)| {
            it.assertion.lifecycle.is_active()
                && !ended.contains(at)
                && !self.is_dropped(*at)
                && !counting.get(at).is_some_and(|it| is_whole(*at, it))
        });
        let hidden = self
            .timeline
            .picked(&Vec::from_iter(hidden.map(|(at, _)| *at)));
        ended.retain(|at| {
            let alone = claims.get(*at).filter(|it| it.authors.len() == 1);
            alone.is_some_and(|claim| {
                let mut earlier = hidden.iter().filter(|it| it.timestamp < claim.timestamp);
                earlier.all(|it| it.validity.overlap(claim.validity).is_none())
            })
        });
        replaced.retain(|it| !ended.contains(&it.at));
        let mut by_place = BTreeMap::<_, Vec<_>>::new();
        for one in of_source {
            let authors = one.1.assertion.authors.as_slice();
            let own = by_place.entry((authors, place(one.1))).or_default();
            own.push(*one);
        }
        let notes = by_place.into_values();
        (notes.flat_map(|claims| ending_notes(&claims, &ended))).collect()
    }
}

/// The notes that end those of a source's `claims` in one place whose indices are in `ended`.
fn ending_notes(claims: &[PlacedClaim<'_>], ended: &BTreeSet<usize>) -> Vec<ErasureNote> {
    let own = claims.iter().filter(|(at, _)| ended.contains(at));
    let Some((_, last)) = own.clone().max_by_key(|(_, it)| order(it)) else {
        return Vec::new();
    };
    let until = order(last);
    let must_stay = |(at, it): &PlacedClaim<'_>| {
        order(it) <= until
            && !ended.contains(at)
            && (it.assertion.lifecycle.is_active() || it.is_end())
    };
    if own.clone().count() <= SINGLE_NOTES_MAX || claims.iter().any(must_stay) {
        return Vec::from_iter(own.map(|(_, it)| ErasureNote::ended_claim(signer(it), it.id)));
    }
    vec![ErasureNote::EndedClaims {
        signer: KeyStart::of(signer(last)),
        place: place(last),
        until,
    }]
}

/// Whether `--add` imported a claim. That is meant to replace nothing, so it leaves no note.
fn is_added(claim: &ClaimView) -> bool {
    mark(claim).is_some_and(|it| it.role == ClaimRole::Adds)
}

/// Whether `older` belongs to the series that `newer` continues. Its file states both.
fn is_earlier_row(older: &ClaimView, newer: &ClaimView) -> bool {
    let continues = |own: EditionMark| {
        own.role != ClaimRole::Replaces || mark(older).is_some_and(|it| it.edition == own.edition)
    };
    mark(newer).is_some_and(continues) && cell_key(older) == cell_key(newer)
}

/// Whether `older` is the source's claim for another period that overlaps, and was signed earlier.
fn may_replace_in_other_cell(newer: &ClaimView, older: &ClaimView) -> bool {
    let signed_ms = |it: &ClaimView| {
        (it.confirmed.as_ref()).map_or(it.assertion.timestamp.ms(), |own| own.timestamp)
    };
    let (its, own) = (&older.assertion, &newer.assertion);
    is_of_authors(older, newer)
        && cell_key(older) != cell_key(newer)
        && signed_ms(older) < signed_ms(newer)
        && its.validity.overlap(own.validity).is_some()
}

/// Whether only some authors of `older` have moved on with `newer`.
fn is_left_to_others(older: &ClaimView, newer: &ClaimView) -> bool {
    let (its, own) = (&older.assertion, &newer.assertion);
    is_of_authors(newer, older)
        && !is_of_authors(older, newer)
        && its.timestamp < own.timestamp
        && its.validity.overlap(own.validity).is_some()
}

/// Whether all authors of `claim` are among those of `other`.
fn is_of_authors(claim: &ClaimView, other: &ClaimView) -> bool {
    let others = other.assertion.authors.as_slice();
    (claim.assertion.authors.as_slice().iter()).all(|it| others.contains(it))
}

fn has_period_name(claim: &ClaimView) -> bool {
    !cell_of(ClaimArchive::of(&claim.assertion).claim())
        .period
        .is_empty()
}

fn indices(claims: &[PlacedClaim<'_>]) -> Vec<usize> {
    claims.iter().map(|(at, _)| *at).collect()
}

/// The subject and the predicate of a claim, as they were signed.
fn name(ClaimView { assertion, .. }: &ClaimView) -> [&str; 2] {
    [assertion.subject.as_str(), assertion.predicate.as_str()]
}

fn place(claim: &ClaimView) -> ClaimPlace {
    let [subject, predicate] = name(claim);
    ClaimPlace::of(subject, predicate, claim.assertion.validity)
}

fn order(claim: &ClaimView) -> u64 {
    ClaimPlace::order_of(mark(claim), claim.assertion.timestamp)
}
