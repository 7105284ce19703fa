//! The network as a node needs it: streams to listen for and to open, and datagrams.
//!
//! It knows no protocol and never retries. On a machine it is the system's sockets, in a simulation
//! it is turmoil's.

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

    /// How long frames of an abandoned call may still be under way. This is by the machine's clock,
    /// which libraries use.
    fn late_frames_last(&self) -> Duration {
        Duration::from_secs(1)
    }

    /// Listens for streams. Port 0 lets the network choose.
    fn listen(&self, address: SocketAddr) -> NetworkFuture<'_, Box<dyn StreamListener>>;

    /// Opens a stream. May wait for ever if the other side is silent: the caller sets a deadline.
    fn connect(&self, address: SocketAddr) -> NetworkFuture<'_, ByteStream>;

    /// Binds a socket for datagrams. Port 0 lets the network choose.
    fn datagrams(&self, address: SocketAddr) -> NetworkFuture<'_, Arc<dyn DatagramSocket>>;

    /// The address of this machine that packets to `to` come from. Nothing is sent.
    fn source_towards(&self, _to: SocketAddr) -> NetworkFuture<'_, IpAddr> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }

    /// The addresses of a host, with this port: at least one. A network without names knows only IP
    /// addresses.
    fn resolve<'a>(&'a self, host: &'a str, port: u16) -> NetworkFuture<'a, Vec<SocketAddr>> {
        Box::pin(async move {
            let address = host
                .parse::<IpAddr>()
                .map_err(|error| io::Error::new(io::ErrorKind::NotFound, error))?;
            Ok(vec![SocketAddr::new(address, port)])
        })
    }
}

/// A socket that streams come in on.
pub trait StreamListener: Debug + Send + 'static {
    /// The next stream, and the address that opened it.
    fn accept(&mut self) -> NetworkFuture<'_, (ByteStream, SocketAddr)>;

    /// Where it listens.
    ///
    /// # Errors
    ///
    /// The error of the network.
    fn local_address(&self) -> io::Result<SocketAddr>;
}

/// A socket for datagrams; any number of tasks may use it at once.
pub trait DatagramSocket: Debug + Send + Sync + 'static {
    /// Sends one datagram. It may be lost without an error.
    fn send<'a>(&'a self, datagram: &'a [u8], to: SocketAddr) -> NetworkFuture<'a, ()>;

    /// Receives one datagram; the part that does not fit in `buffer` is lost. Returns its length
    /// and its sender.
    fn receive<'a>(&'a self, buffer: &'a mut [u8]) -> NetworkFuture<'a, (usize, SocketAddr)>;

    /// Where it is bound.
    ///
    /// # Errors
    ///
    /// The error of the network.
    fn local_address(&self) -> io::Result<SocketAddr>;
}

/// A stream of bytes both ways.
pub struct ByteStream(Pin<Box<dyn StreamBytes>>);

/// Anything that bytes are read from and written to.
trait StreamBytes: AsyncRead + AsyncWrite + Send {}

impl<T: AsyncRead + AsyncWrite + Send> StreamBytes for T {}

impl ByteStream {
    /// A stream over anything that carries bytes.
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
