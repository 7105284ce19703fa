//! Types of the reads over time: the history of an answer, and the changes between two times.

use super::{ClaimView, QueryPlan, ResolvedQuestion};
use model::comparison::UNIT_META_KEY;
use model::record::{PredicateRule, Validity};
use model::timeline::{HeldValues, StepCause};
use model::{Question, RecordId, Stamp};
use std::sync::Arc;

/// Some steps of the history of an answer.
#[derive(Debug, Default)]
pub struct HistoryPage {
    /// The latest first.
    pub steps: Vec<PastAnswer>,
    /// Up to when accepted records were seen.
    pub as_of: Stamp,
    /// The `as_of` of the next page, if one may follow.
    pub next: Option<Stamp>,
    /// Whether the question has more records than a read takes, so that steps may be missing.
    pub is_abridged: bool,
}

/// A step of a history.
#[derive(Debug)]
pub struct PastAnswer {
    /// From when the answer holds.
    pub as_of: Stamp,
    /// What happened then.
    pub cause: StepCause,
    /// The first claims that were made or retracted.
    pub claims: Vec<ClaimView>,
    /// How many more there were.
    pub claims_left_out: usize,
    /// Those of `claims` that cite a source which none of their authors signed.
    pub citing: Vec<RecordId>,
    /// Nothing if the question had no claim.
    pub answer: Option<ResolvedQuestion>,
    /// Whether other values held just before.
    pub is_changed: bool,
}

/// Which answers are compared.
#[derive(Clone, Debug, PartialEq)]
pub struct ChangesPlan {
    /// The questions, how they are resolved, and the most changes. Its `as_of` does not count.
    pub terms: QueryPlan,
    /// The earlier time.
    pub from: Stamp,
    /// The later time.
    pub to: Stamp,
    /// Whether only subjects are compared that got a claim in between.
    pub only_claimed: bool,
    /// The source that such a claim must cite.
    pub source: Option<RecordId>,
    /// Rules that count at the later time, although nobody has signed them.
    pub trial: Arc<[PredicateRule]>,
}

/// Some answers that changed.
#[derive(Debug, Default)]
pub struct ChangesPage {
    /// By question; of each the present answer first, and then by period.
    pub changes: Vec<AnswerChange>,
    /// How many questions were compared.
    pub checked: u64,
    /// The last question that was compared, if more may follow.
    pub next: Option<Question>,
    /// The first changed period of that question for which the page had no room.
    pub next_period: Option<Validity>,
    /// Whether a question is damaged or abridged, or a search index lacks the latest claims.
    pub may_be_incomplete: bool,
}

/// An answer at two times. There is none while its question has no claim.
#[derive(Debug)]
pub struct AnswerChange {
    /// What is asked.
    pub question: Question,
    /// Nothing for the answers at `valid_at`.
    pub period: Option<Validity>,
    /// As of the earlier time.
    pub before: Option<ResolvedQuestion>,
    /// As of the later one.
    pub after: Option<ResolvedQuestion>,
}

impl ChangesPage {
    /// Keeps the first changes, at least one, and leaves the others to the next page.
    pub fn cut(&mut self, limit: usize) {
        if let Some([last, first_left]) = self.changes.get(limit.saturating_sub(1)..=limit) {
            self.next = Some(last.question.clone());
            self.next_period = first_left
                .period
                .filter(|_| first_left.question == last.question);
            self.changes.truncate(limit);
        }
    }
}

/// Whether the same values hold in two answers to one question: [`HeldValues::are_the_same`].
pub fn hold_the_same(one: Option<&ResolvedQuestion>, other: Option<&ResolvedQuestion>) -> bool {
    let [one, other] = [one, other].map(|answer| answer.map(held_values).unwrap_or_default());
    one.are_the_same(&other)
}

fn held_values(answer: &ResolvedQuestion) -> HeldValues<'_> {
    HeldValues::of(
        &answer.resolution,
        answer.question.predicate.as_str(),
        |number| {
            let claim = &answer.claims.get(number)?.assertion;
            let unit = claim.meta.pairs().find(|(key, _)| *key == UNIT_META_KEY);
            Some(((&claim.object).into(), unit.map_or("", |(_, unit)| unit)))
        },
    )
}
