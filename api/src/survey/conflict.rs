//! The worst conflict on a question. Claims disagree only if they are valid at the same time, so
//! each period is judged by itself.

use crate::answer::shown_conflict;
use crate::database::{QueryPlan, ResolvedQuestion, ValidAt};
use api_types::answer::conflict_weight;
use model::comparison::ConflictKind;
use model::lens::{ConflictVerdict, Lens, LensOutcome};
use model::record::Validity;
use model::timeline::undated_moment;
use model::{Question, ValidTime};
use std::sync::Arc;

/// How claims on a question differ, in the period in which they differ most.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct WorstConflict {
    pub(crate) kind: ConflictKind,
    pub(crate) verdict: ConflictVerdict,
    /// Whether a curator has decided, and no later claim disagrees.
    pub(crate) is_settled: bool,
    pub(crate) score: f64,
    pub(crate) spread: f64,
    /// As [`conflict_weight`].
    pub(crate) weight: u64,
    /// None if the claims that differ have none.
    pub(crate) period: Option<Validity>,
    /// A moment of the period; none if no claim has a period.
    pub(crate) moment: Option<ValidTime>,
    /// In how many other periods the question is contested.
    pub(crate) other_periods: usize,
}

impl WorstConflict {
    /// From the skeptic's answers on the periods of a question; nothing if no claims differ.
    pub(super) fn among(periods: &[Arc<ResolvedQuestion>]) -> Option<Self> {
        let undated = undated_moment(periods.iter().filter_map(|answer| answer.period));
        let conflict =
            |it: &Arc<ResolvedQuestion>| Self::of(it, it.period.map_or(undated, Validity::moment));
        let conflicts: Vec<_> = periods.iter().filter_map(conflict).collect();
        let contested = conflicts.iter().filter(|it| it.is_contested()).count();
        // Of equally contested periods, the latest.
        let worst = (conflicts.into_iter()).max_by_key(|it| (it.is_contested(), it.weight));
        worst.map(|worst| Self {
            other_periods: contested.saturating_sub(1),
            ..worst
        })
    }

    fn of(answer: &ResolvedQuestion, moment: Option<ValidTime>) -> Option<Self> {
        let summary = answer.resolution.summary.as_ref()?;
        let (LensOutcome::Conflict(conflict), Some(kind)) =
            (&answer.resolution.outcome, summary.kind)
        else {
            return None;
        };
        let shown = shown_conflict(answer, conflict);
        let (score, spread) = (shown.score.map_or(0.0, |it| it.get()), shown.spread());
        Some(Self {
            kind,
            verdict: conflict.verdict,
            is_settled: summary.decision.iter().any(|it| !it.is_challenged),
            score,
            spread,
            weight: conflict_weight(kind, score, spread),
            period: answer.period,
            moment,
            other_periods: 0,
        })
    }

    fn is_contested(&self) -> bool {
        self.verdict == ConflictVerdict::Contested && !self.is_settled
    }

    /// Whether it waits for a curator, among the conflicts of a kind or among all. Values that
    /// differ in less than substance may count as one, and are listed only under their kind.
    pub(crate) fn is_listed(&self, kind: Option<ConflictKind>) -> bool {
        match kind {
            None => self.is_contested(),
            Some(ConflictKind::Substance) => self.is_contested() && kind == Some(self.kind),
            Some(kind) => kind == self.kind && !self.is_settled,
        }
    }
}

/// One question under all its names, at a moment or else now.
pub(crate) fn about(question: &Question, lens: Option<Lens>, at: Option<ValidTime>) -> QueryPlan {
    let mut plan = QueryPlan {
        valid_at: at.map_or(ValidAt::AsOf, ValidAt::Moment),
        ..QueryPlan::by_default(question.clone(), lens).unrelayed()
    };
    plan.selection.follow_aliases = true;
    plan
}
