//! Sends records to peers for storage. Records for the same peer and purpose are batched.

use super::{RpcPeers, data};
use crate::rpc::client::RpcClient;
use crate::rpc::credentials::CallDemand;
use crate::rpc::error::CallError;
use crate::rpc::store_batcher::StoreBatcher;
use cluster::{NodeId, TableEpoch};
use model::StoreRole;
use node_world::World;
use proto::{StoreReply, WireRecord};
use std::sync::Arc;
use std::time::Duration;
use tonic::transport::Channel;

/// The queues of store requests for one peer.
#[derive(Debug)]
pub(super) struct PeerStores {
    owned: StoreBatcher,
    hints: StoreBatcher,
    for_its_zone: StoreBatcher,
}

impl RpcPeers {
    /// Asks a node to store one or more records durably, batched with other records for that node.
    ///
    /// `epoch` identifies the placement table that routed them; a node with a different table
    /// refuses them. The records may span several messages, so [`CallError::nothing_was_done`]
    /// holds only for those in the message that failed.
    ///
    /// # Errors
    ///
    /// [`CallError`] if a call fails, times out or is refused.
    pub async fn store(
        &self,
        to: NodeId,
        role: StoreRole,
        epoch: TableEpoch,
        records: Vec<WireRecord>,
        deadline: Duration,
    ) -> Result<StoreReply, CallError> {
        let peer = self.peer(to)?;
        let batcher = match role {
            StoreRole::Owned => &peer.stores.owned,
            StoreRole::Hint => &peer.stores.hints,
        };
        batcher.store(epoch, records, deadline).await
    }

    /// Asks an owner to store records durably, and to forward them to all other owners in its zone.
    ///
    /// # Errors
    ///
    /// [`CallError`] if the call fails, any of the owners does not sync, or the node's release does
    /// not support the call.
    pub async fn store_in_zone(
        &self,
        to: NodeId,
        epoch: TableEpoch,
        records: Vec<WireRecord>,
        deadline: Duration,
    ) -> Result<StoreReply, CallError> {
        let peer = self.peer(to)?;
        (peer.stores.for_its_zone.store(epoch, records, deadline)).await
    }
}

impl PeerStores {
    pub(super) fn start(client: &RpcClient, channel: &Channel, world: &World) -> Self {
        let batcher = |role, is_for_zone| {
            let client = client.clone();
            let channel = channel.clone();
            let link = Arc::clone(&client.link);
            StoreBatcher::start(&world.tasks, link, role, move |epoch, request, deadline| {
                let client = RpcClient {
                    routed_by: Some(epoch),
                    ..client.clone()
                };
                let channel = channel.clone();
                let send = move |wire| {
                    let mut stub = data(&channel);
                    async move {
                        match is_for_zone {
                            true => stub.store_in_zone(wire).await,
                            false => stub.store(wire).await,
                        }
                    }
                };
                async move {
                    (client.ask::<_, StoreReply, _>(
                        "store",
                        CallDemand::Member,
                        deadline,
                        request,
                        send,
                    ))
                    .await
                }
            })
        };
        Self {
            owned: batcher(StoreRole::Owned, false),
            hints: batcher(StoreRole::Hint, false),
            for_its_zone: batcher(StoreRole::Owned, true),
        }
    }
}
