//! A node's network interface: listening for streams, opening streams, and exchanging datagrams.
//!
//! It knows no protocol and never retries. Production uses the operating system's sockets, and a
//! simulation uses turmoil's.

use std::fmt::Debug;
use std::future::Future;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The result of the asynchronous methods of this module.
pub type NetworkFuture<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// Opens the sockets of a node.
pub trait Network: Debug + Send + Sync + 'static {
    /// Whether outsiders can read or send on this network, so that nodes must authenticate and
    /// encrypt their messages.
    fn is_open(&self) -> bool;

    /// How long frames of a cancelled call may still arrive. This is real time, not simulated time,
    /// because the HTTP/2 library uses the system clock.
    fn late_frames_last(&self) -> Duration {
        Duration::from_secs(1)
    }

    /// Listens for streams. Port 0 lets the network choose.
    fn listen(&self, address: SocketAddr) -> NetworkFuture<'_, Box<dyn StreamListener>>;

    /// Opens a stream. May wait for ever if the other side is silent: the caller sets a deadline.
    fn connect(&self, address: SocketAddr) -> NetworkFuture<'_, ByteStream>;

    /// Binds a socket for datagrams. Port 0 lets the network choose.
    fn datagrams(&self, address: SocketAddr) -> NetworkFuture<'_, Arc<dyn DatagramSocket>>;

    /// Returns the local IP address from which packets to `to` would be sent. Sends nothing.
    fn source_towards(&self, _to: SocketAddr) -> NetworkFuture<'_, IpAddr> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }

    /// Resolves `host` to one or more addresses with `port`. The default implementation accepts
    /// only IP addresses.
    fn resolve<'a>(&'a self, host: &'a str, port: u16) -> NetworkFuture<'a, Vec<SocketAddr>> {
        Box::pin(async move {
            let address = host
                .parse::<IpAddr>()
                .map_err(|error| io::Error::new(io::ErrorKind::NotFound, error))?;
            Ok(vec![SocketAddr::new(address, port)])
        })
    }
}

/// A socket that listens for incoming streams.
pub trait StreamListener: Debug + Send + 'static {
    /// Accepts the next stream, and returns it with the peer's address.
    fn accept(&mut self) -> NetworkFuture<'_, (ByteStream, SocketAddr)>;

    /// Returns the address on which the socket listens.
    ///
    /// # Errors
    ///
    /// Fails if the socket's address cannot be read.
    fn local_address(&self) -> io::Result<SocketAddr>;
}

/// A socket for datagrams; any number of tasks may use it at once.
pub trait DatagramSocket: Debug + Send + Sync + 'static {
    /// Sends one datagram. It may be lost without an error.
    fn send<'a>(&'a self, datagram: &'a [u8], to: SocketAddr) -> NetworkFuture<'a, ()>;

    /// Receives one datagram; the part that does not fit in `buffer` is lost. Returns its length
    /// and its sender.
    fn receive<'a>(&'a self, buffer: &'a mut [u8]) -> NetworkFuture<'a, (usize, SocketAddr)>;

    /// Returns the address to which the socket is bound.
    ///
    /// # Errors
    ///
    /// Fails if the socket's address cannot be read.
    fn local_address(&self) -> io::Result<SocketAddr>;
}

/// A bidirectional byte stream.
pub struct ByteStream(Pin<Box<dyn StreamBytes>>);

/// Combines `AsyncRead` and `AsyncWrite` for use as a trait object.
trait StreamBytes: AsyncRead + AsyncWrite + Send {}

impl<T: AsyncRead + AsyncWrite + Send> StreamBytes for T {}

impl ByteStream {
    /// Wraps any asynchronous reader and writer.
    pub fn new(bytes: impl AsyncRead + AsyncWrite + Send + 'static) -> Self {
        Self(Box::pin(bytes))
    }
}

impl Debug for ByteStream {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Stream")
    }
}

impl AsyncRead for ByteStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.0.as_mut().poll_read(cx, buffer)
    }
}

impl AsyncWrite for ByteStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.0.as_mut().poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.as_mut().poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.as_mut().poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.0.as_mut().poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.0.is_write_vectored()
    }
}
