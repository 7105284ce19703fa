//! The state of a founding on disk: nothing, a promise, or a cluster. It never holds anything that
//! is not synced.

use crate::id::{ClusterId, NodeId};
use crate::wire::{self, WireError};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// The first byte of the encoded state.
const VERSION: u8 = 1;

/// The nodes that found a cluster together, each once, ascending.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FoundingList(BTreeSet<NodeId>);

/// A node's founding state on disk. It only advances to later variants, and its list or cluster
/// never changes. A node that has promised to found a cluster never joins another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FoundingPromise {
    /// The node has no cluster, and has not promised to found one.
    Nothing,
    /// A promise to found with exactly these nodes, and never with others.
    Promise(FoundingList),
    /// The node belongs to the cluster that the listed nodes founded.
    Founded(FoundingList),
    /// A cluster that others founded, and that admitted this node.
    Joined(ClusterId),
}

impl ClusterId {
    /// Derives the cluster id from its founders, given in any order: the first 16 bytes of BLAKE3
    /// over a tag and their ids, ascending, 8 bytes big-endian each. This derivation must never
    /// change.
    pub fn of(nodes: impl IntoIterator<Item = NodeId>) -> Self {
        let nodes: BTreeSet<_> = nodes.into_iter().collect();
        let mut hasher = blake3::Hasher::new();
        hasher.update(b"stemedb cluster 1");
        for node in nodes {
            hasher.update(&node.0.to_be_bytes());
        }
        let mut id = [0; 16];
        hasher.finalize_xof().fill(&mut id);
        Self(id)
    }
}

impl FoundingList {
    /// Creates the list of the nodes that are to found a cluster together.
    pub fn new(nodes: BTreeSet<NodeId>) -> Self {
        Self(nodes)
    }

    /// The id of the cluster that these nodes found.
    pub fn cluster(&self) -> ClusterId {
        ClusterId::of(self.nodes())
    }

    /// The ids of the founding nodes, in ascending order.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> {
        self.0.iter().copied()
    }

    pub(super) fn contains(&self, node: NodeId) -> bool {
        self.0.contains(&node)
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }
}

impl fmt::Display for FoundingList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        super::trouble::names(&self.0, f)
    }
}

impl FoundingPromise {
    /// The promised founding list; `None` for a fresh node or one that joined later.
    pub fn list(&self) -> Option<&FoundingList> {
        match self {
            Self::Nothing | Self::Joined(_) => None,
            Self::Promise(list) | Self::Founded(list) => Some(list),
        }
    }

    /// The cluster that the node belongs to; `None` until it has founded or joined one.
    pub fn cluster(&self) -> Option<ClusterId> {
        match self {
            Self::Nothing | Self::Promise(_) => None,
            Self::Founded(list) => Some(list.cluster()),
            Self::Joined(cluster) => Some(*cluster),
        }
    }

    /// Encodes the state: a version byte, then postcard.
    pub fn encode(&self) -> Vec<u8> {
        wire::encode(VERSION, self)
    }

    /// Decodes the founding state from the bytes that [`FoundingPromise::encode`] wrote.
    ///
    /// # Errors
    ///
    /// [`WireError`] if the bytes are malformed or have an unknown version. A node with such bytes
    /// on disk must not found a cluster.
    pub fn decode(bytes: &[u8]) -> Result<Self, WireError> {
        wire::decode(VERSION, bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;

    fn list(ids: &[u64]) -> FoundingList {
        FoundingList::new(ids.iter().copied().map(NodeId).collect())
    }

    #[test]
    fn a_cluster_id_depends_on_the_set_of_its_founders_alone_and_is_frozen() {
        assert_eq!(
            ClusterId::of([3, 1, 2, 1].map(NodeId)),
            list(&[1, 2, 3]).cluster()
        );
        expect!["8dc10c9f654fcf442a96d228ae2070b7"]
            .assert_eq(&list(&[1, 2, 3]).cluster().to_string());
    }

    #[test]
    fn the_state_on_disk_reads_back_and_its_bytes_are_frozen() {
        let joined = FoundingPromise::Joined(ClusterId([9; 16]));
        for kept in [
            FoundingPromise::Nothing,
            FoundingPromise::Promise(list(&[1, 500])),
            FoundingPromise::Founded(list(&[7])),
            joined,
        ] {
            assert_eq!(FoundingPromise::decode(&kept.encode()), Ok(kept));
        }
        assert_eq!(
            FoundingPromise::Promise(list(&[1, 500])).encode(),
            [1, 1, 2, 1, 0xf4, 3]
        );
        assert_eq!(
            FoundingPromise::decode(&[1, 1, 2, 3, 1]),
            Err(WireError::Bytes),
            "not ascending"
        );
    }
}
