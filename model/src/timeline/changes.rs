//! Compares the timelines of one question as of two times.

use super::{HeldValues, QuestionTimeline, TimelineTerms};
use crate::lens::{LensContext, StoredClaim};
use crate::record::Validity;

/// A period whose answer differs between two timelines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeriodChange {
    /// The period. If unbounded, the change is between the answers at each timeline's `valid_at`.
    pub validity: Validity,
    /// The indices of the claims that count in the earlier timeline.
    pub before: Vec<usize>,
    /// The indices of the claims that count in the later timeline.
    pub after: Vec<usize>,
}

/// Yields the change of the present answer, if any, then the changes in other periods in ascending
/// order. `first` resumes from a later change's period, for paging.
pub fn changed_periods<'t>(
    earlier: &'t QuestionTimeline<'t>,
    later: &'t QuestionTimeline<'t>,
    first: Option<Validity>,
) -> impl Iterator<Item = PeriodChange> {
    let present = PeriodChange::of_present(earlier, later);
    let head = first.is_none().then(|| present.clone());
    let from = first.and_then(|first| first.from());
    let mut ones = earlier.all_time_from(from).peekable();
    let mut others = later.all_time_from(from).peekable();
    let overlaps = std::iter::from_fn(move || {
        let (one, other) = ones.peek().zip(others.peek())?;
        let to = one
            .validity
            .to()
            .into_iter()
            .chain(other.validity.to())
            .min();
        let overlap = PeriodChange {
            validity: Validity::new(one.validity.from().max(other.validity.from()), to).ok()?,
            before: one.claims.clone(),
            after: other.claims.clone(),
        };
        ones.next_if(|it| it.validity.to() == to);
        others.next_if(|it| it.validity.to() == to);
        Some(overlap)
    });
    let others =
        overlaps.filter(move |it| it.before != present.before || it.after != present.after);
    (head.into_iter().chain(others)).filter(|it| it.differs(earlier, later))
}

/// The change of the answer at `valid_at` alone, if there is one.
pub fn changed_present(
    earlier: &QuestionTimeline<'_>,
    later: &QuestionTimeline<'_>,
) -> Option<PeriodChange> {
    Some(PeriodChange::of_present(earlier, later)).filter(|it| it.differs(earlier, later))
}

impl PeriodChange {
    fn of_present(earlier: &QuestionTimeline<'_>, later: &QuestionTimeline<'_>) -> Self {
        Self {
            validity: Validity::default(),
            before: earlier.present(),
            after: later.present(),
        }
    }

    fn differs(&self, earlier: &QuestionTimeline<'_>, later: &QuestionTimeline<'_>) -> bool {
        let (before, after) = (earlier.held(&self.before), later.held(&self.after));
        match later.is_literal {
            true => !before.are_written_alike(&after),
            false => !before.are_the_same(&after),
        }
    }
}

impl QuestionTimeline<'_> {
    /// The winning values among the claims at the indices `counting`.
    pub fn held(&self, counting: &[usize]) -> HeldValues<'_> {
        // Until its first claim a question has no answer, whatever a gold standard says.
        if self.claims.is_empty() {
            return HeldValues::default();
        }
        let mut how = self.how;
        how.terms.valid_at = None;
        how.held(&self.picked(counting), &self.context)
    }
}

impl TimelineTerms<'_> {
    /// The winning values at one moment, computed without building a timeline.
    pub fn held<'a>(&self, claims: &[StoredClaim<'a>], context: &'a LensContext) -> HeldValues<'a> {
        let stated = |number: usize| match claims.get(number) {
            Some(claim) => Some((claim.value, claim.unit)),
            None => (context.gold.get(number - claims.len()))
                .map(|gold| ((&gold.standard.object).into(), "")),
        };
        HeldValues::of(&self.resolve(claims, context), &context.predicate, stated)
    }
}
