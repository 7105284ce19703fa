//! The `authority` lens: the strongest populated tier decides, however many weaker claims there
//! are.
//!
//! Within that tier, the highest confidence times trust wins, after decay. Weights are rounded half
//! up to millionths, so smaller differences tie. Ties are broken as in [`super::order`], the only
//! place where the number of claims matters.

use super::decay::WeightDecay;
use super::order::{OrderedClaim, tie};
use super::resolution::{DecidingReason, WinningClaim};
use super::statements::{PartingRules, WeighedClaim, WeighedClaims};
use super::{Millionths, RankedClaim, WHOLE};
use std::cmp::Reverse;

/// A candidate with its weight within its tier.
pub(super) struct ScoredCandidate<'s, 'c, 'a> {
    pub weight: Millionths,
    pub candidate: &'s OrderedClaim<'c, 'a>,
}

impl ScoredCandidate<'_, '_, '_> {
    pub(super) fn ranked(&self) -> RankedClaim {
        self.candidate.ranked(self.weight)
    }
}

/// Picks the most authoritative candidate. The candidates must be sorted newest first.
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

/// Sorts the candidates by tier and then by weight. They must come newest first, to break ties.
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
