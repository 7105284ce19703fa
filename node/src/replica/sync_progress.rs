//! How far this node is in sync with each of its peers.

use crate::replica::LocalReplica;
use ::cluster::anti_entropy::peer_sync::{PeerSync, SyncState, TransferLoad};
use ::cluster::{Millis, NodeId};
use host::lock;
use model::Stamp;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

/// How long a returning node is the last choice for writes, unless it gets in sync sooner.
const BACK_MAX: Millis = Millis(4_000);

/// The results of comparing this node's copies with those of its peers.
#[derive(Debug, Default)]
pub(crate) struct SyncProgress(Mutex<BTreeMap<NodeId, PeerSync>>);

impl SyncProgress {
    /// The peers that had the same records as this node at their last comparison, if that was
    /// recent.
    pub(crate) fn equal(&self, now: Millis) -> BTreeSet<NodeId> {
        let exchanges = lock(&self.0);
        let equal = exchanges
            .iter()
            .filter(|(_, exchange)| exchange.progress(now).state == SyncState::Same);
        equal.map(|(peer, _)| *peer).collect()
    }

    /// Drops the state of all nodes except `peers`, which share partitions with this node.
    pub(crate) fn know(&self, peers: &BTreeSet<NodeId>) {
        lock(&self.0).retain(|peer, _| peers.contains(peer));
    }

    /// Reads or updates the sync state for a peer.
    pub(crate) fn exchange<T>(&self, peer: NodeId, look: impl FnOnce(&mut PeerSync) -> T) -> T {
        look(lock(&self.0).entry(peer).or_default())
    }

    /// Notes a comparison of sums with a peer. `gap` is the least number of records by which they
    /// differ, or `None` if they are equal.
    pub(crate) fn compared(&self, peer: NodeId, gap: Option<u64>, cutoff: Stamp, now: Millis) {
        self.exchange(peer, |exchange| exchange.compared(gap, cutoff, now));
    }

    /// Notes that records were sent between this node and a peer.
    pub(crate) fn moved(&self, peer: NodeId, load: TransferLoad, now: Millis) {
        self.exchange(peer, |exchange| exchange.moved(load, now));
    }
}

impl LocalReplica {
    /// This node, and the other members that are known to be alive.
    pub(crate) fn live_members(&self) -> BTreeSet<NodeId> {
        let mut members = self.node.member_ids();
        let view = self.node.view.borrow();
        members.retain(|node| *node == self.node.id || view.alive.contains_key(node));
        members
    }

    /// Returns the nodes that are the last choice for a write: those not known to be alive, and
    /// those that have just returned and are not in sync. The latter are busy catching up, and
    /// would delay the client.
    pub(crate) fn asked_last(&self) -> BTreeSet<NodeId> {
        let view = self.node.view.borrow().clone();
        let now = self.node.now();
        let is_new = |(node, since): &(&NodeId, &Millis)| {
            now - **since < BACK_MAX && !self.sync_progress.equal(now).contains(*node)
        };
        let missing = self
            .node
            .member_ids()
            .into_iter()
            .filter(|node| *node != self.node.id && !view.alive.contains_key(node));
        missing
            .chain(view.back.iter().filter(is_new).map(|(node, _)| *node))
            .collect()
    }
}
