//! The strongest populated tier decides, however many speak below it.
//!
//! Inside the tier the claim of the highest confidence times trust wins, after decay, in millionths
//! (halves up: a smaller difference is a tie); ties as in [`super::order`]. A count of claims
//! matters only there.

use super::decay::WeightDecay;
use super::order::{OrderedClaim, tie};
use super::resolution::{DecidingReason, WinningClaim};
use super::statements::{PartingRules, WeighedClaim, WeighedClaims};
use super::{Millionths, RankedClaim, WHOLE};
use std::cmp::Reverse;

/// A candidate with what it weighs inside its tier.
pub(super) struct ScoredCandidate<'s, 'c, 'a> {
    pub weight: Millionths,
    pub candidate: &'s OrderedClaim<'c, 'a>,
}

impl ScoredCandidate<'_, '_, '_> {
    pub(super) fn ranked(&self) -> RankedClaim {
        self.candidate.ranked(self.weight)
    }
}

/// The most authoritative of the candidates, which stand newest first.
pub(super) fn decide(
    candidates: &[OrderedClaim<'_, '_>],
    decay: WeightDecay,
    rules: PartingRules,
) -> Option<WinningClaim> {
    let scored = strongest_first(candidates, decay).into_iter();
    let weighed = scored.map(|scored| (scored.weight, scored.candidate));
    let decided = WeighedClaims::new(weighed.collect(), rules)?;
    let winner = decided.winner;
    Some(decided.decision(decay, |next| reason(winner, *next)))
}

/// The candidates, which stand newest first, by tier and then by weight.
pub(super) fn strongest_first<'s, 'c, 'a>(
    candidates: &'s [OrderedClaim<'c, 'a>],
    decay: WeightDecay,
) -> Vec<ScoredCandidate<'s, 'c, 'a>> {
    let scored = candidates.iter().map(|candidate| ScoredCandidate {
        weight: weight(candidate, decay),
        candidate,
    });
    let mut scored: Vec<_> = scored.collect();
    scored.sort_by_key(|scored| (scored.candidate.tier(), Reverse(scored.weight)));
    scored
}

/// Confidence times trust after decay.
pub(super) fn weight(candidate: &OrderedClaim<'_, '_>, decay: WeightDecay) -> Millionths {
    let product = u64::from(candidate.claim.confidence) * candidate.appraisal.trust;
    decay.apply((product + WHOLE / 2) / WHOLE, candidate)
}

fn reason(
    (weight, winner): WeighedClaim<'_, '_, '_>,
    (next_weight, next): WeighedClaim<'_, '_, '_>,
) -> DecidingReason {
    if winner.tier() < next.tier() {
        DecidingReason::HigherTier
    } else if weight > next_weight {
        DecidingReason::HigherWeightInTier
    } else {
        tie(winner, next)
    }
}
