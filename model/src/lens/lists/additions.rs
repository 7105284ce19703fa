//! Additions: claims that put an item into a list, and say nothing about its other items.
//!
//! An author's additions form an observed-remove set. Each has its own id, and a removal retracts
//! the ids that it has seen, so a concurrent addition of the same item stays.
//!
//! A lens picks its winner among the other claims, if there are any, and the added values hold
//! beside it. So additions never oppose each other, and never displace a stated value.

use crate::learning::stands;
use crate::lens::Millionths;
use crate::lens::order::OrderedClaim;
use std::collections::{BTreeMap, BTreeSet};

/// Whether any candidate adds an item.
pub(in crate::lens) fn has_additions(candidates: &[OrderedClaim<'_, '_>]) -> bool {
    candidates.iter().any(OrderedClaim::is_addition)
}

/// Removes the additions of values that their authors already state, and returns them. An item thus
/// keeps its place, its source and its votes.
pub(in crate::lens) fn take_repeated<'c, 'a>(
    candidates: &mut Vec<OrderedClaim<'c, 'a>>,
) -> Vec<OrderedClaim<'c, 'a>> {
    if !has_additions(candidates) {
        return Vec::new();
    }
    let mut oldest_first = candidates.clone();
    oldest_first.sort_by_key(|it| (it.is_addition(), it.claim.list_order()));
    let mut seen = BTreeSet::new();
    oldest_first.retain(|it| !seen.insert((it.claim.authors, it.quantity())) && it.is_addition());
    let repeated = BTreeSet::from_iter(oldest_first.iter().map(|it| it.at));
    candidates.retain(|it| !repeated.contains(&it.at));
    oldest_first
}

/// Marks the grouped candidates whose value holds because it was added. `weights` must parallel
/// them.
///
/// A stated value implies that there are no others. So an addition does not hold against a
/// statement of a stronger tier, and within one tier it needs more than a third of the weight of
/// the heaviest stated value. Otherwise any writer could extend any answer.
pub(in crate::lens) fn uphold_additions(
    candidates: &mut [OrderedClaim<'_, '_>],
    weights: &[Millionths],
) {
    let statements = candidates.iter().filter(|it| !it.is_addition());
    let tier = statements.map(OrderedClaim::tier).min();
    let mut support = BTreeMap::<_, Millionths>::new();
    let mut stated = BTreeMap::<_, Millionths>::new();
    let weighed = candidates.iter().zip(weights);
    for (one, weight) in weighed.filter(|(it, _)| Some(it.tier()) == tier) {
        *support.entry(one.group).or_default() += weight;
        if !one.is_addition() {
            *stated.entry(one.group).or_default() += weight;
        }
    }
    let heaviest = stated.into_values().max().unwrap_or(0);
    let is_enough = |weight: &Millionths| *weight >= heaviest || stands(*weight, heaviest);
    // A value that rival orders share has a group in each, and holds with the one that wins.
    let groups = BTreeSet::from_iter(candidates.iter().map(|it| (it.variant, it.group)));
    let is_split = |variant| {
        groups
            .range((variant, 0)..(variant + 1, 0))
            .nth(1)
            .is_some()
    };
    let upheld = candidates.iter().filter(|it| {
        it.is_addition()
            && !is_split(it.variant)
            && tier.is_none_or(|tier| {
                it.tier() < tier
                    || (it.tier() == tier && support.get(&it.group).is_some_and(is_enough))
            })
    });
    let upheld = BTreeSet::from_iter(upheld.map(|it| it.group));
    for one in candidates {
        one.holds_by_addition = upheld.contains(&one.group);
    }
}
