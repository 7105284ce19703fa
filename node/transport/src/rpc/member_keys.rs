//! The cluster members and keys that a node knows of, used to authorise incoming calls.
//!
//! This module only does lookups. Changes come from the control state.

use cluster::{NodeId, NodeKey};
use std::collections::{BTreeMap, BTreeSet};

/// The members of the cluster, as far as this node knows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum MemberKeys {
    /// This node knows of no cluster yet, so no caller counts as a member.
    #[default]
    Nobody,
    /// The nodes that promised to found the cluster. Only their ids, which are prefixes of their
    /// keys, are known.
    Founders(BTreeSet<NodeId>),
    /// The members that the newest known control state lists.
    Members(BTreeMap<NodeId, NodeKey>),
}

impl MemberKeys {
    /// Whether `node` is a member. `key` is the key that it presented, or `None` if TLS is not
    /// used.
    pub(crate) fn has(&self, node: NodeId, key: Option<NodeKey>) -> bool {
        let fits = key.is_none_or(|key| key.node() == node);
        fits && match self {
            Self::Nobody => false,
            Self::Founders(founders) => founders.contains(&node),
            Self::Members(members) => members
                .get(&node)
                .is_some_and(|known| key.is_none_or(|key| key == *known)),
        }
    }

    /// Whether `key` can belong to `node`: it starts with the node's id, and no different key is
    /// known for that node.
    pub(crate) fn may_be(&self, node: NodeId, key: NodeKey) -> bool {
        let known = match self {
            Self::Nobody | Self::Founders(_) => None,
            Self::Members(members) => members.get(&node),
        };
        key.node() == node && known.is_none_or(|known| *known == key)
    }
}

#[cfg(test)]
mod tests {
    use crate::rpc::member_keys::*;

    fn key(id: u64, rest: u8) -> NodeKey {
        let mut key = [rest; 32];
        key[..8].copy_from_slice(&id.to_be_bytes());
        NodeKey(key)
    }

    #[test]
    fn member_is_accepted_only_under_its_own_key() {
        let node = NodeId(1);
        let own = key(1, 7);
        let same_id = key(1, 8);
        let other = key(2, 7);
        let founders = MemberKeys::Founders([node].into());
        let members = MemberKeys::Members([(node, own)].into());
        for (member_keys, key, belongs) in [
            (&MemberKeys::Nobody, Some(own), false),
            (&founders, Some(own), true),
            (&founders, Some(same_id), true),
            (&founders, Some(other), false),
            (&members, Some(own), true),
            (&members, None, true),
            (&members, Some(same_id), false),
            (&members, Some(other), false),
        ] {
            assert_eq!(
                member_keys.has(node, key),
                belongs,
                "{member_keys:?} {key:?}"
            );
        }
        assert!(!members.has(NodeId(2), Some(other)) && members.may_be(NodeId(2), other));
        assert!(!members.may_be(node, same_id) && founders.may_be(node, same_id));
        assert!(!MemberKeys::Nobody.may_be(node, other));
    }
}
