//! Chooses the voters of the control plane.

use super::ControlState;
use crate::id::NodeId;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of voters. The other members follow the log without a vote.
pub const VOTERS_MAX: usize = 5;

/// Chooses the voters, given the present ones in `now`. Their number is odd, since one more voter
/// would not tolerate one more failure. They are spread evenly over the zones; within that, present
/// voters come first and draining members last. A new voter must be `ready`: its log is as long as
/// any other.
///
/// It chooses only among present voters and ready members, and at least one of them.
pub fn voters(
    state: &ControlState,
    now: &BTreeSet<NodeId>,
    ready: impl Fn(NodeId) -> bool,
) -> BTreeSet<NodeId> {
    let draining: BTreeSet<_> = state.draining().collect();
    let members = state.members().into_iter().flatten();
    let mut ranked: Vec<_> = members
        .map(|(node, member)| (*node, member.zone.as_str()))
        .filter(|(node, _)| now.contains(node) || ready(*node))
        .collect();
    ranked.sort_by_key(|(node, _)| (draining.contains(node), !now.contains(node), *node));
    let staying = ranked.iter().filter(|(node, _)| !draining.contains(node));
    ranked.truncate(staying.count().max(1));

    // The first of each zone, then the second of each, and so on.
    let mut seats = BTreeMap::<_, usize>::new();
    let seat = |(node, zone)| {
        (
            *seats.entry(zone).and_modify(|it| *it += 1).or_insert(1),
            node,
        )
    };
    let mut ranked: Vec<_> = ranked.into_iter().map(seat).collect();
    ranked.sort_by_key(|(seat, _)| *seat);

    // Three voters in three zones survive the loss of any zone; five with three in one zone do not.
    let counts = || {
        (1..=VOTERS_MAX)
            .rev()
            .step_by(2)
            .filter(|it| *it <= ranked.len())
    };
    let is_spread =
        |count: &usize| (ranked.iter().take(*count)).all(|(seat, _)| *seat <= count / 2);
    let count = counts().find(is_spread).or(counts().next()).unwrap_or(0);
    ranked.iter().take(count).map(|(_, node)| *node).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::{ClusterMember, ClusterSettings, ControlCommand, VersionRange};
    use crate::id::NodeKey;
    use std::num::NonZeroU8;

    /// A member whose zone is `id / 10`.
    fn member(id: u64) -> ClusterMember {
        let at = ([10, 0, 0, 1], 1).into();
        let mut key = [0; 32];
        key[..8].copy_from_slice(&id.to_be_bytes());
        ClusterMember {
            key: NodeKey(key),
            rpc: at,
            gossip: at,
            api: at,
            zone: (id / 10).to_string(),
            versions: VersionRange::SHIPPED,
        }
    }

    fn set(ids: &[u64]) -> BTreeSet<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    fn of(members: &[u64], draining: &[u64], now: &[u64], ready: &[u64]) -> Vec<u64> {
        let mut state = ControlState::default();
        let all = members
            .iter()
            .map(|id| (NodeId(*id), member(*id)))
            .collect();
        let settings = ClusterSettings {
            replication_factor: NonZeroU8::new(2).unwrap(),
        };
        state.apply(&ControlCommand::found(all, settings).unwrap());
        for id in draining {
            state.apply(&ControlCommand::Drain {
                node: NodeId(*id),
                leaves: true,
            });
        }
        let ready = set(ready);
        voters(&state, &set(now), |node| ready.contains(&node))
            .into_iter()
            .map(|node| node.0)
            .collect()
    }

    #[test]
    fn the_number_of_voters_is_odd_and_present_voters_stay() {
        assert_eq!(of(&[1], &[], &[1], &[]), [1]);
        assert_eq!(of(&[1, 2], &[], &[1], &[2]), [1]);
        assert_eq!(of(&[1, 2, 3], &[], &[1], &[2, 3]), [1, 2, 3]);
        assert_eq!(
            of(&[1, 2, 3], &[], &[2], &[3]),
            [2],
            "a node that lags behind gets no vote yet"
        );
        assert_eq!(of(&[1, 2, 3, 4], &[], &[2, 3, 4], &[1]), [2, 3, 4]);
        assert_eq!(
            of(&[1, 2, 3, 4, 5, 6, 7], &[], &[5, 6, 7], &[1, 2, 3, 4]),
            [1, 2, 5, 6, 7]
        );
    }

    #[test]
    fn votes_move_until_no_zone_has_a_majority() {
        let grown = [1, 2, 3, 11, 12, 21, 22];
        assert_eq!(
            of(&grown, &[], &[1, 2, 3, 11, 12], &grown),
            [1, 2, 11, 12, 21]
        );
        let spread = [3, 11, 12, 21, 22];
        assert_eq!(of(&grown, &[], &spread, &grown), spread);
        let uneven = [1, 2, 3, 11, 21];
        assert_eq!(of(&uneven, &[], &uneven, &uneven), [1, 11, 21]);
    }

    #[test]
    fn draining_and_removed_nodes_lose_their_vote_to_others() {
        assert_eq!(of(&[1, 2, 3, 4], &[1], &[1, 2, 3], &[4]), [2, 3, 4]);
        assert_eq!(of(&[1, 2, 3], &[1], &[1, 2, 3], &[]), [2]);
        assert_eq!(of(&[1, 2], &[1], &[1, 2], &[]), [2]);
        assert_eq!(
            of(&[2, 3, 4], &[], &[1, 2, 3], &[4]),
            [2, 3, 4],
            "a removed voter is replaced"
        );
    }
}
