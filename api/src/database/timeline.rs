//! Types of the reads over time: the history of an answer, and the changes between two times.

use super::{ClaimView, QueryPlan, ResolvedQuestion};
use model::comparison::UNIT_META_KEY;
use model::record::{PredicateRule, Validity};
use model::timeline::{HeldValues, StepCause};
use model::{Question, RecordId, Stamp};
use std::sync::Arc;

/// A page of the history of an answer.
#[derive(Debug, Default)]
pub struct HistoryPage {
    /// The steps, latest first.
    pub steps: Vec<PastAnswer>,
    /// The history covers records accepted up to this time.
    pub as_of: Stamp,
    /// The `as_of` of the next page, if one may follow.
    pub next: Option<Stamp>,
    /// Whether the question's records exceed the read limit, so that steps may be missing.
    pub is_abridged: bool,
}

/// One step in the history of an answer.
#[derive(Debug)]
pub struct PastAnswer {
    /// The time from which this answer holds.
    pub as_of: Stamp,
    /// The event that caused this step.
    pub cause: StepCause,
    /// The claims made or retracted in this step, up to a limit.
    pub claims: Vec<ClaimView>,
    /// The number of claims omitted from `claims`.
    pub claims_left_out: usize,
    /// The ids of the `claims` that cite a source which none of their authors signed.
    pub citing: Vec<RecordId>,
    /// The answer after this step; `None` if the question had no claim.
    pub answer: Option<ResolvedQuestion>,
    /// Whether this step changed the values that hold.
    pub is_changed: bool,
}

/// A request for the answers that differ between two times.
#[derive(Clone, Debug, PartialEq)]
pub struct ChangesPlan {
    /// The questions, how they are resolved, and the maximum number of changes. Its `as_of` is
    /// ignored.
    pub terms: QueryPlan,
    /// The earlier of the two times whose answers are compared.
    pub from: Stamp,
    /// The later of the two times whose answers are compared.
    pub to: Stamp,
    /// Whether to compare only subjects that got a claim between the two times.
    pub only_claimed: bool,
    /// With `only_claimed`, the source that the new claim must cite.
    pub source: Option<RecordId>,
    /// Unsigned rules to apply at the later time, to preview their effect.
    pub trial: Arc<[PredicateRule]>,
}

/// A page of changed answers.
#[derive(Debug, Default)]
pub struct ChangesPage {
    /// The changes, sorted by question. For each question the present answer comes first, then its
    /// periods.
    pub changes: Vec<AnswerChange>,
    /// How many questions were compared.
    pub checked: u64,
    /// The last question that was compared, if more may follow.
    pub next: Option<Question>,
    /// The first changed period of the question `next` that did not fit on this page.
    pub next_period: Option<Validity>,
    /// Whether a question is damaged or abridged, or a search index lacks the latest claims.
    pub may_be_incomplete: bool,
}

/// The answers to one question at two times.
#[derive(Debug)]
pub struct AnswerChange {
    /// The subject and predicate whose answers are compared.
    pub question: Question,
    /// The period that changed; `None` for the answers at the plan's `valid_at`.
    pub period: Option<Validity>,
    /// The answer at the earlier time; `None` if the question had no claim.
    pub before: Option<ResolvedQuestion>,
    /// The answer at the later time; `None` if the question had no claim.
    pub after: Option<ResolvedQuestion>,
}

impl AnswerChange {
    /// The sum of [`ClaimView::page_cost`] over the claims of both answers.
    pub fn page_cost(&self) -> usize {
        let answers = self.before.iter().chain(&self.after);
        answers.map(ResolvedQuestion::page_cost).sum()
    }
}

impl ChangesPage {
    /// Keeps the first `limit` changes, at least one, and leaves the others to the next page.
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
