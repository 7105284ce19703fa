//! One call: it is sealed, sent and answered in time, and the answer is checked. Faults of the
//! simulated network ([`RpcFaults`]) happen here.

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
    /// The node at that address; none for an address that was only heard of.
    pub(crate) to: Option<NodeId>,
    /// The placement table that routed what is sent, if that may not be the newest at the time of
    /// sending.
    pub(crate) routed_by: Option<TableEpoch>,
    /// The node that answers there, once a connection has shown its key.
    pub(crate) shown: ShownKey,
    /// The newest placement table that a peer named, if it is newer than this node's, and that
    /// peer.
    pub(crate) newer_table: watch::Sender<Option<(TableEpoch, NodeId)>>,
    /// Notified when a peer refused a call with [`CallError::Refused`]: this node may have been
    /// removed.
    pub(crate) refused: Arc<Notify>,
    /// How many answers came from that address.
    pub(crate) answers: Arc<AtomicU64>,
    /// The path there. Its round trips are added to every deadline.
    pub(crate) link: Arc<PeerLink>,
}

impl RpcClient {
    /// Makes a call and opens the answer. `send` passes the message to a connection; it may be
    /// called twice.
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

    /// Makes a call and returns the answer unopened.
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

    /// Checks the header of an answer, then opens the rest.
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
    CallError::Malformed(format!("an answer: {malformed}"))
}
