//! Has a node repair its copies from its own zone first.
//!
//! While a neighbour supplies records that it lacks, it takes none from remote peers. They then
//! send only what the zone does not have.

use crate::anti_entropy::AntiEntropy;
use ::cluster::NodeId;
use ::cluster::timing::REPAIR_TURN_LASTS;
use host::lock;

impl AntiEntropy {
    /// Notes that a peer sent a record that this node lacked.
    pub(super) fn note_supplied_by(&self, peer: NodeId) {
        if !self.node.zones().topology.is_in_other_zone(peer) {
            *lock(&self.sessions.supplied_at) = Some(self.node.now());
        }
    }

    /// Whether this node takes no records from this peer for now.
    pub(super) fn prefers_own_zone_to(&self, peer: NodeId) -> bool {
        let supplied_at = *lock(&self.sessions.supplied_at);
        supplied_at.is_some_and(|at| self.node.now() - at < REPAIR_TURN_LASTS)
            && self.node.zones().topology.is_remote(peer)
    }
}
