//! Makes a single RPC: adds the header, sends the request with a timeout, and checks the response.
//! Simulated network faults ([`RpcFaults`]) are injected here.

use crate::rpc::certificate::ShownKey;
use crate::rpc::credentials::{CallDemand, Credentials};
use crate::rpc::error::CallError;
use crate::rpc::link::PeerLink;
use crate::rpc::refusal;
use crate::traces::OpenSpans;
use cluster::timing::call_allowance;
use cluster::{NodeId, TableEpoch};
use node_world::{RpcFaults, carry};
use proto::{MalformedMessage, Message};
use std::future::Future;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::timeout;
use tonic::{Request, Response, Status};

/// A client for one address. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct RpcClient {
    pub(crate) credentials: Arc<Credentials>,
    pub(crate) rpc_faults: Arc<dyn RpcFaults>,
    pub(crate) address: SocketAddr,
    /// The node expected at `address`; `None` if only the address is known.
    pub(crate) to: Option<NodeId>,
    /// The epoch of the placement table that routed the request. If `None`, the newest known epoch
    /// is sent.
    pub(crate) routed_by: Option<TableEpoch>,
    /// The key that the peer presented, once a TLS connection has been made.
    pub(crate) shown: ShownKey,
    /// Publishes the highest placement epoch reported by a peer, and that peer's id, when it is
    /// ahead of this node's.
    pub(crate) newer_table: watch::Sender<Option<(TableEpoch, NodeId)>>,
    /// Notified when a peer refused a call with [`CallError::Refused`]: this node may have been
    /// removed.
    pub(crate) refused: Arc<Notify>,
    /// Number of responses received from this address.
    pub(crate) answers: Arc<AtomicU64>,
    /// Measurements of the network path to the peer. Every timeout is extended to allow for its
    /// round-trip time.
    pub(crate) link: Arc<PeerLink>,
}

impl RpcClient {
    /// Makes a call, then checks and decodes the response. `send` passes the request to a
    /// connection, and may be called twice.
    pub(crate) async fn ask<Q, R, F>(
        &self,
        name: &'static str,
        demand: CallDemand,
        deadline: Duration,
        request: Q,
        send: impl Fn(Request<Q::Wire>) -> F + Sync,
    ) -> Result<R, CallError>
    where
        Q: Message + Clone + Sync,
        R: Message,
        F: Future<Output = Result<Response<R::Wire>, Status>> + Send,
    {
        let answer = self.send(name, deadline, request, send).await?;
        self.open(answer.into_inner(), demand)
    }

    /// Makes a call and returns the raw response, without checking its header.
    pub(crate) async fn send<Q, T, F>(
        &self,
        name: &'static str,
        deadline: Duration,
        request: Q,
        send: impl Fn(Request<Q::Wire>) -> F + Sync,
    ) -> Result<T, CallError>
    where
        Q: Message + Clone + Sync,
        F: Future<Output = Result<T, Status>> + Send,
    {
        let mut header = self.credentials.header(self.to);
        header.epoch = self.routed_by.map_or(header.epoch, |epoch| epoch.0);
        let mut spans = OpenSpans::of_call(name, self.address, self.to);
        let attempt = || send(spans.request(request.clone().seal(&header)));
        let carried = carry(self.rpc_faults.as_ref(), self.address, name, attempt);
        let deadline = deadline.saturating_add(call_allowance(self.link.distance()).into());
        let answer = match timeout(deadline, carried).await {
            Err(_) => Err(CallError::Deadline),
            Ok(answer) => answer.map_err(|status| self.failed(&status)),
        };
        answer.inspect_err(|error| spans.fail(error.kind()))
    }

    /// Whether `request` may use a [stream of calls](super::call_streams). A traced request needs
    /// metadata of its own, and an open stream to another zone would be pinged all the time.
    pub(crate) fn may_stream<Q>(&self, request: &Request<Q>, is_in_other_zone: bool) -> bool {
        self.credentials.has_format_4() && request.metadata().is_empty() && !is_in_other_zone
    }

    /// Converts the status of a failed call to an error.
    pub(crate) fn failed(&self, status: &Status) -> CallError {
        let error = refusal::error(status, &self.credentials);
        if let (CallError::StaleEpoch { theirs }, Some(to)) = (&error, self.to) {
            self.note_epoch(*theirs, to);
        }
        if matches!(error, CallError::Refused(_)) {
            self.refused.notify_one();
        }
        error
    }

    /// Checks the header of a response, then decodes the rest.
    pub(crate) fn open<R: Message>(
        &self,
        answer: R::Wire,
        demand: CallDemand,
    ) -> Result<R, CallError> {
        let header = R::header(&answer).map_err(not_understood)?;
        let from = self.to.or_else(|| self.shown.key().map(|key| key.node()));
        self.credentials.accept(&header, from, demand)?;
        self.answers.fetch_add(1, Ordering::Relaxed);
        if demand == CallDemand::Member {
            self.note_epoch(TableEpoch(header.epoch), NodeId(header.from));
        }
        R::open(answer).map_err(not_understood)
    }

    fn note_epoch(&self, epoch: TableEpoch, from: NodeId) {
        let ours = self.credentials.epoch();
        self.newer_table.send_if_modified(|newer_table| {
            let newer = epoch > ours && newer_table.is_none_or(|(known, _)| epoch > known);
            if newer {
                *newer_table = Some((epoch, from));
            }
            newer
        });
    }
}

pub(crate) fn not_understood(malformed: MalformedMessage) -> CallError {
    CallError::Malformed(format!("invalid response: {malformed}"))
}
