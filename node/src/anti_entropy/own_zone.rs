//! Makes a node repair its copies from its own zone first.
//!
//! While a peer in its zone is supplying missing records, a node accepts none from remote peers.
//! Remote peers later send only the records that the whole zone lacks.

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

    /// Whether to skip fetching records from `peer`, because it is in a remote zone and a node in
    /// this zone recently sent missing records.
    pub(super) fn prefers_own_zone_to(&self, peer: NodeId) -> bool {
        let supplied_at = *lock(&self.sessions.supplied_at);
        supplied_at.is_some_and(|at| self.node.now() - at < REPAIR_TURN_LASTS)
            && self.node.zones().topology.is_remote(peer)
    }
}
