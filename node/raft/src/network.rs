//! Sends Raft's messages to other nodes, over any [`RaftPeers`].
//!
//! openraft retries, except within a snapshot. Every transport error is reported to it as
//! "unreachable", so it waits for one heartbeat interval before retrying.

use super::activity::SharedActivity;
use super::catch_up::CatchUpProgress;
use super::types::{Types, Vote};
use super::wire::{WireError, decode, encode};
use super::{heartbeats, snapshot_sender};
use cluster::NodeId;
use cluster::timing::RAFT_SYNC_ALLOWANCE;
use node_transport::rpc::{self, CallError, RAFT_LARGE_BYTES};
use openraft::error::{
    Fatal, InstallSnapshotError, RPCError, RaftError, RemoteError, ReplicationClosed,
    StreamingError, Unreachable,
};
use openraft::network::{Backoff, RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft::{EmptyNode, OptionalSend, Snapshot};
use proto::{RaftKind, RaftRequest};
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
    pub(super) catch_up: Arc<CatchUpProgress>,
    /// Becomes true when the control plane shuts down.
    pub(super) stopped: watch::Receiver<bool>,
}

/// Sends Raft's messages to one other node.
pub(super) struct RaftChannel {
    pub(super) shared: RaftChannels,
    pub(super) to: NodeId,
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
            to: NodeId(target),
        }
    }
}

/// Why a call to another node failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum RaftChannelError {
    #[error("the call failed")]
    Call(#[from] CallError),
    #[error("the response is malformed")]
    Answer(#[from] WireError),
    #[error("the control plane has stopped")]
    Stopped,
}

impl From<RaftChannelError> for Unreachable {
    fn from(error: RaftChannelError) -> Self {
        Self::new(&error)
    }
}

impl RaftChannel {
    /// Sends an encoded message, and decodes the response.
    pub(super) async fn ask<A: DeserializeOwned>(
        &self,
        kind: RaftKind,
        message: Vec<u8>,
        deadline: Duration,
    ) -> Result<A, RaftChannelError> {
        let call = self.shared.peers.raft(self.to, kind, message, deadline);
        let ended = self.shared.unless_stopped(call).await;
        Ok(decode(&ended.ok_or(RaftChannelError::Stopped)??)?)
    }
}

type RaftCallError<E = openraft::error::Infallible> = RPCError<u64, EmptyNode, RaftError<u64, E>>;

impl RaftNetwork<Types> for RaftChannel {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, RaftCallError> {
        let message = encode(&rpc);
        let is_large = message.len() >= RAFT_LARGE_BYTES;
        let call = self.ask(RaftKind::Append, message, option.hard_ttl());
        let answer = match is_large {
            true => heartbeats::send_beside(call, self, rpc.vote).await,
            false => call.await,
        };
        let answer = answer.map_err(Unreachable::from)?;
        self.shared.catch_up.note_append_sent(&rpc);
        Ok(answer)
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<u64>,
        option: RPCOption,
    ) -> Result<VoteResponse<u64>, RaftCallError> {
        let activity = &self.shared.activity;
        activity.send_modify(|it| it.begin_vote_request(rpc.vote));
        let answer: Result<VoteResponse<u64>, _> =
            (self.ask(RaftKind::Vote, encode(&rpc), option.hard_ttl())).await;
        let is_behind = answer
            .as_ref()
            .is_ok_and(|it| it.last_log_id > rpc.last_log_id);
        activity.send_modify(|it| it.end_vote_request(rpc.vote, is_behind));
        Ok(answer.map_err(Unreachable::from)?)
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot<Types>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<u64>, StreamingError<Types, Fatal<u64>>> {
        let sending =
            snapshot_sender::send(self, vote, &snapshot.meta, snapshot.snapshot.get_ref());
        tokio::select! {
            biased;
            closed = cancel => Err(closed.into()),
            sent = heartbeats::send_beside(sending, self, vote) => {
                Ok(SnapshotResponse::new(sent.map_err(Unreachable::from)?))
            }
        }
    }

    /// The trait requires this method, but only openraft's own sender calls it.
    async fn install_snapshot(
        &mut self,
        rpc: InstallSnapshotRequest<Types>,
        option: RPCOption,
    ) -> Result<InstallSnapshotResponse<u64>, RaftCallError<InstallSnapshotError>> {
        let call = self.ask(RaftKind::Snapshot, encode(&rpc), option.hard_ttl());
        let answer: Result<_, InstallSnapshotError> = call.await.map_err(Unreachable::from)?;
        answer.map_err(|error| RemoteError::new(self.to.0, RaftError::APIError(error)).into())
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(self.shared.heartbeat))
    }
}
