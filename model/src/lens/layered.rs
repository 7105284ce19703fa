//! The `layered` lens, which gives one answer per tier.
//!
//! Each populated tier is resolved on its own: its winner by [`super::authority`], its conflict by
//! [`super::skeptic`]. In the conflict between tiers, each tier is one voice that states its
//! winning values with their weights. From version 6 on, no tier changes which values agree in a
//! stronger one.

use super::conflict::{StatedValue, between};
use super::decay::WeightDecay;
use super::order::{OrderedClaim, newest_first};
use super::resolution::{TierAnswer, TierAnswers};
use super::{LensContext, LensVersion, authority, lists, skeptic};

/// Resolves each tier separately. The candidates must be sorted newest first.
pub(super) fn layers(
    mut candidates: Vec<OrderedClaim<'_, '_>>,
    decay: WeightDecay,
    version: LensVersion,
    context: &LensContext,
) -> TierAnswers {
    candidates.sort_by_key(OrderedClaim::tier);
    let tiers = candidates.chunk_by(|a, b| a.tier() == b.tier());
    let tiers: Vec<_> = tiers
        .filter_map(|tier| layer(tier, decay, version, context))
        .collect();
    candidates.sort_unstable_by_key(|one| one.at);
    let mut winners: Vec<_> = tiers
        .iter()
        .enumerate()
        .flat_map(|(voice, tier)| {
            let decision = &tier.decision;
            [decision.winner]
                .into_iter()
                .chain(decision.beside.iter().copied())
                .map(move |ranked| (voice, ranked))
        })
        .filter_map(|(voice, ranked)| {
            let place = candidates.binary_search_by_key(&ranked.claim, |one| one.at);
            let candidate = candidates.get(place.ok()?)?;
            Some((voice, *candidate, ranked.weight))
        })
        .collect();
    winners.sort_unstable_by(|(_, a, _), (_, b, _)| newest_first(a, b));
    let stated = winners
        .into_iter()
        .enumerate()
        .map(|(rank, (voice, candidate, weight))| StatedValue {
            voice,
            rank,
            candidate,
            authors: candidate.claim.authors,
            weight,
        });
    TierAnswers {
        cross_tier: between(stated.collect(), context.cardinality),
        tiers,
    }
}

/// Resolves the candidates of one tier.
fn layer(
    tier: &[OrderedClaim<'_, '_>],
    decay: WeightDecay,
    version: LensVersion,
    context: &LensContext,
) -> Option<TierAnswer> {
    let mut decision = authority::decide(tier, decay, (context.cardinality, version))?;
    decision.list = lists::held(&decision, tier, context);
    Some(TierAnswer {
        tier: tier.first()?.tier(),
        decision,
        conflict: skeptic::conflict(tier, decay, context),
    })
}
