//! The claim whose authors are surest wins, taken at their word or times the trust in them.
//!
//! After decay, in millionths (halves up: a smaller difference is a tie); ties as in
//! [`super::order`]. No tier ever matters.

use super::Millionths;
use super::authority::weight;
use super::decay::WeightDecay;
use super::order::{OrderedClaim, tie};
use super::resolution::{DecidingReason, WinningClaim};
use super::statements::{PartingRules, WeighedClaims};
use std::cmp::Reverse;

/// The surest of the candidates, which stand newest first.
pub(super) fn decide(
    candidates: &[OrderedClaim<'_, '_>],
    decay: WeightDecay,
    rules: PartingRules,
) -> Option<WinningClaim> {
    heaviest(
        candidates,
        (decay, rules),
        DecidingReason::HighestConfidence,
        |candidate| decay.confidence(candidate),
    )
}

/// The one of the highest confidence times trust, of candidates that stand newest first.
pub(super) fn decide_by_trust(
    candidates: &[OrderedClaim<'_, '_>],
    decay: WeightDecay,
    rules: PartingRules,
) -> Option<WinningClaim> {
    heaviest(
        candidates,
        (decay, rules),
        DecidingReason::HighestWeight,
        |candidate| weight(candidate, decay),
    )
}

fn heaviest(
    candidates: &[OrderedClaim<'_, '_>],
    (decay, rules): (WeightDecay, PartingRules),
    heavier: DecidingReason,
    weigh: impl Fn(&OrderedClaim<'_, '_>) -> Millionths,
) -> Option<WinningClaim> {
    let mut scored: Vec<_> = candidates
        .iter()
        .map(|candidate| (weigh(candidate), candidate))
        .collect();
    scored.sort_by_key(|(weight, _)| Reverse(*weight));
    let decided = WeighedClaims::new(scored, rules)?;
    let (most, winner) = decided.winner;
    Some(decided.decision(decay, |(next, rival)| {
        if *next < most {
            heavier
        } else {
            tie(winner, rival)
        }
    }))
}
