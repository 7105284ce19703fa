//! Makes the notes that keep claims ended once those that replaced them are erased.
//!
//! An imported claim leaves its shape, with which its source's editions go on deciding. For any
//! other claim, the lens says which claims it replaces, and when. The reply names those that no
//! note ends.

mod cells;
mod facts;
mod whole;

use crate::erasure::claim::signer;
use crate::erasure::notes::DatedNotes;
use api::database::ClaimView;
use facts::{ClaimFacts, indices};
use model::RecordId;
use model::editions::ClaimRole;
use model::erasure::ErasureNote;
use model::lens::ExclusionReason;
use model::record::{CellKey, TableEdition, Validity};
use model::timeline::{QuestionTimeline, ReplacedClaim};
use resolve::question::LoadedQuestion;
use std::collections::{BTreeMap, BTreeSet};

/// The claims on a question, split into those that are about to be erased and those that stay.
pub(super) struct QuestionErasure<'a> {
    question: &'a LoadedQuestion<'a>,
    timeline: QuestionTimeline<'a>,
    going: BTreeMap<usize, ClaimFacts<'a>>,
    staying: BTreeMap<usize, ClaimFacts<'a>>,
    /// The cells in which a staying claim is upheld.
    live_cells: BTreeSet<CellKey>,
    /// The cells to which `--add` has added. Until its undo, all their claims have its timestamp.
    added_cells: BTreeSet<CellKey>,
    /// The edition of the going claims, if all its claims go. What it says needs no note.
    whole_edition: Option<&'a TableEdition>,
}

/// What becomes of a claim that an erased one replaces.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReplacedFate {
    /// A note ends it.
    Noted,
    /// It counts again, and the reply says so.
    Named,
    /// Its editions decide on it, or the erased claim has no effect on it.
    LeftAlone,
}

impl<'a> QuestionErasure<'a> {
    /// `claims` are all claims of `question`, which must be read without regard to their periods.
    pub(super) fn of(
        question: &'a LoadedQuestion<'a>,
        claims: &'a [ClaimView],
        goes: impl Fn(&ClaimView) -> bool,
    ) -> Self {
        let resolution = question.how().resolve(&question.claims, &question.context);
        let reasons =
            BTreeMap::from_iter(resolution.excluded.iter().map(|it| (it.claim, it.reason)));
        let with_facts = |(at, view)| (at, ClaimFacts::of(at, view, reasons.get(&at).copied()));
        let all = claims.iter().enumerate().map(with_facts);
        let (going, staying): (BTreeMap<_, _>, BTreeMap<_, _>) =
            all.partition(|(_, it)| goes(it.view));
        let live = staying.values().filter(|it| it.is_upheld());
        let added =
            (going.values().chain(staying.values())).filter(|it| it.has_role(ClaimRole::Adds));
        Self {
            question,
            timeline: question.timeline(),
            live_cells: live.map(|it| it.cell_key).collect(),
            added_cells: added.map(|it| it.cell_key).collect(),
            going,
            staying,
            whole_edition: None,
        }
    }

    /// Says that all claims of an edition go.
    pub(super) fn of_whole(self, whole_edition: Option<&'a TableEdition>) -> Self {
        Self {
            whole_edition,
            ..self
        }
    }

    /// The notes after which no staying claim counts at a time at which a going one replaced it,
    /// other than those in [`Self::not_ended`].
    pub(super) fn notes(&self) -> DatedNotes {
        let mut notes = self.superseded_notes();
        notes.extend(self.replaced_cells());
        notes.extend(self.shapes());
        for newer in self.in_force().filter(|it| it.mark.is_none()) {
            let mut replaced = self.replaced_by(&[newer.at], ReplacedFate::Noted);
            let mut own = self.take_wholly_ended(&mut replaced, newer);
            for ReplacedClaim { at, periods } in replaced {
                let id = self.staying.get(&at).map(|it| it.view.id);
                own.extend(
                    periods
                        .into_iter()
                        .filter_map(|it| Some(ErasureNote::gap(id?, it))),
                );
            }
            notes.extend(own.into_iter().map(|it| (it, newer.view.received_at)));
        }
        notes
    }

    /// The claims that no note ends, and that count again at once or after an undo; newest first.
    pub(super) fn not_ended(&self) -> Vec<RecordId> {
        let replaced = self.replaced_by(&indices(self.in_force()), ReplacedFate::Named);
        let counting = (!replaced.is_empty()).then(|| self.counting_afterwards());
        let replaced = BTreeSet::from_iter(replaced.into_iter().map(|it| it.at));
        let revived = &replaced & &counting.unwrap_or_default();
        let mut named = Vec::from_iter(self.staying.values().filter(|older| {
            revived.contains(&older.at)
                || self.in_force().any(|it| self.may_return_later(older, it))
        }));
        named.sort_by_key(|it| it.body().timestamp);
        named.iter().rev().map(|it| it.view.id).collect()
    }

