//! Tracks a listener's open connections: finds the longest-idle one, and closes connections so that
//! the client can still read the last response.
//!
//! This module does not know what is served on them.

use api_types::access::ClientNetwork;
use host::lock;
use hyper::{Request, Version};
use std::collections::BTreeMap;
use std::future::Future as _;
use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::Notify;
use tokio::time::{Sleep, sleep};

/// Maximum time to keep a closing connection open while its client is still sending a request that
/// already has a response.
const CLOSING_MAX: Duration = Duration::from_secs(10);
/// Size of the buffer for reading and discarding the rest of a request.
const DROPPED_BYTES: usize = 16 * 1024;

/// All connections of one listener.
#[derive(Debug, Default)]
pub(crate) struct Connections {
    /// Counts the reads and writes on all connections: a logical clock that orders connections by
    /// last use.
    uses: AtomicU64,
    open: Mutex<BTreeMap<u64, Arc<ConnectionState>>>,
}

/// The state of one connection.
#[derive(Debug)]
struct ConnectionState {
    client: ClientNetwork,
    last_use: AtomicU64,
    /// Whether part of the current request's body is still unread.
    unread: AtomicBool,
    /// Whether the connection was asked to close.
    dismissed: AtomicBool,
    leave: Notify,
}

impl ConnectionState {
    fn dismiss(&self) {
        self.dismissed.store(true, Relaxed);
        self.leave.notify_one();
    }
}

impl Connections {
    /// Registers a new connection.
    pub(crate) fn enter(self: &Arc<Self>, from: IpAddr) -> OpenConnection {
        let number = self.uses.fetch_add(1, Relaxed);
        let conduct = Arc::new(ConnectionState {
            client: from.into(),
            last_use: number.into(),
            unread: AtomicBool::default(),
            dismissed: AtomicBool::default(),
            leave: Notify::default(),
        });
        self.open().insert(number, Arc::clone(&conduct));
        OpenConnection {
            all: Arc::clone(self),
            number,
            conduct,
        }
    }

    /// Asks the longest-idle connection to close after its pending requests, skipping connections
    /// that were already asked. If the client with the most connections holds over a quarter of
    /// them, one of its connections is chosen.
    pub(crate) fn dismiss_the_quietest(&self) {
        let open = self.open();
        let staying = || {
            open.values()
                .filter(|conduct| !conduct.dismissed.load(Relaxed))
        };
        let mut by_client = BTreeMap::<_, usize>::new();
        let mut all = 0;
        for conduct in staying() {
            *by_client.entry(conduct.client).or_default() += 1;
            all += 1;
        }
        let most = by_client.iter().max_by_key(|(_, count)| **count);
        let greedy = most.filter(|(_, count)| **count * 4 > all);
        let asked =
            staying().filter(|conduct| greedy.is_none_or(|(client, _)| conduct.client == *client));
        if let Some(quietest) = asked.min_by_key(|conduct| conduct.last_use.load(Relaxed)) {
            quietest.dismiss();
        }
    }

    fn open(&self) -> std::sync::MutexGuard<'_, BTreeMap<u64, Arc<ConnectionState>>> {
        lock(&self.open)
    }
}

/// A handle to a registered connection. Dropping it unregisters the connection.
#[derive(Debug)]
pub(crate) struct OpenConnection {
    all: Arc<Connections>,
    number: u64,
    conduct: Arc<ConnectionState>,
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.all.open().remove(&self.number);
    }
}

impl OpenConnection {
    /// Asks the connection to close once its pending requests are served.
    pub(crate) fn dismiss(&self) {
        self.conduct.dismiss();
    }

    /// Waits until the connection is asked to close.
    pub(crate) async fn dismissed(&self) {
        self.conduct.leave.notified().await;
    }

    /// Wraps the connection's stream to track its activity and to close it gracefully.
    ///
    /// If the client is still sending a request that already has a response, the rest is read and
    /// discarded for up to [`CLOSING_MAX`] before closing. Otherwise the client's TCP stack would
    /// discard the response (RFC 9112, section 9.6). A client that reads nothing of a response for
    /// `untaken_max` is disconnected, to free the response's memory.
    pub(crate) fn watch<S>(&self, stream: S, untaken_max: Duration) -> WatchedStream<S> {
        WatchedStream {
            stream,
            untaken_max,
            untaken: None,
            all: Arc::clone(&self.all),
            conduct: Arc::clone(&self.conduct),
            closing: None,
        }
    }

