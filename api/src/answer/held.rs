//! Summarises an answer as the values that hold.

use super::claims::{NumberedClaims, object};
use super::explain;
use crate::database::{AnswerDetail, ClaimView, ResolvedQuestion};
use api_types::answer::HeldAnswer;

use model::lens::{LensOutcome, WinningClaim};

/// The most values of a list that are shown.
const VALUES_MAX: usize = 100;

/// Summarises an answer by a lens that picks a winner. `answer` is `None` if the question has no
/// claim.
pub(crate) fn held_answer(answer: Option<&ResolvedQuestion>) -> HeldAnswer {
    let claims = answer.map(|answer| NumberedClaims::of(answer, AnswerDetail::Brief));
    let held = answer.map(held).unwrap_or_default();
    let winner = answer.and_then(|answer| answer.claims.get(decision(answer)?.winner.claim));
    let values = held.iter().copied().take(VALUES_MAX);
    let unit = winner.and_then(|winner| claims?.unit(winner));
    let units = values.clone().map(|claim| claims?.unit(claim));
    let is_mixed = units.clone().any(|other| other != unit);
    HeldAnswer {
        values: values.map(|it| object(&it.assertion.object)).collect(),
        values_left_out: held.len().checked_sub(VALUES_MAX).filter(|left| *left > 0),
        unit: unit.map(str::to_owned),
        units: units
            .filter(|_| is_mixed)
            .map(|it| it.unwrap_or_default().to_owned())
            .collect(),
        claim: winner.map(|winner| winner.id.to_string()),
        explanation: match claims {
            Some(claims) => explain::decision(answer.and_then(decision), claims),
            None => "Nothing is claimed.".to_owned(),
        },
        conflict_kind: claims.and_then(|claims| claims.conflict_kind()),
    }
}

fn decision(answer: &ResolvedQuestion) -> Option<&WinningClaim> {
    let LensOutcome::Decision(decision) = &answer.resolution.outcome else {
        return None;
    };
    decision.as_ref()
}

/// The claims that hold, in the order of their list.
fn held(answer: &ResolvedQuestion) -> Vec<&ClaimView> {
    let held = answer.resolution.held().into_iter();
    held.filter_map(|claim| answer.claims.get(claim)).collect()
}