    /// The going claims that replace others, or would if the claims after them were taken back.
    fn in_force(&self) -> impl Iterator<Item = &ClaimFacts<'a>> {
        (self.going.values()).filter(|it| it.is_upheld() || it.is_dropped())
    }

    /// The staying claims that the claims `newer` replace, and that have this `fate`.
    fn replaced_by(&self, newer: &[usize], fate: ReplacedFate) -> Vec<ReplacedClaim> {
        let active = (self.staying.values()).filter(|it| it.body().lifecycle.is_active());
        self.timeline
            .replaced_by(newer, &indices(active), |older, newer| {
                let pair = self.staying.get(&older).zip(self.going.get(&newer));
                pair.is_some_and(|(older, newer)| self.fate(older, newer) == fate)
            })
    }

    fn fate(&self, older: &ClaimFacts<'_>, newer: &ClaimFacts<'_>) -> ReplacedFate {
        let is_in_cell = older.cell_key == newer.cell_key;
        // A claim of several authors is replaced once all of them have moved on.
        let is_outdated = matches!(older.reason, Some(ExclusionReason::Outdated(_)));
        if !older.is_by_authors_of(newer) && !is_outdated {
            ReplacedFate::LeftAlone
        } else if self.is_apart(older, newer) || (is_in_cell && continues(newer, older)) {
            ReplacedFate::Named
        } else if newer.mark.is_some() {
            // Editions reach only the claims that their source has signed alone.
            match older.body().authors == newer.body().authors {
                true => ReplacedFate::LeftAlone,
                false => ReplacedFate::Named,
            }
        } else if self.has_lost_reach(newer, older) {
            ReplacedFate::LeftAlone
        } else if is_in_cell || self.always_outranks(newer, older) {
            ReplacedFate::Noted
        } else {
            ReplacedFate::Named
        }
    }

    /// Whether some read does not have `newer` replace `older`, since it ignores aliases or leaves
    /// out superseded epochs.
    fn is_apart(&self, older: &ClaimFacts<'_>, newer: &ClaimFacts<'_>) -> bool {
        let epoch = newer
            .body()
            .epoch
            .filter(|it| Some(*it) != older.body().epoch);
        let past_epochs = &self.question.context.superseded_epochs;
        !older.has_name_of(newer) || epoch.is_some_and(|it| past_epochs.contains_key(&it))
    }

    /// Whether `newer` is pruned, and no undo would bring it back together with `older`.
    fn has_lost_reach(&self, newer: &ClaimFacts<'_>, older: &ClaimFacts<'_>) -> bool {
        let gaps = &self.question.context.editions.gaps;
        let is_held_down = older.is_dropped() || gaps.contains_key(&older.view.id);
        newer.is_dropped()
            && !self.live_cells.contains(&newer.cell_key)
            && !is_held_down
            && older.cell_key != newer.cell_key
    }

    /// Whether `newer` comes after a claim of another cell as they were signed. Otherwise it owes
    /// its rank to an edition that kept it or added to it, and that may be undone.
    fn always_outranks(&self, newer: &ClaimFacts<'_>, older: &ClaimFacts<'_>) -> bool {
        older.lies_under(newer) && !self.added_cells.contains(&newer.cell_key)
    }

    /// Whether `newer` would replace `older` once a co-author moves on, or an addition is undone.
    fn may_return_later(&self, older: &ClaimFacts<'_>, newer: &ClaimFacts<'_>) -> bool {
        let cells = [older.cell_key, newer.cell_key];
        let is_beside_addition = older.cell_key != newer.cell_key
            && cells.iter().any(|it| self.added_cells.contains(it))
            && newer.mark.is_none();
        older.lies_under(newer)
            && match older.is_by_authors_of(newer) {
                true => is_beside_addition && older.is_upheld(),
                false => newer.is_by_authors_of(older) && older.reason.is_none(),
            }
    }

    /// The indices of the staying claims that count in some period without the going ones.
    fn counting_afterwards(&self) -> BTreeSet<usize> {
        let replacing = self
            .in_force()
            .filter(|it| it.has_role(ClaimRole::Replaces));
        let replacing = BTreeMap::from_iter(replacing.map(|it| (it.cell_key, it.edition())));
        let is_left = |it: &&ClaimFacts<'_>| replacing.get(&it.cell_key) <= Some(&it.edition());
        let staying = indices(self.staying.values().filter(is_left));
        let claims = self.timeline.picked(&staying);
        let timeline = QuestionTimeline::new(&claims, &self.question.context, self.question.how());
        let counting = timeline.counting_periods().into_keys();
        counting.filter_map(|at| staying.get(at).copied()).collect()
    }

    /// Notes the claims that a going one supersedes.
    fn superseded_notes(&self) -> DatedNotes {
        let superseded = self.going.values().filter_map(|newer| {
            let id = newer.body().parent_hash?;
            let parent = self.staying.values().find(|it| it.view.id == id)?;
            let note = match parent.body().authors.as_slice() {
                [_] => ErasureNote::ended_claim(signer(parent.view), id),
                _ => ErasureNote::gap(id, Validity::default()),
            };
            (self.timeline.supersedes(newer.at, parent.at))
                .then_some((note, newer.view.received_at))
        });
        superseded.collect()
    }
}

/// Whether `newer` continues the series or the list of `older`, a claim of its cell.
fn continues(newer: &ClaimFacts<'_>, older: &ClaimFacts<'_>) -> bool {
    let is_of_one_file = older.edition() == newer.edition();
    newer.mark.is_some() && (is_of_one_file || !newer.has_role(ClaimRole::Replaces))
}
