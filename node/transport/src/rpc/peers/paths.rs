//! The network paths to peers: their round trips, their traffic, and whether they leave the zone.

use super::{RpcPeer, RpcPeers};
use crate::rpc::error::CallError;
use cluster::NodeId;
use cluster::timing::RoundTripFilter;
use std::net::SocketAddr;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

impl RpcPeers {
    /// Returns the round-trip time estimate for a node; empty if the node is unknown.
    pub fn round_trip(&self, node: NodeId) -> RoundTripFilter {
        let peer = self.peer(node);
        (peer.map(|peer| peer.client.link.round_trip())).unwrap_or_default()
    }

    /// Returns the round-trip time estimate for an address, or `None` if no node has responded
    /// there recently.
    pub fn round_trip_to(&self, address: SocketAddr) -> Option<RoundTripFilter> {
        let now = self.0.world.clock.monotonic().into();
        let known = self.0.known.read().unwrap_or_else(PoisonError::into_inner);
        let there = known.values().filter(|peer| peer.client.address == address);
        (there.map(|peer| peer.client.link.round_trip())).find(|it| it.is_current(now))
    }

    /// Records a rough round-trip time for a node, unless it has a recent measurement.
    pub fn guess_round_trip(&self, node: NodeId, took: Duration) {
        let now = self.0.world.clock.monotonic();
        if let Ok(peer) = self.peer(node)
            && !peer.client.link.round_trip().is_current(now.into())
        {
            peer.client.link.sample(took, now);
        }
    }

    /// Returns the bytes sent and received in calls to a node, and resets the counter.
    pub fn take_bytes(&self, node: NodeId) -> u64 {
        (self.peer(node)).map_or(0, |peer| peer.client.link.take_bytes())
    }

    /// Sets whether a node is in another zone. After a change, later calls use new connections.
    pub fn set_in_other_zone(&self, node: NodeId, is_in_other_zone: bool) {
        let mut known = self.0.known.write().unwrap_or_else(PoisonError::into_inner);
        if let Some(peer) = known.get_mut(&node)
            && peer.is_in_other_zone != is_in_other_zone
        {
            *peer = Arc::new(RpcPeer::at(
                peer.client.clone(),
                &self.0.world,
                is_in_other_zone,
            ));
        }
    }

    /// Runs a cheap call and, if it succeeds, records its duration as a round-trip sample.
    pub(super) async fn sampled<T>(
        &self,
        peer: &RpcPeer,
        call: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        let clock = &self.0.world.clock;
        let began = clock.monotonic();
        let answer = call.await?;
        let now = clock.monotonic();
        peer.client.link.sample(now.saturating_sub(began), now);
        Ok(answer)
    }
}
