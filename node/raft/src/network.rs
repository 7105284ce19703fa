//! Sends Raft's messages to other nodes, over any [`RaftPeers`].
//!
//! This module never retries; openraft does. Every transport error is reported to openraft as
//! "unreachable", so it waits for one heartbeat interval before retrying.

use super::types::Types;
use super::wire::{WireError, decode, encode};
use cluster::NodeId;
use node_transport::rpc::{self, CallError};
use openraft::EmptyNode;
use openraft::error::{InstallSnapshotError, RPCError, RaftError, RemoteError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use proto::{RaftKind, RaftRequest};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

/// A future that resolves to the response to a Raft message.
pub type RaftAnswer<'a> = Pin<Box<dyn Future<Output = Result<Vec<u8>, CallError>> + Send + 'a>>;

/// The transport over which Raft reaches other nodes.
pub trait RaftPeers: Send + Sync + 'static {
    /// Sends a message to node `to`, where [`super::ControlPlane::handle_raft`] handles it, and
    /// returns the response.
    fn raft(
        &self,
        to: NodeId,
        kind: RaftKind,
        message: Vec<u8>,
        deadline: Duration,
    ) -> RaftAnswer<'_>;
}

impl RaftPeers for rpc::RpcPeers {
    fn raft(
        &self,
        to: NodeId,
        kind: RaftKind,
        message: Vec<u8>,
        deadline: Duration,
    ) -> RaftAnswer<'_> {
        let request = RaftRequest {
            kind,
            payload: message.into(),
        };
        Box::pin(async move {
            Ok(Self::raft(self, to, request, deadline)
                .await?
                .payload
                .to_vec())
        })
    }
}

/// Makes a [`RaftChannel`] to each node.
pub(super) struct RaftChannels {
    pub(super) peers: Arc<dyn RaftPeers>,
    /// How long to wait after a failed call.
    pub(super) pause: Duration,
}

/// Sends Raft's messages to one other node.
pub(super) struct RaftChannel {
    peers: Arc<dyn RaftPeers>,
    pause: Duration,
    to: u64,
}

impl RaftNetworkFactory<Types> for RaftChannels {
    type Network = RaftChannel;

    async fn new_client(&mut self, target: u64, _: &EmptyNode) -> RaftChannel {
        RaftChannel {
            peers: Arc::clone(&self.peers),
            pause: self.pause,
            to: target,
        }
    }
}

/// Why a call to another node failed.
#[derive(Debug, thiserror::Error)]
enum RaftChannelError {
    #[error("the call failed")]
    Call(#[from] CallError),
    #[error("the response is malformed")]
    Answer(#[from] WireError),
}

impl RaftChannel {
    async fn ask<Q: Serialize, A: DeserializeOwned>(
        &self,
        kind: RaftKind,
        question: &Q,
        option: &RPCOption,
    ) -> Result<A, Unreachable> {
        let call = self
            .peers
            .raft(NodeId(self.to), kind, encode(question), option.hard_ttl());
        let answer = async move { Ok::<_, RaftChannelError>(decode(&call.await?)?) };
        answer.await.map_err(|error| Unreachable::new(&error))
    }
}

type RaftCallError<E = openraft::error::Infallible> = RPCError<u64, EmptyNode, RaftError<u64, E>>;

impl RaftNetwork<Types> for RaftChannel {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, RaftCallError> {
        Ok(self.ask(RaftKind::Append, &rpc, &option).await?)
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<u64>,
        option: RPCOption,
    ) -> Result<VoteResponse<u64>, RaftCallError> {
        Ok(self.ask(RaftKind::Vote, &rpc, &option).await?)
    }

    async fn install_snapshot(
        &mut self,
        rpc: InstallSnapshotRequest<Types>,
        option: RPCOption,
    ) -> Result<InstallSnapshotResponse<u64>, RaftCallError<InstallSnapshotError>> {
        let answer: Result<_, InstallSnapshotError> =
            self.ask(RaftKind::Snapshot, &rpc, &option).await?;
        answer.map_err(|error| RemoteError::new(self.to, RaftError::APIError(error)).into())
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(self.pause))
    }
}
