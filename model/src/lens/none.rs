//! The `none` lens, which shows every candidate.
//!
//! It never picks a winner.

use super::order::OrderedClaim;

/// Every candidate, newest first, then by id.
pub(super) fn all(candidates: &[OrderedClaim<'_, '_>]) -> Vec<usize> {
    candidates.iter().map(|candidate| candidate.at).collect()
}