    /// Wraps a request so that its body records whether all of it was read. HTTP/2 does not need
    /// this, since a connection outlives its requests there.
    pub(crate) fn request<B: hyper::body::Body>(
        &self,
        request: Request<B>,
    ) -> Request<RequestBody<B>> {
        let conduct = (request.version() < Version::HTTP_2).then(|| Arc::clone(&self.conduct));
        request.map(|body| {
            let body = RequestBody { body, conduct };
            body.note(body.body.is_end_stream());
            body
        })
    }
}

/// A stream that tracks activity, times out stalled writes and closes gracefully; see
/// [`OpenConnection::watch`].
pub(crate) struct WatchedStream<S> {
    stream: S,
    all: Arc<Connections>,
    conduct: Arc<ConnectionState>,
    untaken_max: Duration,
    /// The timeout of a write that is stalled because the client is not reading.
    untaken: Option<Pin<Box<Sleep>>>,
    /// The deadline for draining the client's data, set once our side is shut down.
    closing: Option<Pin<Box<Sleep>>>,
}

impl<S: Unpin> WatchedStream<S> {
    fn used(&self) {
        self.conduct
            .last_use
            .store(self.all.uses.fetch_add(1, Relaxed), Relaxed);
    }
}

impl<S> WatchedStream<S> {
    /// Fails a write that has made no progress for `untaken_max`.
    fn while_taken<T>(
        &mut self,
        written: Poll<io::Result<T>>,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<T>> {
        if written.is_ready() {
            self.untaken = None;
            return written;
        }
        let max = self.untaken_max;
        let until = self.untaken.get_or_insert_with(|| Box::pin(sleep(max)));
        ready!(until.as_mut().poll(context));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for WatchedStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.stream).poll_read(context, into);
        if read.is_ready() {
            self.used();
        }
        read
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for WatchedStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.used();
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.while_taken(written, context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.used();
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, bytes);
        self.while_taken(written, context)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let until = match &mut this.closing {
            Some(until) => until,
            None => {
                ready!(Pin::new(&mut this.stream).poll_shutdown(context))?;
                this.closing.insert(Box::pin(sleep(CLOSING_MAX)))
            }
        };
        while this.conduct.unread.load(Relaxed) && until.as_mut().poll(context).is_pending() {
            let mut dropped = [0; DROPPED_BYTES];
            let mut dropped = ReadBuf::new(&mut dropped);
            let read = ready!(Pin::new(&mut this.stream).poll_read(context, &mut dropped));
            this.conduct
                .unread
                .store(read.is_ok() && !dropped.filled().is_empty(), Relaxed);
        }
        Poll::Ready(Ok(()))
    }
}

/// A request body that records whether it was read to the end; see [`OpenConnection::request`].
pub(crate) struct RequestBody<B> {
    body: B,
    conduct: Option<Arc<ConnectionState>>,
}

impl<B> RequestBody<B> {
    fn note(&self, is_read: bool) {
        if let Some(conduct) = &self.conduct {
            conduct.unread.store(!is_read, Relaxed);
        }
    }
}

impl<B: hyper::body::Body + Unpin> hyper::body::Body for RequestBody<B> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<hyper::body::Frame<B::Data>, B::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        self.note(!matches!(frame, Some(Ok(_))) || self.body.is_end_stream());
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> hyper::body::SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt as _;

    #[tokio::test(start_paused = true)]
    async fn a_client_that_takes_nothing_of_its_answer_is_cut_off() {
        const MAX: Duration = Duration::from_secs(30);
        let here = Arc::new(Connections::default()).enter(IpAddr::from([127, 0, 0, 1]));
        let (stream, mut client) = tokio::io::duplex(10);
        let mut stream = here.watch(stream, MAX);
        let slow = async {
            for _ in 0..4 {
                sleep(MAX - Duration::from_secs(1)).await;
                let mut taken = [0; 10];
                tokio::io::AsyncReadExt::read_exact(&mut client, &mut taken)
                    .await
                    .unwrap();
            }
        };
        let (written, ()) = tokio::join!(stream.write_all(&[7; 50]), slow);
        written.unwrap();

        let refused = stream.write_all(&[7; 50]).await.unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::TimedOut);
    }

    #[test]
    fn the_client_with_most_connections_loses_one_first() {
        let connections = Arc::new(Connections::default());
        let enter = |last| connections.enter(IpAddr::from([10, 0, 0, last]));
        let quiet = enter(1);
        let greedy = [enter(2), enter(2), enter(2)];
        connections.dismiss_the_quietest();
        let dismissed = |connection: &OpenConnection| connection.conduct.dismissed.load(Relaxed);
        assert!(!dismissed(&quiet));
        assert_eq!(greedy.each_ref().map(dismissed), [true, false, false]);
        (0..3).for_each(|_| connections.dismiss_the_quietest());
        assert!(dismissed(&quiet), "those of the other one were all asked");
    }
}
