//! The worst conflict on a question. Claims disagree only if they are valid at the same time, so
//! each period is judged by itself.

use crate::access::GuardedDatabase;
use crate::answer::shown_conflict;
use crate::database::{QueryPlan, ResolvedQuestion, ValidAt};
use crate::problem::RequestFault;
use api_types::answer::conflict_weight;
use model::comparison::ConflictKind;
use model::lens::{ConflictVerdict, ExclusionReason, Lens, LensOutcome, Rule};
use model::record::Assertion;
use model::{Question, Stamp, ValidTime};
use std::collections::BTreeSet;

/// Of a question with more periods only the latest are judged.
const PERIODS_MAX: usize = 512;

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
    /// A moment of the period; none if no claim has a period.
    pub(crate) moment: Option<ValidTime>,
    /// In how many other periods the question is contested.
    pub(crate) other_periods: usize,
}

impl WorstConflict {
    /// From the skeptic's answer regardless of validity; nothing if all claims say the same.
    pub(super) async fn find(
        database: GuardedDatabase<'_>,
        answer: &ResolvedQuestion,
        as_of: Stamp,
    ) -> Result<Option<Self>, RequestFault> {
        if !is_dated(answer) {
            return Ok(Self::of(answer, None));
        }
        let mut conflicts = Vec::new();
        for moment in moments_of_difference(&possible_claims(answer)) {
            let plan = QueryPlan {
                as_of: Some(as_of),
                ..about(&answer.question, Some(Rule::Skeptic.into()), Some(moment))
            };
            let then = Box::pin(database.query(plan)).await?.answers;
            conflicts.extend(then.first().and_then(|it| Self::of(it, Some(moment))));
        }
        let contested = conflicts.iter().filter(|it| it.is_contested()).count();
        // Of equally contested periods, the latest.
        let worst = (conflicts.into_iter()).max_by_key(|it| (it.is_contested(), it.weight));
        Ok(worst.map(|worst| Self {
            other_periods: contested.saturating_sub(1),
            ..worst
        }))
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

/// Whether a claim on the question has a period.
pub(super) fn is_dated(answer: &ResolvedQuestion) -> bool {
    let mut claims = answer.claims.iter();
    claims.any(|claim| period(&claim.assertion) != (i64::MIN, i64::MAX))
}

/// The claims that may count at some time: what is outdated across periods may be the latest in its
/// own.
pub(super) fn possible_claims(answer: &ResolvedQuestion) -> Vec<&Assertion> {
    let others = answer.resolution.excluded.iter().filter(|excluded| {
        matches!(
            excluded.reason,
            ExclusionReason::Outdated(_) | ExclusionReason::Inactive(_)
        )
    });
    let others = others.filter_map(|excluded| answer.claims.get(excluded.claim));
    let claims = answer.candidates().chain(others);
    claims.map(|claim| &claim.assertion).collect()
}

fn period(claim: &Assertion) -> (i64, i64) {
    let (from, to) = (claim.validity.from(), claim.validity.to());
    (
        from.map_or(i64::MIN, ValidTime::ms),
        to.map_or(i64::MAX, ValidTime::ms),
    )
}

/// A moment of each stretch of time in which claims are valid that differ, ascending. The stretches
/// in which only claims without a period are valid count as one.
fn moments_of_difference(claims: &[&Assertion]) -> Vec<ValidTime> {
    let ends: BTreeSet<_> = (claims.iter().map(|claim| period(claim)))
        .flat_map(<[i64; 2]>::from)
        .collect();
    let ends = Vec::from_iter(ends);
    let mut has_undated = false;
    let mut moments = Vec::new();
    for stretch in ends.windows(2).rev().take(PERIODS_MAX) {
        let moment = match *stretch {
            [i64::MIN, to] if to != i64::MAX => to - 1,
            [from, _] => from,
            _ => continue,
        };
        let is_valid = |claim: &&&Assertion| (period(claim).0..period(claim).1).contains(&moment);
        let valid: Vec<_> = claims.iter().filter(is_valid).collect();
        let is_undated = valid
            .iter()
            .all(|claim| period(claim) == (i64::MIN, i64::MAX));
        let mut pairs = valid.iter().zip(valid.iter().skip(1));
        let differs = pairs.any(|(one, next)| !crate::answer::state_the_same(one, next));
        if differs && !(is_undated && std::mem::replace(&mut has_undated, true)) {
            moments.extend(ValidTime::from_ms(moment));
        }
    }
    moments.reverse();
    moments
}
