//! Weights that fade with age.
//!
//! A weight halves every half life from the clamped timestamp up to `as_of`. It never grows: a
//! claim that dates itself after `as_of` counts in full.

use super::fixed::{EXP2_ONE, exp2_neg};
use super::order::OrderedClaim;
use super::{HalfLife, LensTerms, Millionths};
use crate::time::{Duration, Stamp};

/// The decay of weights with age, as a query requests it.
#[derive(Clone, Copy, Debug)]
pub(super) struct WeightDecay {
    as_of: Stamp,
    half_life: HalfLife,
}

impl WeightDecay {
    pub(super) fn new(terms: &LensTerms) -> Self {
        Self {
            as_of: terms.as_of,
            half_life: terms.half_life,
        }
    }

    /// The confidence of the claim after decay, in millionths, at most 1,000,000.
    pub(super) fn confidence(&self, candidate: &OrderedClaim<'_, '_>) -> Millionths {
        self.apply(u64::from(candidate.claim.confidence), candidate)
    }

    /// Decays `weight` by the candidate's age, using the half life of its tier.
    pub(super) fn apply(&self, weight: Millionths, candidate: &OrderedClaim<'_, '_>) -> Millionths {
        let Some(half_life) = self.half_life.of(candidate.tier()) else {
            return weight;
        };
        faded(
            weight,
            self.as_of.ms().saturating_sub(candidate.clamped.ms()),
            half_life,
        )
    }
}

/// Decays `weight` over `age_ms`, rounding half up to millionths.
pub(super) fn faded(weight: Millionths, age_ms: u64, half_life: Duration) -> Millionths {
    let product = u128::from(weight) * u128::from(exp2_neg(age_ms, half_life.ms()));
    let one = u128::from(EXP2_ONE);
    u64::try_from((product + one / 2) / one).unwrap_or(weight)
}
