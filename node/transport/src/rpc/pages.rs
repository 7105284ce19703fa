//! A stream of pages from a peer, read one by one. The sender waits while they are not read.

use super::credentials::CallDemand;
use super::error::CallError;
use crate::rpc::client::RpcClient;
use proto::Message;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::timeout;
use tonic::Streaming;

/// A stream of pages. Dropping it tells the sender to stop.
#[derive(Debug)]
pub struct PageStream<P: Message> {
    stream: Streaming<P::Wire>,
    client: RpcClient,
    pause_max: Duration,
    failed: Option<CallError>,
    /// A slot in the limit on concurrent streams from this peer.
    _place: OwnedSemaphorePermit,
}

impl<P: Message> PageStream<P> {
    pub(super) fn new(
        stream: Streaming<P::Wire>,
        client: RpcClient,
        pause_max: Duration,
        place: OwnedSemaphorePermit,
    ) -> Self {
        Self {
            stream,
            client,
            pause_max,
            failed: None,
            _place: place,
        }
    }

    /// Returns the next page, or `None` after the last. An interrupted stream yields an error,
    /// never `None`.
    ///
    /// # Errors
    ///
    /// [`CallError`] if the stream fails, or [`CallError::Deadline`] if a page takes longer than
    /// the call's timeout. Later calls return the same error.
    pub async fn next(&mut self) -> Result<Option<P>, CallError> {
        if let Some(error) = &self.failed {
            return Err(error.clone());
        }
        let page = match timeout(self.pause_max, self.stream.message()).await {
            Err(_) => Err(CallError::Deadline),
            Ok(Err(status)) => Err(self.client.failed(&status)),
            Ok(Ok(page)) => page
                .map(|page| self.client.open(page, CallDemand::Member))
                .transpose(),
        };
        page.inspect_err(|error| self.failed = Some(error.clone()))
    }
}
