//! Selects questions by their conflict.

use super::ResolvedQuestion;
use model::comparison::ConflictKind;
use model::lens::{ConflictVerdict, LensOutcome, Resolution};

/// A filter on conflicts. A conflict must match every condition that is set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConflictFilter {
    /// Only conflicts with this verdict.
    pub verdict: Option<ConflictVerdict>,
    /// Only conflicts of this kind.
    pub kind: Option<ConflictKind>,
    /// Whether to also match every question that has a claim with a validity period.
    pub or_dated: bool,
    /// If set, matches only conflicts that await a curator, and says which of their periods to
    /// list.
    pub open: Option<OpenConflicts>,
}

/// Which periods to list when a question has conflicts that await a curator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenConflicts {
    /// Lists every period in which the question has a conflict that awaits a curator.
    Periods,
    /// Only the most contested period of each question; the latest wins a tie.
    Questions,
}

impl ConflictFilter {
    /// Whether the filter rejects every question whose claims all agree.
    pub fn needs_a_difference(self) -> bool {
        let is_divided = matches!(
            self.verdict,
            Some(ConflictVerdict::Agreed | ConflictVerdict::Contested)
        );
        (is_divided || self.kind.is_some() || self.open.is_some()) && !self.or_dated
    }

    /// Whether an answer of the lens `skeptic` passes the filter.
    pub fn matches(self, answer: &ResolvedQuestion) -> bool {
        let kind = answer.resolution.summary.as_ref().and_then(|it| it.kind);
        self.or_dated && answer.is_dated()
            || self
                .verdict
                .is_none_or(|verdict| has_verdict(&answer.resolution, verdict))
                && (self.kind.is_none() || self.kind == kind)
                && (self.open.is_none() || self.is_open(&answer.resolution))
    }

    fn is_open(self, resolution: &Resolution) -> bool {
        let is_contested = has_verdict(resolution, ConflictVerdict::Contested);
        !is_settled(resolution) && (is_contested || needs_no_verdict(self.kind))
    }
}

/// Whether a filter for this `kind` of conflict skips the check that the question is contested.
/// Values that differ only slightly, such as in spelling, may count as agreeing in the verdict.
pub fn needs_no_verdict(kind: Option<ConflictKind>) -> bool {
    kind.is_some_and(|kind| kind != ConflictKind::Substance)
}

/// Whether a curator has decided, and no later claim disagrees.
pub fn is_settled(resolution: &Resolution) -> bool {
    let mut decisions = resolution.summary.iter().flat_map(|one| &one.decision);
    decisions.any(|decision| !decision.is_challenged)
}

/// Whether a conflict has this verdict. A decided question does not count as contested until a
/// claim challenges the decision.
pub fn has_verdict(resolution: &Resolution, verdict: ConflictVerdict) -> bool {
    matches!(&resolution.outcome, LensOutcome::Conflict(conflict) if conflict.verdict == verdict)
        && !(is_settled(resolution) && verdict == ConflictVerdict::Contested)
}
