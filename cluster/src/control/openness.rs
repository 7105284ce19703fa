//! Decides whether a node without access keys may believe that its cluster has none.
//!
//! The first key may be created while a node is down or stalled. A majority of the voters commits
//! it, so any other majority includes a node that has it. A node therefore **confirms** that the
//! cluster is open by fetching the control states of a majority. That needs no leader, and stays
//! valid for as long as the node runs without a stall.
//!
//! A running node that is cut off keeps its confirmation: otherwise no open cluster could answer
//! without a majority.

use crate::{Millis, NodeId};
use std::collections::BTreeSet;

/// After a longer stall than this, a node must confirm again that the cluster has no access key.
const PAUSE_MAX: Millis = Millis(2_500);
/// How long a node that saw no majority may stall before it must confirm again that the cluster has
/// no access key. The limit is longer than usual: no key can be created until other nodes return,
/// and without them this node cannot confirm at all.
const LONE_PAUSE_MAX: Millis = Millis(60_000);

/// A lease on a node's confirmation that the cluster has no access key. It lapses if the node
/// stalls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OpennessLease(Option<Millis>);

impl OpennessLease {
    /// How often a node that runs calls [`OpennessLease::renew`].
    pub const RENEW_EVERY: Millis = Millis(500);

    /// Starts the lease to serve without access keys, after a majority of nodes confirmed that none
    /// exists.
    pub fn confirmed(now: Millis) -> Self {
        Self(Some(now + PAUSE_MAX))
    }

    /// Whether the node may serve requests without a key.
    pub fn holds(self, now: Millis) -> bool {
        self.0.is_some_and(|until| now <= until)
    }

    /// Extends a lease that still holds.
    pub fn renew(&mut self, now: Millis, sees_majority: bool) {
        let pause_max = match sees_majority {
            true => PAUSE_MAX,
            false => LONE_PAUSE_MAX,
        };
        self.0 = self.holds(now).then_some(now + pause_max);
    }
}

/// Whether `nodes` overlaps every quorum, so that each committed entry is on at least one of them.
/// `quorums_of` lists the voter sets; if it is empty, `nodes` must include all members.
pub fn witness_all_decisions(
    nodes: &BTreeSet<NodeId>,
    members: &BTreeSet<NodeId>,
    quorums_of: &[BTreeSet<NodeId>],
) -> bool {
    let has_half = |voters: &BTreeSet<NodeId>| 2 * (voters & nodes).len() >= voters.len();
    members.is_subset(nodes) || (!quorums_of.is_empty() && quorums_of.iter().all(has_half))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_begins_with_a_confirmation_and_ends_with_a_pause() {
        let mut lease = OpennessLease::default();
        lease.renew(Millis(0), true);
        assert!(!lease.holds(Millis(0)));
        lease = OpennessLease::confirmed(Millis(0));
        lease.renew(Millis(2_000), true);
        assert!(lease.holds(Millis(4_500)) && !lease.holds(Millis(4_501)));
        lease.renew(Millis(4_000), false);
        assert!(lease.holds(Millis(64_000)), "the last node that is left");
        lease.renew(Millis(64_001), true);
        assert!(!lease.holds(Millis(64_001)));
    }

    #[test]
    fn witnesses_meet_every_majority_of_the_voters() {
        type WitnessCase<'a> = (&'a [u64], &'a [&'a [u64]], bool);
        let set = |ids: &[u64]| ids.iter().copied().map(NodeId).collect::<BTreeSet<_>>();
        let cases: [WitnessCase<'_>; 8] = [
            (&[1], &[&[1, 2, 3]], false),
            (&[1, 3], &[&[1, 2, 3]], true),
            (&[1, 4], &[&[1, 2, 3]], false),
            (&[1], &[&[1]], true),
            (&[2, 3, 4], &[&[1]], false),
            (&[1, 2], &[&[1, 2, 3], &[2, 3, 4]], false),
            (&[1, 2, 3], &[], false),
            (&[1, 2, 3, 4], &[], true),
        ];
        for (nodes, voters, expected) in cases {
            let voters: Vec<_> = voters.iter().map(|ids| set(ids)).collect();
            let found = witness_all_decisions(&set(nodes), &set(&[1, 2, 3, 4]), &voters);
            assert_eq!(found, expected, "{nodes:?} of {voters:?}");
        }
    }
}
