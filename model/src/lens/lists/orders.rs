//! Splits value groups, so that lists with the same values in different orders conflict.
//!
//! Among lists with the same values, the heaviest order in the strongest tier leads, and unordered
//! sets support it. Every other order gets its own groups, so that all lenses see a conflict. So
//! does each list of numbers: two points that share a coordinate do not partly agree.

use super::{AuthorList, has_additions};
use crate::comparison::{ConflictKind, ValueGroups};
use crate::lens::order::OrderedClaim;
use crate::lens::{LensContext, Millionths};
use crate::record::SourceClass;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The claims that share their authors, timestamp and tier.
struct SequencedStatement {
    /// The candidate ranks of the statement's claims.
    ranks: Vec<usize>,
    /// The groups of the statement's values, in list order; `None` for an unordered set.
    order: Option<Vec<usize>>,
    is_point: bool,
    tier: SourceClass,
    weight: Millionths,
}

/// Splits `groups` where lists differ in order. The candidates must be sorted newest first, and
/// `weights` must parallel them. Cost: O(n log n).
pub(in crate::lens) fn part_by_order(
    candidates: &[OrderedClaim<'_, '_>],
    weights: &[Millionths],
    context: &LensContext,
    groups: &mut ValueGroups,
) {
    let before = groups.groups;
    let alike = by_values(candidates, weights, context);
    let mut parted = BTreeMap::new();
    let mut order_numbers = BTreeMap::new();
    for statements in alike.values() {
        let Some(leader) = leader(statements) else {
            continue;
        };
        // A list of numbers must not change how a set in a stronger tier counts.
        let is_point = leader.is_point && statements.iter().all(|one| one.tier >= leader.tier);
        for statement in statements {
            let order = statement.order.as_ref().or(leader.order.as_ref());
            if !is_point && order == leader.order.as_ref() {
                continue;
            }
            let next = order_numbers.len();
            let order = *order_numbers.entry(order).or_insert(next);
            for rank in &statement.ranks {
                if let Some(group) = groups.group_of.get_mut(*rank) {
                    let next = before + parted.len();
                    *group = *parted.entry((order, *group)).or_insert(next);
                }
            }
        }
    }
    place_additions(candidates, weights, &mut groups.group_of);
    groups.renumber();
    if groups.groups > before {
        groups.kind = Some(ConflictKind::Substance);
    }
}

/// Moves each addition to the heaviest of the groups into which its value was split, since it says
/// nothing about the order. The candidates still have their groups from before the split.
fn place_additions(
    candidates: &[OrderedClaim<'_, '_>],
    weights: &[Millionths],
    group_of: &mut [usize],
) {
    if !has_additions(candidates) {
        return;
    }
    let mut parts = BTreeMap::<_, BTreeMap<_, Millionths>>::new();
    for ((one, weight), part) in candidates.iter().zip(weights).zip(&*group_of) {
        if !one.is_addition() {
            *parts
                .entry(one.group)
                .or_default()
                .entry(*part)
                .or_default() += weight;
        }
    }
    for (one, group) in candidates.iter().zip(group_of) {
        let parts = parts.get(&one.group).filter(|_| one.is_addition());
        let heaviest = parts
            .into_iter()
            .flatten()
            .min_by_key(|(_, weight)| Reverse(*weight));
        *group = heaviest.map_or(*group, |(part, _)| *part);
    }
}

/// Collects the candidates but the additions into statements, keyed by their sets of value groups.
fn by_values(
    candidates: &[OrderedClaim<'_, '_>],
    weights: &[Millionths],
    context: &LensContext,
) -> BTreeMap<BTreeSet<usize>, Vec<SequencedStatement>> {
    let mut stated = BTreeMap::<_, Vec<_>>::new();
    let ranked = candidates.iter().enumerate();
    for (rank, one) in ranked.filter(|(_, it)| !it.is_addition()) {
        let key = (one.tier(), one.claim.timestamp, one.claim.authors);
        stated.entry(key).or_default().push(rank);
    }
    let mut alike = BTreeMap::<_, Vec<_>>::new();
    for ((tier, ..), ranks) in stated {
        let list = AuthorList::new(
            ranks
                .iter()
                .filter_map(|rank| candidates.get(*rank))
                .collect(),
        );
        let values = || list.0.iter().map(|one| one.group);
        let weight = ranks.iter().filter_map(|rank| weights.get(*rank)).max();
        alike
            .entry(values().collect())
            .or_default()
            .push(SequencedStatement {
                order: list.is_ordered(context).then(|| values().collect()),
                is_point: list.0.len() > 1 && list.0.iter().all(|one| one.claim.value.is_number()),
                tier,
                weight: weight.copied().unwrap_or(0),
                ranks,
            });
    }
    alike
}

/// Picks a statement with the leading order: by strongest tier, then weight, then recency.
fn leader(statements: &[SequencedStatement]) -> Option<&SequencedStatement> {
    let ordered = || statements.iter().filter(|one| one.order.is_some());
    let mut weights = BTreeMap::<_, Millionths>::new();
    for one in ordered() {
        *weights.entry((one.tier, &one.order)).or_default() += one.weight;
    }
    ordered().min_by_key(|one| {
        let weight = weights.get(&(one.tier, &one.order)).copied();
        (one.tier, Reverse(weight), one.ranks.first().copied())
    })
}
