//! An answer in short, and whether two answers say the same.

use super::claims::{NumberedClaims, object};
use super::explain;
use crate::database::{AnswerDetail, ClaimView, ResolvedQuestion};
use api_types::answer::HeldAnswer;
use model::comparison::UNIT_META_KEY;
use model::lens::{LensOutcome, WinningClaim};
use model::record::Assertion;

/// The most values of a list that are shown.
const VALUES_MAX: usize = 100;

/// What holds in an answer by a lens that picks a winner; none if the question has no claim.
pub(crate) fn held_answer(answer: Option<&ResolvedQuestion>) -> HeldAnswer {
    let claims = answer.map(|answer| NumberedClaims::of(answer, AnswerDetail::Brief));
    let held = held(answer);
    let winner = held.first().copied();
    let values = held.iter().take(VALUES_MAX);
    HeldAnswer {
        values: values.map(|it| object(&it.assertion.object)).collect(),
        unit: (claims.zip(winner))
            .and_then(|(claims, winner)| claims.unit(winner))
            .map(str::to_owned),
        claim: winner.map(|winner| winner.id.to_string()),
        explanation: match claims {
            Some(claims) => explain::decision(answer.and_then(decision), claims),
            None => "Nothing is claimed.".to_owned(),
        },
        conflict_kind: claims.and_then(|claims| claims.conflict_kind()),
    }
}

/// Whether the same values hold in two answers to one question. Another spelling is the same value.
pub(crate) fn hold_the_same(
    one: Option<&ResolvedQuestion>,
    other: Option<&ResolvedQuestion>,
) -> bool {
    let is_among = |held: &[&ClaimView], answer| {
        let standing = standing(answer);
        held.iter().all(|claim| {
            let mut standing = standing.iter();
            standing.any(|other| state_the_same(&claim.assertion, &other.assertion))
        })
    };
    let (ones, others) = (held(one), held(other));
    ones.len() == others.len() && (is_among(&ones, other) || is_among(&others, one))
}

/// Whether two claims have the very same value and unit.
pub(crate) fn state_the_same(one: &Assertion, other: &Assertion) -> bool {
    fn unit(claim: &Assertion) -> Option<&str> {
        let mut pairs = claim.meta.pairs();
        pairs.find_map(|(key, unit)| (key == UNIT_META_KEY).then_some(unit))
    }
    one.object == other.object && unit(one) == unit(other)
}

fn decision(answer: &ResolvedQuestion) -> Option<&WinningClaim> {
    let LensOutcome::Decision(decision) = &answer.resolution.outcome else {
        return None;
    };
    decision.as_ref()
}

/// The winner, and the claims beside it.
fn held(answer: Option<&ResolvedQuestion>) -> Vec<&ClaimView> {
    let Some((answer, decision)) = answer.and_then(|answer| Some((answer, decision(answer)?)))
    else {
        return Vec::new();
    };
    let ranked = [&decision.winner].into_iter().chain(&decision.beside);
    ranked
        .filter_map(|it| answer.claims.get(it.claim))
        .collect()
}

/// Those, and a claim for each other spelling of their values.
fn standing(answer: Option<&ResolvedQuestion>) -> Vec<&ClaimView> {
    let mut standing = held(answer);
    if let Some(answer) = answer {
        let support = answer.resolution.summary.iter().flat_map(|it| &it.support);
        let rows = support.flat_map(|it| &it.rows).filter(|row| row.stands);
        let spellings = rows.flat_map(|row| [&row.claim].into_iter().chain(&row.variants));
        standing.extend(spellings.filter_map(|claim| answer.claims.get(*claim)));
    }
    standing
}
