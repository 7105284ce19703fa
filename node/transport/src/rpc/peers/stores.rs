//! Sends records to peers for storage. Records for the same peer and purpose are batched.

use super::{RpcPeers, data};
use crate::rpc::call_streams::CallStreams;
use crate::rpc::client::RpcClient;
use crate::rpc::credentials::CallDemand;
use crate::rpc::error::CallError;
use crate::rpc::store_batcher::StoreBatcher;
use cluster::{NodeId, TableEpoch};
use model::StoreRole;
use node_world::World;
use proto::{StoreReply, StoreRequest, WireRecord, share_rows, wire};
use std::sync::Arc;
use std::time::Duration;
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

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
    /// refuses them. The records may span several messages, so a refusal concerns only those
    /// in the message that failed.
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
    pub(super) fn start(
        client: &RpcClient,
        channel: &Channel,
        world: &World,
        is_in_other_zone: bool,
    ) -> Self {
        let batcher = |role, is_for_zone| {
            let sender = Arc::new(StoreSender {
                client: client.clone(),
                channel: channel.clone(),
                streams: CallStreams::default(),
                is_in_other_zone,
                is_for_zone,
            });
            let link = Arc::clone(&client.link);
            StoreBatcher::start(&world.tasks, link, role, move |epoch, request, deadline| {
                Arc::clone(&sender).ask(epoch, request, deadline)
            })
        };
        Self {
            owned: batcher(StoreRole::Owned, false),
            hints: batcher(StoreRole::Hint, false),
            for_its_zone: batcher(StoreRole::Owned, true),
        }
    }
}

/// Sends the messages of one queue.
struct StoreSender {
    client: RpcClient,
    channel: Channel,
    streams: CallStreams<wire::StoreRequest, wire::StoreReply>,
    is_in_other_zone: bool,
    /// Whether the peer forwards the records to the other owners in its zone.
    is_for_zone: bool,
}

impl StoreSender {
    async fn ask(
        self: Arc<Self>,
        epoch: TableEpoch,
        request: StoreRequest,
        deadline: Duration,
    ) -> Result<StoreReply, CallError> {
        let client = RpcClient {
            routed_by: Some(epoch),
            ..self.client.clone()
        };
        let send = |wire| self.send(wire);
        (client.ask("store", CallDemand::Member, deadline, request, send)).await
    }

    async fn send(
        &self,
        mut request: Request<wire::StoreRequest>,
    ) -> Result<Response<wire::StoreReply>, Status> {
        if self.client.credentials.has_format_4() {
            share_rows(request.get_mut());
        }
        if self.is_for_zone {
            return Box::pin(data(&self.channel).store_in_zone(request)).await;
        }
        if !self.client.may_stream(&request, self.is_in_other_zone) {
            return Box::pin(data(&self.channel).store(request)).await;
        }
        let open = |requests| async { data(&self.channel).store_each(requests).await };
        self.streams.call(request.into_inner(), open).await
    }
}
