//! Renders the history of an answer, changes, and periods.

use super::claims::{NumberedClaims, object};
use super::held_answer;
use crate::database::{AnswerDetail, ChangesPage, ClaimView, PastAnswer, ResolvedQuestion};
use api_types::answer::{ChangedAnswer, ChangesResult, HistoryStep, ShownPeriod, StepClaim};
use model::RecordId;
use model::record::ClaimMarks;
use model::record::Validity;
use model::timeline::PERIOD_META_KEY;

/// The period of an answer, if it has one.
pub(crate) fn shown_period(answer: &ResolvedQuestion) -> Option<ShownPeriod> {
    named_period(answer.period?, answer.candidates())
}

/// Renders a period, labelled with the name that one of these claims gives it.
pub(crate) fn named_period<'a>(
    period: Validity,
    claims: impl Iterator<Item = &'a ClaimView>,
) -> Option<ShownPeriod> {
    let own = claims
        .map(|claim| &claim.assertion)
        .filter(|claim| claim.validity == period);
    let names = own
        .flat_map(|claim| claim.meta.pairs())
        .filter(|(key, _)| *key == PERIOD_META_KEY);
    ShownPeriod::of(period, names.map(|(_, name)| name).min())
}

pub(crate) fn history_step(step: &PastAnswer) -> HistoryStep {
    let answer = step.answer.as_ref();
    HistoryStep {
        as_of: step.as_of.to_string(),
        changed: step.is_changed,
        holds: held_answer(answer),
        cause: step.cause.as_str().into(),
        claims: step
            .claims
            .iter()
            .filter_map(|it| Some(step_claim(answer?, it, &step.citing)))
            .collect(),
        claims_left_out: (step.claims_left_out > 0).then_some(step.claims_left_out),
    }
}

pub(crate) fn changes_result(page: &ChangesPage) -> ChangesResult {
    let mut result = ChangesResult {
        checked: page.checked,
        ..ChangesResult::default()
    };
    for change in &page.changes {
        let answers = [change.before.as_ref(), change.after.as_ref()];
        let [before, after] = answers.map(held_answer);
        let (rows, counts) = match change.period {
            Some(_) => (&mut result.periods, &mut result.period_counts),
            None => (&mut result.changes, &mut result.counts),
        };
        let kind = counts.count(!before.values.is_empty(), !after.values.is_empty());
        let claims = answers
            .into_iter()
            .flatten()
            .flat_map(|answer| &answer.claims);
        rows.push(ChangedAnswer {
            subject: change.question.subject.to_string(),
            predicate: change.question.predicate.to_string(),
            period: change
                .period
                .and_then(|period| named_period(period, claims)),
            kind: kind.into(),
            before,
            after,
        });
    }
    result
}

fn step_claim(answer: &ResolvedQuestion, view: &ClaimView, citing: &[RecordId]) -> StepClaim {
    let claim = &view.assertion;
    let claims = NumberedClaims::of(answer, AnswerDetail::Brief);
    let authors = claim.authors.as_slice().iter();
    StepClaim {
        id: view.id.to_string(),
        object: object(&claim.object),
        unit: claims.unit(view).map(str::to_owned),
        authors: authors.map(ToString::to_string).collect(),
        timestamp: claim.timestamp.ms(),
        addition: ClaimMarks::of(claim.meta.pairs()).is_addition(),
        cites: citing.contains(&view.id),
        source_hash: claim.source_hash.map(|id| id.to_string()),
    }
}
