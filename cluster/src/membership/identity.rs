//! The identity of a gossip member: its node id, its generation and its addresses.

use crate::{NodeGeneration, NodeId};
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;

/// A node in one generation, as it introduces itself to others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberIdentity {
    /// The node. Never 0, which stands for an unknown node at an address.
    pub id: NodeId,
    /// The node's generation. If a node has two identities, the higher generation wins.
    pub generation: NodeGeneration,
    /// The node's UDP address for gossip.
    pub gossip: SocketAddr,
    /// The node's address for calls from other nodes.
    pub rpc: SocketAddr,
    /// The node's address for clients.
    pub api: SocketAddr,
}

/// Stands for a node whose id is not known yet.
const ANYBODY: NodeId = NodeId(0);

impl MemberIdentity {
    /// A placeholder identity for the node at `gossip`, used for a seed that has not responded yet.
    pub(super) fn anybody_at(gossip: SocketAddr) -> Self {
        Self {
            id: ANYBODY,
            generation: NodeGeneration(0),
            gossip,
            rpc: gossip,
            api: gossip,
        }
    }

    /// Whether this identity is a placeholder for an unknown node.
    pub(super) fn is_anybody(&self) -> bool {
        self.id == ANYBODY
    }
}

impl foca::Identity for MemberIdentity {
    type Addr = NodeId;

    fn renew(&self) -> Option<Self> {
        self.generation.0.checked_add(1).map(|next| Self {
            generation: NodeGeneration(next),
            ..*self
        })
    }

    fn addr(&self) -> NodeId {
        self.id
    }

    /// Whether this identity supersedes `other`. The higher generation wins; addresses break a tie,
    /// so that all nodes choose alike.
    fn win_addr_conflict(&self, other: &Self) -> bool {
        (self.generation, self.gossip, self.rpc, self.api)
            > (other.generation, other.gossip, other.rpc, other.api)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use foca::Identity as _;

    fn identity(generation: u64, port: u16) -> MemberIdentity {
        let at = SocketAddr::from(([10, 0, 0, 1], port));
        MemberIdentity {
            id: NodeId(1),
            generation: NodeGeneration(generation),
            gossip: at,
            rpc: at,
            api: at,
        }
    }

    #[test]
    fn the_higher_generation_wins_at_any_address() {
        assert!(identity(2, 1).win_addr_conflict(&identity(1, 9)));
        assert!(!identity(1, 9).win_addr_conflict(&identity(2, 1)));
    }

    #[test]
    fn of_one_generation_at_two_addresses_exactly_one_wins() {
        let one = identity(1, 1);
        let other = identity(1, 2);
        assert_ne!(one.win_addr_conflict(&other), other.win_addr_conflict(&one));
    }

    #[test]
    fn a_renewed_identity_wins_and_the_last_generation_cannot_be_renewed() {
        let renewed = identity(1, 1).renew().expect("there is a next generation");
        assert!(renewed.win_addr_conflict(&identity(1, 1)));
        assert_eq!(identity(u64::MAX, 1).renew(), None);
    }
}
