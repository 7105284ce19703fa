//! The newest claim wins.
//!
//! Claims are ordered by clamped timestamp, never by arrival; ties are broken as in
//! [`super::order`]. Decay lowers the answer's confidence, but does not change the winner.

use super::decay::WeightDecay;
use super::order::{OrderedClaim, tie};
use super::resolution::{DecidingReason, WinningClaim};
use super::statements::{PartingRules, WeighedClaims};

/// Picks the newest candidate. The candidates must be sorted newest first.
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
