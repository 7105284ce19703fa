//! Groups the candidates whose values agree. The groups are the same for every lens.
//!
//! Values are first grouped by spelling. Version 6 then merges groups by synonyms and by meaning,
//! and splits them by list order. These steps are skipped for the many questions that do not need
//! them.

use super::LensFeature;
use super::decay::WeightDecay;
use super::order::{OrderedClaim, number_units};
use super::testimony::testimony;
use super::voices::held;
use super::{Cardinality, LensContext, Millionths, lists};
use crate::comparison::{ComparedValue, MeaningRules, ValueComparison, ValueGroups};
use crate::learning::{add_at, weigh_alone};
use std::cmp::Reverse;

/// Groups the candidates by agreement. They must be sorted newest first.
pub(super) fn group(
    candidates: &mut [OrderedClaim<'_, '_>],
    comparison: ValueComparison,
    decay: WeightDecay,
    context: &LensContext,
) -> ValueGroups {
    if !context.has(LensFeature::EquivalentValues) {
        return by_spelling(candidates, comparison);
    }
    let mut groups = by_spelling(
        candidates,
        ValueComparison {
            tolerance: None,
            ..comparison
        },
    );
    if let Some(rule) = context.rule.as_ref().filter(|_| !comparison.exact) {
        rule.join_synonyms(candidates, &mut groups);
        assign(candidates, &groups);
    }
    let rules = MeaningRules {
        comparison,
        heeds_precision: !comparison.exact,
        predicate: &context.predicate,
        unit: &context.unit,
        referents: &context.referents,
    };
    if groups.groups > 1 && rules.may_join(candidates.iter().map(|one| compared(one, 0))) {
        let weighed = candidates.iter().zip(weights(candidates, decay, context));
        let values: Vec<_> = weighed.map(|(one, weight)| compared(one, weight)).collect();
        rules.join(&values, &mut groups);
        assign(candidates, &groups);
    }
    if context.cardinality == Cardinality::One && lists::has_positions(candidates) {
        let weights = weights(candidates, decay, context);
        lists::part_by_order(candidates, &weights, context, &mut groups);
        assign(candidates, &groups);
    }
    if lists::has_additions(candidates) {
        let weights = weights(candidates, decay, context);
        lists::uphold_additions(candidates, &weights);
    }
    groups
}

fn by_spelling(
    candidates: &mut [OrderedClaim<'_, '_>],
    comparison: ValueComparison,
) -> ValueGroups {
    let groups = if has_several_units(candidates) {
        let values = candidates.iter().map(|one| (one.unit, one.claim.value));
        ValueGroups::by_unit(&values.collect::<Vec<_>>(), comparison)
    } else {
        let values: Vec<_> = candidates.iter().map(|one| one.claim.value).collect();
        ValueGroups::of(&values, comparison)
    };
    assign(candidates, &groups);
    groups
}

/// Whether the numbers among the candidates are stated in more than one unit.
pub(super) fn has_several_units(candidates: &[OrderedClaim<'_, '_>]) -> bool {
    let mut units = number_units(candidates.iter());
    (units.next()).is_some_and(|first| units.any(|other| other != first))
}

fn assign(candidates: &mut [OrderedClaim<'_, '_>], groups: &ValueGroups) {
    let places = groups.group_of.iter().zip(&groups.variant_of);
    for (candidate, (group, variant)) in candidates.iter_mut().zip(places) {
        candidate.group = *group;
        candidate.variant = *variant;
    }
}

fn compared<'c>(candidate: &OrderedClaim<'c, '_>, weight: Millionths) -> ComparedValue<'c> {
    ComparedValue {
        quantity: candidate.quantity(),
        written: candidate.claim.written,
        tier: candidate.tier(),
        weight,
    }
}

/// Each candidate's weight: confidence times trust, counted once per voice, value and tier.
fn weights(
    candidates: &[OrderedClaim<'_, '_>],
    decay: WeightDecay,
    context: &LensContext,
) -> Vec<Millionths> {
    let voiced = held(candidates, context).into_iter().map(|held| {
        let weight = weigh_alone(None, &context.predicate, &testimony(&held, decay, context));
        (
            (held.voice, held.value(), held.candidate.tier()),
            Reverse(weight),
            held.rank,
        )
    });
    let mut voiced: Vec<_> = voiced.collect();
    voiced.sort_unstable();
    voiced.dedup_by_key(|(voice, ..)| *voice);
    let mut weights = vec![0; candidates.len()];
    for (_, Reverse(weight), rank) in voiced {
        add_at(&mut weights, rank, weight);
    }
    weights
}
