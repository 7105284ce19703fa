//! Renders the conflict of a question for lists of disputes.

use super::claims::NumberedClaims;
use super::held_answer;
use super::values;
use crate::database::{AnswerDetail, ResolvedQuestion};
use crate::database::{ClaimView, DecidedCell};
use api_types::answer::{Conflict, SupportedValue};
use api_types::answer::{DecidingRecord, ListedDecision};
use model::lens::DECISION_META_KEY;
use model::lens::{LensConflict, LensOutcome};

/// The maximum number of values that a contested question lists with their support.
const SUPPORTED_VALUES_MAX: usize = 100;

/// Renders a conflict of the lens `skeptic` for clients.
pub fn shown_conflict(answer: &ResolvedQuestion, conflict: &LensConflict) -> Conflict {
    NumberedClaims::of(answer, AnswerDetail::Brief).conflict(conflict)
}

/// The `severity` of the skeptic's answer; 0 if no claims differ.
pub fn severity(answer: &ResolvedQuestion) -> u64 {
    let LensOutcome::Conflict(conflict) = &answer.resolution.outcome else {
        return 0;
    };
    let claims = NumberedClaims::of(answer, AnswerDetail::Brief);
    claims.severity(&claims.conflict(conflict)).unwrap_or(0)
}

/// Like [`severity`], but also under lens version 4, whose answers have none.
pub fn ranking_weight(answer: &ResolvedQuestion) -> u64 {
    match (&answer.resolution.outcome, &answer.resolution.summary) {
        (LensOutcome::Conflict(conflict), None) => {
            let shown = shown_conflict(answer, conflict);
            shown.known_kind().map_or(0, |kind| shown.weight(kind))
        }
        _ => severity(answer),
    }
}

/// The values of an answer with their support, best first; empty unless its lens picks a winner.
pub(crate) fn supported_values(answer: &ResolvedQuestion) -> Vec<SupportedValue> {
    let LensOutcome::Decision(decision) = &answer.resolution.outcome else {
        return Vec::new();
    };
    let claims = NumberedClaims::of(answer, AnswerDetail::Brief);
    let support = values::support(decision.as_ref(), SUPPORTED_VALUES_MAX - 1, claims);
    support.values.unwrap_or_default()
}

/// How many values [`supported_values`] leaves out, if any.
pub(crate) fn values_left_out(answer: &ResolvedQuestion) -> Option<usize> {
    let rows = &answer.resolution.summary.as_ref()?.support.as_ref()?.rows;
    let left_out = rows.len().checked_sub(SUPPORTED_VALUES_MAX)?;
    (left_out > 0).then_some(left_out)
}

/// Renders a decided cell, with the records that make up the decision in force.
pub(crate) fn listed_decision(cell: &DecidedCell) -> Option<ListedDecision> {
    let answer = &cell.answer;
    let decision = values::decision(NumberedClaims::of(answer, AnswerDetail::Brief))?;
    let newest = (cell.statements.iter()).find(|it| it.id.to_string() == decision.id)?;
    let is_decision = |it: &ClaimView| it.assertion.meta.get(DECISION_META_KEY).is_some();
    let own = cell.statements.iter().filter(|it| {
        it.assertion.authors == newest.assertion.authors && is_decision(it) == is_decision(newest)
    });
    let record = |it: &ClaimView| DecidingRecord {
        id: it.id.to_string(),
        subject: is_decision(it).then(|| it.assertion.subject.to_string()),
    };
    Some(ListedDecision {
        subject: answer.question.subject.to_string(),
        predicate: answer.question.predicate.to_string(),
        period: cell.period.clone(),
        holds: held_answer(Some(answer)),
        decided_at: newest.received_at.ms(),
        records: own.map(record).collect(),
        decision,
    })
}
