//! Batches of requests that arrive together, so that they share a wake-up, a message or a sync.
//!
//! Before a batch starts, it yields to the tasks that may add to it.

mod pace;

pub use pace::BatchPace;

use host::lock;
use std::sync::Mutex;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, oneshot};

/// Collects requests into batches of at most `MAX`. It has no task of its own: each batch gets one.
#[derive(Debug)]
pub struct RequestBatcher<Request, Reply, const MAX: usize> {
    /// The sender for the newest batch, used until that batch is full or closed.
    newest: Mutex<Option<mpsc::Sender<BatchedRequest<Request, Reply>>>>,
}

/// A request and the channel for its reply.
pub(crate) type BatchedRequest<Request, Reply> = (Request, oneshot::Sender<Reply>);

/// A batch that still takes requests.
#[derive(Debug)]
pub struct OpenBatch<Request, Reply>(mpsc::Receiver<BatchedRequest<Request, Reply>>);

impl<Request, Reply, const MAX: usize> RequestBatcher<Request, Reply, MAX> {
    /// Adds a request to the open batch. If there is none, starts a batch and spawns the task that
    /// `serve` returns for it. The receiver yields an error if that task ends without replying.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime.
    pub fn call<Task: Future<Output = ()> + Send + 'static>(
        &self,
        request: Request,
        serve: impl FnOnce(OpenBatch<Request, Reply>) -> Task,
    ) -> oneshot::Receiver<Reply> {
        let (reply, replied) = oneshot::channel();
        let mut newest = lock(&self.newest);
        let added = match &*newest {
            Some(batch) => (batch.try_send((request, reply))).map_err(TrySendError::into_inner),
            None => Err((request, reply)),
        };
        if let Err(first) = added {
            let (batch, requests) = mpsc::channel(MAX);
            assert!(batch.try_send(first).is_ok(), "a new batch has room");
            *newest = Some(batch);
            drop(newest);
            tokio::spawn(serve(OpenBatch(requests)));
        }
        replied
    }
}

impl<Request, Reply, const MAX: usize> Default for RequestBatcher<Request, Reply, MAX> {
    fn default() -> Self {
        Self {
            newest: Mutex::default(),
        }
    }
}

impl<Request, Reply> OpenBatch<Request, Reply> {
    /// Returns the number of requests in the batch so far.
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// Lets ready tasks add to the batch, then closes it and returns the requests whose callers are
    /// still waiting.
    pub async fn close(mut self) -> Vec<BatchedRequest<Request, Reply>> {
        let_batch_grow(|| self.len()).await;
        self.0.close();
        let mut requests = Vec::with_capacity(self.0.len());
        while self.0.recv_many(&mut requests, usize::MAX).await > 0 {}
        requests.retain(|(_, reply)| !reply.is_closed());
        requests
    }
}

/// Yields to other ready tasks until the batch's `size`, which is bounded, stops growing. On an
/// idle node this takes microseconds.
pub(crate) async fn let_batch_grow(size: impl Fn() -> usize) {
    loop {
        let before = size();
        tokio::task::yield_now().await;
        if size() == before {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::future::try_join_all;

    /// Replies to each request with all requests of its batch.
    async fn echo(batch: OpenBatch<u8, Vec<u8>>) {
        let (requests, replies): (Vec<_>, Vec<_>) = batch.close().await.into_iter().unzip();
        for reply in replies {
            reply.send(requests.clone()).unwrap();
        }
    }

    #[tokio::test]
    async fn requests_that_come_together_share_a_batch_up_to_its_limit() {
        let batcher = RequestBatcher::<_, _, 2>::default();
        let replies = try_join_all([1, 2, 3].map(|request| batcher.call(request, echo))).await;
        assert_eq!(replies.unwrap(), [vec![1, 2], vec![1, 2], vec![3]]);
        assert_eq!(batcher.call(4, echo).await.unwrap(), [4]);
    }

    #[tokio::test]
    async fn a_batch_goes_on_without_the_caller_that_began_it() {
        let batcher = RequestBatcher::<_, _, 2>::default();
        drop(batcher.call(1, echo));
        assert_eq!(batcher.call(2, echo).await.unwrap(), [2]);
    }

    #[tokio::test]
    async fn a_batch_that_fails_does_not_hold_up_the_next() {
        let batcher = RequestBatcher::<_, _, 2>::default();
        let failed = batcher.call(1, |batch| async { drop(batch) });
        failed.await.unwrap_err();
        assert_eq!(batcher.call(2, echo).await.unwrap(), [2]);
    }
}
