//! Streams that carry one call after another, so that a call pays for no HTTP/2 stream of its own.
//!
//! Each message is admitted and served like a separate call. A stream has one call at a time, and
//! ends with the first that fails or is cancelled. So a slow call delays no other, and the
//! receiver stops working on a cancelled one.

use cluster::NodeKey;
use cluster::timing::COMPARISON_OPENING_DEADLINE;
use futures_util::FutureExt as _;
use futures_util::stream::{self, BoxStream};
use host::lock;
use std::sync::Mutex;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

/// Maximum number of idle streams that are kept open for one kind of call to one peer.
const IDLE_MAX: usize = 4;

/// The idle streams for one kind of call to one peer.
#[derive(Debug)]
pub(super) struct CallStreams<Q, R>(Mutex<Vec<CallStream<Q, R>>>);

#[derive(Debug)]
struct CallStream<Q, R> {
    requests: mpsc::Sender<Q>,
    replies: Streaming<R>,
}

/// The responses on a stream of calls.
pub(super) type CallReplies<R> = BoxStream<'static, Result<R, Status>>;

impl<Q, R> Default for CallStreams<Q, R> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<Q: Send, R> CallStreams<Q, R> {
    /// Makes a call on an idle stream, or on a new one that `open` begins.
    pub(super) async fn call<F>(
        &self,
        request: Q,
        open: impl FnOnce(ReceiverStream<Q>) -> F + Send,
    ) -> Result<Response<R>, Status>
    where
        F: Future<Output = Result<Response<Streaming<R>>, Status>> + Send,
    {
        let closed = || Status::unavailable("the peer closed the stream");
        let mut stream = if let Some(idle) = self.take_idle() {
            idle.requests
                .try_send(request)
                .map_err(|_unsent| closed())?;
            idle
        } else {
            let (requests, waiting) = mpsc::channel(1);
            requests.try_send(request).map_err(|_unsent| closed())?;
            let replies = Box::pin(open(ReceiverStream::new(waiting))).await?;
            let replies = replies.into_inner();
            CallStream { requests, replies }
        };
        let reply = stream.replies.message().await?.ok_or_else(closed)?;
        let mut idle = lock(&self.0);
        if idle.len() < IDLE_MAX {
            idle.push(stream);
        }
        Ok(Response::new(reply))
    }

    /// Takes a stream that is still open. One that has anything to read has ended.
    fn take_idle(&self) -> Option<CallStream<Q, R>> {
        let mut idle = lock(&self.0);
        loop {
            let mut stream = idle.pop()?;
            // Without `unconstrained`, a busy task would be told that there is nothing to read.
            let next = tokio::task::unconstrained(stream.replies.message());
            if next.now_or_never().is_none() {
                return Some(stream);
            }
        }
    }
}

/// Passes each message of a stream to `serve`, until that fails, the caller closes the stream, or
/// `stop` is set.
pub(super) async fn serve_each<Q, R, F>(
    request: Request<Streaming<Q>>,
    stop: watch::Receiver<bool>,
    serve: impl Fn(Request<Q>) -> F + Send + 'static,
) -> Result<Response<CallReplies<R>>, Status>
where
    Q: Send + 'static,
    F: Future<Output = Result<Response<R>, Status>> + Send + 'static,
{
    let key = request.extensions().get::<NodeKey>().copied();
    let mut requests = request.into_inner();
    // Only a caller that has been admitted may keep an idle stream.
    let first = timeout(COMPARISON_OPENING_DEADLINE, requests.message()).await;
    let first = first.or(Err(Status::deadline_exceeded("no first message")))??;
    let calls = IncomingCalls {
        first: Some(first.ok_or_else(|| Status::invalid_argument("no first message"))?),
        requests,
        stop,
    };
    let replies = stream::try_unfold((calls, serve), move |(mut calls, serve)| async move {
        let Some(message) = calls.next().await? else {
            return Ok(None);
        };
        let mut request = Request::new(message);
        if let Some(key) = key {
            request.extensions_mut().insert(key);
        }
        let served = serve(request);
        Ok(Some((served.await?.into_inner(), (calls, serve))))
    });
    Ok(Response::new(Box::pin(replies)))
}

/// The requests on a stream of calls.
struct IncomingCalls<Q> {
    first: Option<Q>,
    requests: Streaming<Q>,
    stop: watch::Receiver<bool>,
}

impl<Q> IncomingCalls<Q> {
    async fn next(&mut self) -> Result<Option<Q>, Status> {
        if let Some(first) = self.first.take() {
            return Ok(Some(first));
        }
        tokio::select! {
            biased;
            _ = self.stop.wait_for(|stop| *stop) => Ok(None),
            next = self.requests.message() => next,
        }
    }
}
