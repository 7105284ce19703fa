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
    /// Whether only conflicts are wanted that wait for a curator, and in which periods.
    pub open: Option<OpenConflicts>,
}

/// Which periods of a question are listed, of those whose conflict waits for a curator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenConflicts {
    /// Each.
    Periods,
    /// The most contested; of equal ones the latest.
    Questions,
}

impl ConflictFilter {
    /// Whether no question is wanted whose claims all state the same.
    pub fn needs_a_difference(self) -> bool {
        let is_divided = matches!(
            self.verdict,
            Some(ConflictVerdict::Agreed | ConflictVerdict::Contested)
        );
        (is_divided || self.kind.is_some() || self.open.is_some()) && !self.or_dated
    }

    /// Whether an answer of the lens `skeptic` is wanted.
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

/// Whether conflicts that are asked for by this kind wait for a curator whatever their verdict.
/// Values that differ in less than substance may count as one.
pub fn needs_no_verdict(kind: Option<ConflictKind>) -> bool {
    kind.is_some_and(|kind| kind != ConflictKind::Substance)
}

/// Whether a curator has decided, and no later claim disagrees.
pub fn is_settled(resolution: &Resolution) -> bool {
    let mut decisions = resolution.summary.iter().flat_map(|one| &one.decision);
    decisions.any(|decision| !decision.is_challenged)
}

/// Whether a conflict has this verdict. A decision takes a question off the contested ones, until
/// a claim challenges it.
pub fn has_verdict(resolution: &Resolution, verdict: ConflictVerdict) -> bool {
    matches!(&resolution.outcome, LensOutcome::Conflict(conflict) if conflict.verdict == verdict)
        && !(is_settled(resolution) && verdict == ConflictVerdict::Contested)
}
