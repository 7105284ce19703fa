//! An anti-entropy stream to a peer, for comparing the partitions that both nodes hold. It carries
//! one request and its response at a time.
//!
//! The stream sends nothing on its own. It counts the bytes exchanged, excluding the records
//! themselves.

use super::credentials::CallDemand;
use super::error::CallError;
use crate::rpc::client::{RpcClient, not_understood};
use cluster::TableEpoch;
use node_world::carry;
use proto::{CompareReply, Message, SyncQuestion, SyncReply, SyncRequest, length, wire};
use std::future::ready;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tonic::Streaming;

/// Framing overhead per message: 5 bytes for gRPC and 9 for HTTP/2.
const FRAME_BYTES: usize = 14;

/// The response to one anti-entropy request, with the traffic that it caused.
#[derive(Debug)]
pub struct SyncAnswer {
    /// The peer's response to the anti-entropy request.
    pub reply: SyncReply,
    /// Size of the request and the response, including framing but excluding record archives.
    pub bytes: u64,
}

/// An open anti-entropy stream. It ends when dropped, or at the first error.
#[derive(Debug)]
pub struct SyncStream {
    asks: mpsc::Sender<wire::Ask>,
    replies: Streaming<wire::Tell>,
    client: RpcClient,
    epoch: TableEpoch,
    is_over: bool,
}

impl SyncStream {
    /// Finishes opening the stream: reads the first response, which identifies the peer, and checks
    /// that both nodes use the same set key.
    pub(super) async fn begin(
        client: RpcClient,
        epoch: TableEpoch,
        asks: mpsc::Sender<wire::Ask>,
        replies: Streaming<wire::Tell>,
        deadline: Duration,
    ) -> Result<Self, CallError> {
        let mut conversation = Self {
            asks,
            replies,
            client,
            epoch,
            is_over: false,
        };
        let first = conversation.receive(deadline).await?;
        let header = CompareReply::header(&first).map_err(not_understood)?;
        conversation
            .client
            .open::<CompareReply>(first, CallDemand::Member)?;
        if !conversation.client.credentials.has_the_same_sums(&header) {
            return Err(CallError::Refused(
                "the peer's checksums use another set key, which is being rotated".to_owned(),
            ));
        }
        Ok(conversation)
    }

    /// The epoch of the placement table that both sides use.
    pub fn epoch(&self) -> TableEpoch {
        self.epoch
    }

    /// Whether the anti-entropy stream has ended, and so takes no more requests.
    pub fn is_over(&self) -> bool {
        self.is_over
    }

    /// Sends a request and waits for its response.
    ///
    /// # Errors
    ///
    /// [`CallError`] if the stream has ended, or the request fails or times out. The stream is
    /// unusable afterwards.
    pub async fn ask(
        &mut self,
        ask: SyncRequest,
        deadline: Duration,
    ) -> Result<SyncAnswer, CallError> {
        if self.is_over {
            return Err(CallError::Unreachable(
                "the comparison stream has ended".to_owned(),
            ));
        }
        self.is_over = true; // reset on success, so that cancellation ends the stream
        let name = name(&ask.question);
        let cutoff = ask.cutoff;
        let given = archives(&ask.question);
        let wire = ask.into_wire();
        let asked = length(&wire);
        let rpc_faults = self.client.rpc_faults.clone();
        let address = self.client.address;
        let arrives = carry(rpc_faults.as_ref(), address, name, || ready(()));
        timeout(deadline, arrives)
            .await
            .or(Err(CallError::Deadline))?;
        let sent = self.asks.send(wire).await;
        sent.or(Err(CallError::Unreachable(
            "the peer closed the stream".to_owned(),
        )))?;
        let answer = self.receive(deadline).await?;
        let answered = length(&answer);
        let answer = SyncReply::from_wire(answer, cutoff).map_err(not_understood)?;
        let bytes = asked + answered + 2 * FRAME_BYTES - given - archives_in(&answer);
        self.is_over = false;
        Ok(SyncAnswer {
            reply: answer,
            bytes: u64::try_from(bytes).unwrap_or(u64::MAX),
        })
    }

    async fn receive(&mut self, deadline: Duration) -> Result<wire::Tell, CallError> {
        let received = timeout(deadline, self.replies.message())
            .await
            .or(Err(CallError::Deadline))?;
        let received = received.map_err(|status| self.client.failed(&status))?;
        received.ok_or_else(|| CallError::Unreachable("the peer closed the stream".to_owned()))
    }
}

/// Returns the name of a request, for fault injection.
fn name(asked: &SyncQuestion) -> &'static str {
    match asked {
        SyncQuestion::Sums { .. } => "compare sums",
        SyncQuestion::Children(..) => "compare children",
        SyncQuestion::Items(..) => "compare items",
        SyncQuestion::Symbols(..) => "compare symbols",
        SyncQuestion::Records(_) => "fetch records",
        SyncQuestion::Run(..) => "fetch a run",
        SyncQuestion::Give(..) => "give records",
    }
}

/// Returns the total size of the record archives in a request.
fn archives(asked: &SyncQuestion) -> usize {
    match asked {
        SyncQuestion::Give(records, _) => records.iter().map(|record| record.archive.len()).sum(),
        SyncQuestion::Sums { .. }
        | SyncQuestion::Children(..)
        | SyncQuestion::Items(..)
        | SyncQuestion::Symbols(..)
        | SyncQuestion::Records(_)
        | SyncQuestion::Run(..) => 0,
    }
}

/// Returns the total size of the record archives in a response.
fn archives_in(reply: &SyncReply) -> usize {
    match reply {
        SyncReply::Records(_, records, _) | SyncReply::Run { records, .. } => {
            records.iter().map(|record| record.archive.len()).sum()
        }
        SyncReply::Sums { .. }
        | SyncReply::Children(_)
        | SyncReply::Items(_)
        | SyncReply::Symbols(_)
        | SyncReply::Taken(_) => 0,
    }
}
