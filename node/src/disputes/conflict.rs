//! The worst conflict on a question. Claims disagree only if they are valid at the same time, so
//! each period is judged by itself.

use api::database::{
    QueryPlan, ResolvedQuestion, ValidAt, WorstConflict, is_settled, needs_no_verdict,
};
use model::comparison::ConflictKind;
use model::lens::{ConflictVerdict, Lens, LensOutcome};
use model::record::Validity;
use model::timeline::undated_moment;
use model::{Question, ValidTime};
use std::sync::Arc;

/// Picks the worst conflict from the `skeptic` answers for each period of a question. Returns
/// `None` if no claims differ.
pub(super) fn worst_among(periods: &[Arc<ResolvedQuestion>]) -> Option<WorstConflict> {
    let undated = undated_moment(periods.iter().filter_map(|answer| answer.period));
    let conflict =
        |it: &Arc<ResolvedQuestion>| conflict_in(it, it.period.map_or(undated, Validity::moment));
    let conflicts: Vec<_> = periods.iter().filter_map(conflict).collect();
    let contested = conflicts.iter().filter(|it| is_contested(it)).count();
    // The latest period wins a tie.
    let worst = (conflicts.into_iter()).max_by_key(|it| (is_contested(it), it.weight));
    worst.map(|worst| WorstConflict {
        other_periods: contested.saturating_sub(1),
        ..worst
    })
}

fn conflict_in(answer: &ResolvedQuestion, moment: Option<ValidTime>) -> Option<WorstConflict> {
    let summary = answer.resolution.summary.as_ref()?;
    let LensOutcome::Conflict(conflict) = &answer.resolution.outcome else {
        return None;
    };
    let kind = summary.kind?;
    let shown = api::shown_conflict(answer, conflict);
    let (score, spread) = (shown.score.map_or(0.0, |it| it.get()), shown.spread());
    Some(WorstConflict {
        kind,
        verdict: conflict.verdict,
        is_settled: is_settled(&answer.resolution),
        score,
        spread,
        weight: shown.weight(kind),
        period: answer.period,
        moment,
        other_periods: 0,
    })
}

/// Whether a `skeptic` answer has several authors, and a value that only one of them states.
pub(super) fn has_a_value_of_one_author(answer: &ResolvedQuestion) -> bool {
    let LensOutcome::Conflict(conflict) = &answer.resolution.outcome else {
        return false;
    };
    let sole = conflict.values.iter().find(|it| it.authors.len() == 1);
    sole.is_some_and(|sole| conflict.values.iter().any(|it| it.authors != sole.authors))
}

fn is_contested(conflict: &WorstConflict) -> bool {
    conflict.verdict == ConflictVerdict::Contested && !conflict.is_settled
}

/// Whether a conflict awaits a curator, and so belongs in the list for `kind` (`None`: all kinds).
pub(crate) fn is_listed(conflict: &WorstConflict, kind: Option<ConflictKind>) -> bool {
    kind.is_none_or(|kind| kind == conflict.kind)
        && (is_contested(conflict) || needs_no_verdict(kind) && !conflict.is_settled)
}

/// Plans a query for one question, following aliases, at the valid time `at` (default: now).
pub(crate) fn about(question: &Question, lens: Option<Lens>, at: Option<ValidTime>) -> QueryPlan {
    let mut plan = QueryPlan {
        valid_at: at.map_or(ValidAt::AsOf, ValidAt::Moment),
        ..QueryPlan::by_default(question.clone(), lens).unrelayed()
    };
    plan.selection.follow_aliases = true;
    plan
}
