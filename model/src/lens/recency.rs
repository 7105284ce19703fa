//! The newest claim wins.
//!
//! By the clamped timestamp, never by when a node received it; ties as in [`super::order`].
//! Decay changes how sure the answer is, not which claim it is.

use super::decay::WeightDecay;
use super::order::{OrderedClaim, tie};
use super::resolution::{DecidingReason, WinningClaim};
use super::statements::{PartingRules, WeighedClaims};

/// The newest of the candidates, which stand newest first.
pub(super) fn decide(
    candidates: &[OrderedClaim<'_, '_>],
    decay: WeightDecay,
    rules: PartingRules,
) -> Option<WinningClaim> {
    let weighed = candidates
        .iter()
        .map(|candidate| (candidate.clamped.ms(), candidate))
        .collect();
    let decided = WeighedClaims::new(weighed, rules)?;
    let winner = decided.winner.1;
    Some(decided.decision(decay, |next| {
        if next.1.clamped < winner.clamped {
            DecidingReason::Newest
        } else {
            tie(winner, next.1)
        }
    }))
}
