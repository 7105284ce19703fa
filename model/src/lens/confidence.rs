//! The lenses in which the highest confidence wins, either as stated or multiplied by trust.
//!
//! Weights are decayed and rounded half up to millionths, so smaller differences tie. Ties are
//! broken as in [`super::order`]. Tiers do not rank the claims.

use super::Millionths;
use super::authority::weight;
use super::decay::WeightDecay;
use super::order::{OrderedClaim, tie};
use super::resolution::{DecidingReason, WinningClaim};
use super::statements::{PartingRules, WeighedClaims};
use std::cmp::Reverse;

/// Picks the candidate with the highest confidence. The candidates must be sorted newest first.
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

/// Picks the highest confidence times trust. The candidates must be sorted newest first.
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
