//! High-water marks of control logs: peers remember the furthest position that each node's log has
//! reached.
//!
//! On one disk, a vote never goes backwards and the committed part of the log only grows. So a node
//! that once reported more than it has now runs on an **older copy of its disk**: a virtual machine
//! was rolled back, or a folder restored. It may have forgotten a vote, or an entry whose commit
//! relied on its copy, and cannot notice that by itself.
//!
//! Its peers therefore return the highest mark that it ever reported. The mark carries the node's
//! own seal (a MAC), so no peer can forge a higher one.

use crate::id::NodeId;
use crate::placement::NODES_MAX;
use crate::wire::{self, WireError};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The first byte of an encoded mark.
const VERSION: u8 = 1;

/// The position of a control log. It is durable before the node reports it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HighWater {
    /// The node's last vote, or the leader that it knows: the term, and the node.
    pub vote: (u64, NodeId),
    /// The index of the last entry that the node knows to be committed.
    pub decided: u64,
}

/// A [`HighWater`], sealed by the node whose log it describes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedHighWater {
    mark: HighWater,
    seal: [u8; 32],
}

/// The highest control log position that each peer has reported to this node.
#[derive(Debug, Default)]
pub struct HighWaters(BTreeMap<NodeId, SealedHighWater>);

impl HighWater {
    /// Whether this control log position is behind `before` in its vote or its committed index.
    pub fn lacks(&self, before: &Self) -> bool {
        self.vote < before.vote || self.decided < before.decided
    }

    /// Seals the mark with `secret`, which only this node knows.
    pub fn seal(self, secret: &[u8; 32]) -> SealedHighWater {
        SealedHighWater {
            mark: self,
            seal: seal(&self, secret),
        }
    }
}

impl SealedHighWater {
    /// Returns the control log position; `None` unless it was sealed with `secret`.
    pub fn open(&self, secret: &[u8; 32]) -> Option<HighWater> {
        let is_own = blake3::Hash::from(self.seal) == blake3::Hash::from(seal(&self.mark, secret));
        is_own.then_some(self.mark)
    }

    /// Encodes the sealed mark: a version byte, then postcard.
    pub fn encode(&self) -> Vec<u8> {
        wire::encode(VERSION, self)
    }

    /// Decodes a high-water mark from the bytes that [`SealedHighWater::encode`] wrote.
    ///
    /// # Errors
    ///
    /// [`WireError`] if the bytes are malformed or have an unknown version.
    pub fn decode(bytes: &[u8]) -> Result<Self, WireError> {
        wire::decode(VERSION, bytes)
    }
}

impl HighWaters {
    /// Records the control log position that `node` reports. Returns the highest position that it
    /// ever reported, including this one.
    pub fn received(&mut self, node: NodeId, now: SealedHighWater) -> SealedHighWater {
        match self.0.get_mut(&node) {
            Some(kept) if now.mark.lacks(&kept.mark) => kept.clone(),
            Some(kept) => {
                kept.clone_from(&now);
                now
            }
            None => {
                if self.0.len() < NODES_MAX {
                    self.0.insert(node, now.clone());
                }
                now
            }
        }
    }
}

fn seal(mark: &HighWater, secret: &[u8; 32]) -> [u8; 32] {
    *blake3::keyed_hash(secret, &wire::encode(VERSION, mark)).as_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: [u8; 32] = [7; 32];

    fn mark(term: u64, decided: u64) -> HighWater {
        HighWater {
            vote: (term, NodeId(1)),
            decided,
        }
    }

    #[test]
    fn a_node_gets_back_the_highest_mark_that_it_reported() {
        let mut kept = HighWaters::default();
        let mut report = |mark: HighWater| {
            kept.received(NodeId(1), mark.seal(&SECRET))
                .open(&SECRET)
                .unwrap()
        };
        assert_eq!(report(mark(1, 10)), mark(1, 10), "nothing was known before");
        assert_eq!(report(mark(1, 12)), mark(1, 12));
        assert_eq!(report(mark(1, 11)), mark(1, 12), "a decision is missing");
        assert_eq!(report(mark(2, 12)), mark(2, 12));
        assert_eq!(report(mark(1, 13)), mark(2, 12), "a vote is missing");
        assert!(mark(1, 13).lacks(&mark(2, 12)) && !mark(2, 13).lacks(&mark(2, 12)));
    }

    #[test]
    fn a_mark_without_the_own_seal_is_refused() {
        let forged = mark(9, 900).seal(&[8; 32]);
        assert_eq!(forged.open(&SECRET), None);
        let own = mark(1, 10).seal(&SECRET);
        assert_eq!(
            SealedHighWater {
                mark: mark(1, 11),
                seal: own.seal
            }
            .open(&SECRET),
            None
        );
        assert_eq!(SealedHighWater::decode(&own.encode()), Ok(own));
    }

    #[test]
    fn the_number_of_remembered_nodes_is_limited() {
        let mut kept = HighWaters::default();
        for node in 0..2_000 {
            kept.received(NodeId(node), mark(1, 1).seal(&SECRET));
        }
        assert_eq!(kept.0.len(), NODES_MAX);
    }
}
