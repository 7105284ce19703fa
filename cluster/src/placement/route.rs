//! The nodes that a partition's records are sent to: its owners and their stand-ins.

use super::PlacementTable;
use crate::id::NodeId;
use model::Home;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The targets of a record: the owners of its partition, the nodes that are leaving the partition,
/// then all other members in the order in which they stand in.
///
/// No node occurs twice. Partitions with equal routes can share one write.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HomeRoute {
    /// The partition's owners, in order of preference.
    pub owners: Vec<NodeId>,
    /// Nodes that are leaving the partition. They get the record so that it can be read there, and
    /// do not count as copies.
    pub leaving: Vec<NodeId>,
    /// Nodes that keep a hint if an owner cannot store the record, in the order in which they are
    /// asked.
    pub stand_ins: Vec<NodeId>,
}

impl HomeRoute {
    /// The route of `home` under `table` among `members`. Cost: a hash per member.
    pub fn of(home: Home, table: &PlacementTable, members: &BTreeSet<NodeId>) -> Self {
        let owners = table.owners(home).to_vec();
        let holders = table.holders(home).collect::<Vec<_>>();
        let leaving = holders.get(owners.len()..).unwrap_or_default().to_vec();
        Self {
            stand_ins: stand_ins(home, &holders, members),
            leaving,
            owners,
        }
    }
}

/// The members that do not hold `home`, in the order in which they stand in for an owner. `holders`
/// are those that do.
///
/// This is rendezvous hashing (Thaler and Ravishankar, IEEE/ACM Transactions on Networking 6(1),
/// 1998). If a member leaves, the others keep their order, and different partitions rely on
/// different nodes. Every node of every release must agree. Cost: a hash per member.
pub fn stand_ins(home: Home, holders: &[NodeId], members: &BTreeSet<NodeId>) -> Vec<NodeId> {
    let others = members
        .iter()
        .copied()
        .filter(|node| !holders.contains(node));
    by_preference(home, others)
}

/// `nodes` in the order in which `home` prefers them: the largest hash first, ties to the lower id.
pub(super) fn by_preference(home: Home, nodes: impl Iterator<Item = NodeId>) -> Vec<NodeId> {
    let mut ranked: Vec<_> = nodes
        .map(|node| (Reverse(weight(home, node)), node))
        .collect();
    ranked.sort_unstable();
    ranked.into_iter().map(|(_, node)| node).collect()
}

/// The first 8 bytes of BLAKE3 over the partition number (2 bytes) and the node id (8 bytes), all
/// big-endian.
fn weight(home: Home, node: NodeId) -> u64 {
    let mut hasher = blake3::Hasher::new();
    hasher
        .update(&home.number().to_be_bytes())
        .update(&node.0.to_be_bytes());
    let [a, b, c, d, e, f, g, h, ..] = *hasher.finalize().as_bytes();
    u64::from_be_bytes([a, b, c, d, e, f, g, h])
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;

    fn members(ids: std::ops::Range<u64>) -> BTreeSet<NodeId> {
        ids.map(NodeId).collect()
    }

    #[test]
    fn the_order_of_stand_ins_is_frozen() {
        let order = |home| {
            let home = Home::from_number(home).unwrap();
            stand_ins(home, &[NodeId(2)], &members(1..7))
                .iter()
                .map(|node| node.0)
                .collect::<Vec<_>>()
        };
        expect!["[[6, 5, 1, 4, 3], [5, 1, 6, 3, 4], [5, 4, 3, 6, 1]]"]
            .assert_eq(&format!("{:?}", [0, 1, 256].map(order)));
    }

    #[test]
    fn a_member_that_leaves_does_not_change_the_order_of_the_others() {
        for home in crate::placement::homes() {
            let all = stand_ins(home, &[], &members(1..9));
            for gone in members(1..9) {
                let mut left = members(1..9);
                left.remove(&gone);
                let expected: Vec<_> = all.iter().copied().filter(|node| *node != gone).collect();
                assert_eq!(stand_ins(home, &[], &left), expected);
            }
        }
    }
}
