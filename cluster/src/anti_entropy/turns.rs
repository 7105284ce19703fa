//! Decides which of two nodes runs the repair if each has started a session with the other.
//!
//! It sends nothing itself, and takes the time as an argument.
//!
//! The node whose session began first runs it; if both began at once, the one with the smaller id.
//! A peer's turn begins with its first request about a difference. It ends when the peer compares
//! sums again, since it has then repaired what it found. An aborted session sends no more requests,
//! so a turn also ends some time after the peer's last activity.

use crate::id::{Millis, NodeId};
use crate::timing::REPAIR_TURN_LASTS;
use std::collections::{BTreeMap, BTreeSet};

/// Tracks which peers are running a repair with this node, so that it does not duplicate their
/// work.
///
/// Invariant: a peer that looks for differences but transfers no records delays this node's own
/// repair once, not for ever.
#[derive(Clone, Debug, Default)]
pub struct PeerTurns {
    /// When the session of each peer last transferred records.
    moved: BTreeMap<NodeId, Millis>,
    /// When peers with precedence last asked where the sets differ. A peer has precedence if its
    /// session goes first when both begin at once.
    searched: BTreeMap<NodeId, Millis>,
    /// Peers that this node has yielded to since they last transferred records.
    trusted: BTreeSet<NodeId>,
    /// Peers whose running repair this node waits for, instead of repairing the same records
    /// itself.
    awaited: BTreeSet<NodeId>,
}

impl PeerTurns {
    /// Notes that a peer is comparing sums, which means that its last repair is done.
    pub fn compares(&mut self, peer: NodeId) {
        self.moved.remove(&peer);
        self.searched.remove(&peer);
    }

    /// Notes that a peer whose session takes precedence is looking for differences.
    pub fn searches(&mut self, peer: NodeId, now: Millis) {
        self.searched.insert(peer, now);
    }

    /// Notes that a peer's session is transferring records.
    pub fn moves(&mut self, peer: NodeId, now: Millis) {
        self.moved.insert(peer, now);
        self.trusted.remove(&peer);
    }

    /// Whether this node, which found a difference, leaves the repair to the peer.
    pub fn gives_way(&mut self, peer: NodeId, now: Millis) -> bool {
        let gives_way = has_sign(&self.moved, peer, now)
            || (has_sign(&self.searched, peer, now) && self.trusted.insert(peer));
        if gives_way {
            self.awaited.insert(peer);
            #[cfg(feature = "planted")]
            planted::reached(planted::Decision::GaveWay);
        }
        gives_way
    }

    /// The peers that this node yielded to and whose turn is over, each reported once. The
    /// remaining differences with them can be examined at once.
    pub fn over(&mut self, now: Millis) -> BTreeSet<NodeId> {
        let Self {
            moved,
            searched,
            awaited,
            ..
        } = self;
        awaited
            .extract_if(.., |peer| {
                !has_sign(moved, *peer, now) && !has_sign(searched, *peer, now)
            })
            .collect()
    }
}

/// Whether a peer's last sign of activity is recent enough for its turn to last.
fn has_sign(signs: &BTreeMap<NodeId, Millis>, peer: NodeId, now: Millis) -> bool {
    signs
        .get(&peer)
        .is_some_and(|at| now - *at <= REPAIR_TURN_LASTS)
}

#[cfg(test)]
mod tests {
    use crate::anti_entropy::turns::*;

    const PEER: NodeId = NodeId(1);

    #[test]
    fn a_turn_lasts_from_the_search_to_the_next_comparison() {
        let mut turns = PeerTurns::default();
        assert!(!turns.gives_way(PEER, Millis(0)));
        turns.compares(PEER);
        assert!(
            !turns.gives_way(PEER, Millis(1)),
            "nothing may differ for it"
        );
        turns.searches(PEER, Millis(2));
        assert!(turns.gives_way(PEER, Millis(3)));
        turns.moves(PEER, Millis(4));
        assert!(turns.gives_way(PEER, Millis(5)) && turns.over(Millis(5)).is_empty());
        turns.compares(PEER);
        assert_eq!(turns.over(Millis(6)), [PEER].into());
        assert!(
            !turns.gives_way(PEER, Millis(6)),
            "it has repaired what it found"
        );
        assert!(turns.over(Millis(7)).is_empty(), "that is told once");
    }

    #[test]
    fn an_interrupted_turn_expires() {
        let mut turns = PeerTurns::default();
        turns.moves(PEER, Millis(0));
        assert!(turns.gives_way(PEER, Millis(2_000)));
        assert!(turns.over(Millis(2_000)).is_empty());
        assert_eq!(turns.over(Millis(2_001)), [PEER].into());
        assert!(!turns.gives_way(PEER, Millis(2_001)));
    }

    #[test]
    fn this_node_yields_once_to_a_peer_that_searches_and_transfers_nothing() {
        let mut turns = PeerTurns::default();
        turns.searches(PEER, Millis(0));
        assert!(turns.gives_way(PEER, Millis(1)));
        turns.searches(PEER, Millis(1_000));
        assert!(!turns.gives_way(PEER, Millis(1_001)));
        turns.moves(PEER, Millis(1_002));
        turns.compares(PEER);
        turns.searches(PEER, Millis(2_000));
        assert!(
            turns.gives_way(PEER, Millis(2_001)),
            "it has shown that it repairs"
        );
    }
}
