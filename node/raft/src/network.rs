//! Sends Raft's messages to other nodes, over any [`RaftPeers`].
//!
//! This module never retries; openraft does. Every transport error is reported to openraft as
//! "unreachable", so it waits for one heartbeat interval before retrying.

use super::activity::SharedActivity;
use super::types::Types;
use super::wire::{WireError, decode, encode};
use cluster::NodeId;
use cluster::timing::RAFT_SYNC_ALLOWANCE;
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
use tokio::sync::watch;

/// A future that resolves to the response to a Raft message.
pub type RaftAnswer<'a> = Pin<Box<dyn Future<Output = Result<Vec<u8>, CallError>> + Send + 'a>>;

/// The transport over which Raft reaches other nodes.
pub trait RaftPeers: Send + Sync + 'static {
    /// Sends a message to node `to`, where [`super::ControlPlane::handle_raft`] handles it, and
    /// returns the response. `deadline` does not include the time for the peer's syncs.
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
            Ok(
                Self::raft(self, to, request, deadline + RAFT_SYNC_ALLOWANCE)
                    .await?
                    .payload
                    .to_vec(),
            )
        })
    }
}

/// Makes a [`RaftChannel`] to each node.
#[derive(Clone)]
pub(super) struct RaftChannels {
    pub(super) peers: Arc<dyn RaftPeers>,
    /// The heartbeat interval, which is also the wait after a failed call.
    pub(super) heartbeat: Duration,
    pub(super) activity: SharedActivity,
    /// Becomes true when the control plane shuts down.
    pub(super) stopped: watch::Receiver<bool>,
}

/// Sends Raft's messages to one other node.
pub(super) struct RaftChannel {
    shared: RaftChannels,
    to: u64,
}

impl RaftChannels {
    /// Runs `work` to its end, or returns `None` once the control plane shuts down.
    pub(super) async fn unless_stopped<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut stopped = self.stopped.clone();
        tokio::select! {
            biased;
            done = work => Some(done),
            _ = stopped.wait_for(|stopped| *stopped) => None,
        }
    }
}

impl RaftNetworkFactory<Types> for RaftChannels {
    type Network = RaftChannel;

    async fn new_client(&mut self, target: u64, _: &EmptyNode) -> RaftChannel {
        RaftChannel {
            shared: self.clone(),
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
    #[error("the control plane has stopped")]
    Stopped,
}

impl RaftChannel {
    async fn ask<Q: Serialize, A: DeserializeOwned>(
        &self,
        kind: RaftKind,
        question: &Q,
        option: &RPCOption,
    ) -> Result<A, Unreachable> {
        let call =
            self.shared
                .peers
                .raft(NodeId(self.to), kind, encode(question), option.hard_ttl());
        let answer = async move {
            let ended = self.shared.unless_stopped(call).await;
            Ok::<_, RaftChannelError>(decode(&ended.ok_or(RaftChannelError::Stopped)??)?)
        };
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
        let activity = &self.shared.activity;
        activity.send_modify(|it| it.begin_vote_request(rpc.vote));
        let answer: Result<VoteResponse<u64>, _> = self.ask(RaftKind::Vote, &rpc, &option).await;
        let is_behind = answer
            .as_ref()
            .is_ok_and(|it| it.last_log_id > rpc.last_log_id);
        activity.send_modify(|it| it.end_vote_request(rpc.vote, is_behind));
        Ok(answer?)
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
        Backoff::new(std::iter::repeat(self.shared.heartbeat))
    }
}
