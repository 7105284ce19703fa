//! The `skeptic` lens, which lists each value and scores how contested the question is.
//!
//! Authors are counted as in [`super::voices`], each with the confidence of its claims after decay;
//! shares and score are [`super::conflict`]'s. It never picks a winner.

use super::conflict::{StatedValue, between};
use super::decay::WeightDecay;
use super::order::OrderedClaim;
use super::resolution::LensConflict;
use super::voices::held;
use super::{LensContext, lists};

/// Measures the conflict among the candidates, which must be sorted newest first.
pub(super) fn conflict(
    candidates: &[OrderedClaim<'_, '_>],
    decay: WeightDecay,
    context: &LensContext,
) -> LensConflict {
    let held = held(candidates, context);
    let statements = lists::rivals(candidates, &held, decay, context);
    let stated = held.into_iter().map(|held| StatedValue {
        voice: held.voice,
        rank: held.rank,
        candidate: *held.candidate,
        authors: std::slice::from_ref(held.author),
        weight: decay.confidence(held.candidate),
    });
    LensConflict {
        statements,
        ..between(stated.collect(), context.cardinality)
    }
}
