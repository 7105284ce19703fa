//! Finds a few owners that together hold all partitions, for queries without a subject.

use super::OTHER_ZONE_US;
use crate::id::NodeId;
use crate::placement::PlacementTable;
use model::Home;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Which nodes to ask about which partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ChosenOwners {
    /// The partitions to request from each node; no partition occurs twice.
    pub(crate) asks: BTreeMap<NodeId, BTreeSet<Home>>,
    /// The partitions that no node can serve.
    pub(crate) left: BTreeSet<Home>,
}

/// Finds a few owners that together answer for all of `homes`.
///
/// `eligibility` says whether an owner can be asked about a partition: `Some(true)` if it is
/// eligible, `Some(false)` if it is only a last resort, `None` if it cannot be asked. `latency_us`
/// is the recent latency of calls to a node, 0 for the coordinator itself.
///
/// Repeatedly takes the node that serves the most remaining partitions. The result is small, if not
/// always the smallest (Chvátal, "A Greedy Heuristic for the Set-Covering Problem", 1979). Ties go
/// to the lower latency, then to the lower id. Eligible owners in this zone always come first, then
/// eligible owners elsewhere, then the rest. Cost: partitions times copies times nodes chosen.
pub(crate) fn cover(
    table: &PlacementTable,
    homes: impl IntoIterator<Item = Home>,
    eligibility: impl Fn(NodeId, Home) -> Option<bool>,
    latency_us: impl Fn(NodeId) -> u64,
) -> ChosenOwners {
    let mut cover = ChosenOwners {
        left: homes.into_iter().collect(),
        ..ChosenOwners::default()
    };
    for (is_eligible, latency_us_max) in
        [(true, OTHER_ZONE_US), (true, u64::MAX), (false, u64::MAX)]
    {
        let mut near = table.nodes();
        near.retain(|node| latency_us(*node) <= latency_us_max);
        while let Some((node, homes)) = most_useful(
            table,
            &cover.left,
            |n, h| near.contains(&n) && eligibility(n, h) == Some(is_eligible),
            &latency_us,
        ) {
            cover.left.retain(|home| !homes.contains(home));
            cover.asks.entry(node).or_default().extend(homes);
        }
    }
    cover
}

fn most_useful(
    table: &PlacementTable,
    left: &BTreeSet<Home>,
    suits: impl Fn(NodeId, Home) -> bool,
    latency_us: impl Fn(NodeId) -> u64,
) -> Option<(NodeId, BTreeSet<Home>)> {
    let mut useful = BTreeMap::<_, BTreeSet<_>>::new();
    for home in left {
        for node in table.readers(*home).filter(|node| suits(*node, *home)) {
            useful.entry(node).or_default().insert(*home);
        }
    }
    useful
        .into_iter()
        .min_by_key(|(node, homes)| (Reverse(homes.len()), latency_us(*node), *node))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::placement::{StorageNode, homes, plan};
    use proptest::prelude::*;
    use std::num::NonZeroU8;

    fn table(nodes: u64, copies: u8) -> PlacementTable {
        let nodes: Vec<_> = (1..=nodes)
            .map(|id| StorageNode {
                id: NodeId(id),
                zone: String::new(),
            })
            .collect();
        plan(None, &nodes, NonZeroU8::new(copies).unwrap()).unwrap()
    }

    #[test]
    fn two_of_three_nodes_cover_two_copies_and_the_coordinator_is_one_of_them() {
        let table = table(3, 2);
        for me in 1..=3 {
            let latency = |node: NodeId| if node.0 == me { 0 } else { 100 + node.0 };
            let cover = cover(&table, homes(), |_, _| Some(true), latency);
            assert_eq!(cover.asks.len(), 2);
            assert!(cover.left.is_empty());
        }
    }

    #[test]
    fn a_single_node_answers_for_every_home() {
        let cover = cover(&table(1, 2), homes(), |_, _| Some(true), |_| 0);
        assert_eq!(cover.asks, [(NodeId(1), homes().collect())].into());
    }

    #[test]
    fn an_absent_node_is_not_asked_and_homes_that_only_it_holds_are_left() {
        let table = table(3, 1);
        let cover = cover(
            &table,
            homes(),
            |node, _| (node != NodeId(2)).then_some(true),
            |_| 0,
        );
        assert_eq!(
            cover.asks.keys().copied().collect::<Vec<_>>(),
            [1, 3].map(NodeId)
        );
        assert_eq!(cover.left, table.homes_of(NodeId(2)).collect());
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 32, ..ProptestConfig::default() })]

        #[test]
        fn every_home_is_asked_of_one_owner_and_of_an_eligible_one_if_there_is_one(
            nodes in 1..7_u64,
            copies in 1..4_u8,
            states in prop::collection::vec(0..3_u8, 7),
            salt in 0..7_u64,
        ) {
            let table = table(nodes, copies);
            let eligibility = |node: NodeId, home: Home| match states
                [((node.0 + salt + u64::from(home.number() % 2)) % 7) as usize]
            {
                0 => None,
                state => Some(state == 1),
            };
            let cover = cover(&table, homes(), eligibility, |node| node.0 % 3);
            let asked: Vec<_> = cover
                .asks
                .iter()
                .flat_map(|(node, homes)| homes.iter().map(|home| (*home, *node)))
                .collect();
            prop_assert_eq!(asked.len() + cover.left.len(), 257);
            for (home, node) in asked {
                prop_assert!(table.owns(node, home));
                let any_eligible = table
                    .owners(home)
                    .iter()
                    .any(|owner| eligibility(*owner, home) == Some(true));
                prop_assert_eq!(eligibility(node, home), Some(any_eligible));
            }
            for home in cover.left {
                prop_assert!(
                    table
                        .owners(home)
                        .iter()
                        .all(|owner| eligibility(*owner, home).is_none())
                );
            }
        }
    }
}
