//! Selects questions by their conflict.

use super::ResolvedQuestion;
use model::comparison::ConflictKind;
use model::lens::{ConflictVerdict, LensOutcome, Resolution};

/// The conflicts that are wanted: those that match all that is given.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConflictFilter {
    /// The verdict.
    pub verdict: Option<ConflictVerdict>,
    /// The kind.
    pub kind: Option<ConflictKind>,
    /// Whether every question on which a claim has a validity is wanted, too.
    pub or_dated: bool,
}

impl ConflictFilter {
    /// Whether no question is wanted whose claims all state the same.
    pub fn needs_a_difference(self) -> bool {
        let is_divided = matches!(
            self.verdict,
            Some(ConflictVerdict::Agreed | ConflictVerdict::Contested)
        );
        (is_divided || self.kind.is_some()) && !self.or_dated
    }

    /// Whether an answer of the lens `skeptic` is wanted.
    pub fn matches(self, answer: &ResolvedQuestion) -> bool {
        let kind = answer.resolution.summary.as_ref().and_then(|it| it.kind);
        self.or_dated && answer.is_dated()
            || self
                .verdict
                .is_none_or(|verdict| has_verdict(&answer.resolution, verdict))
                && (self.kind.is_none() || self.kind == kind)
    }
}

/// Whether a conflict has this verdict. A decision takes a question off the contested ones, until
/// a claim challenges it.
pub fn has_verdict(resolution: &Resolution, verdict: ConflictVerdict) -> bool {
    let mut decisions = resolution.summary.iter().flat_map(|one| &one.decision);
    let is_settled = decisions.any(|decision| !decision.is_challenged);
    matches!(&resolution.outcome, LensOutcome::Conflict(conflict) if conflict.verdict == verdict)
        && !(is_settled && verdict == ConflictVerdict::Contested)
}
