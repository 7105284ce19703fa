//! Counts the traffic of a host: both directions of the streams that it opened, and the datagrams
//! that it sent.
//!
//! Nodes open streams only to each other, so the sum over all nodes counts the traffic between them
//! exactly once.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Counts of the packets and bytes that passed over the simulated network.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PassedTraffic {
    /// Number of datagrams, plus individual reads and writes on streams.
    pub packets: u64,
    /// Payload bytes, without IP, TCP and UDP headers.
    pub bytes: u64,
}

/// A host's cumulative traffic counters. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct HostTraffic(Arc<TrafficCounts>);

#[derive(Debug, Default)]
struct TrafficCounts {
    packets: AtomicU64,
    bytes: AtomicU64,
}

impl HostTraffic {
    /// The total traffic so far.
    pub fn passed(&self) -> PassedTraffic {
        PassedTraffic {
            packets: self.0.packets.load(Ordering::Relaxed),
            bytes: self.0.bytes.load(Ordering::Relaxed),
        }
    }

    /// Adds one packet of size `bytes` to the host's traffic counters.
    pub(super) fn count(&self, bytes: usize) {
        self.0.packets.fetch_add(1, Ordering::Relaxed);
        self.0.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }
}

/// A stream whose bytes are counted, both ways.
#[derive(Debug)]
pub(super) struct CountedStream<S> {
    stream: S,
    traffic: HostTraffic,
}

impl<S> CountedStream<S> {
    pub(super) fn new(stream: S, traffic: HostTraffic) -> Self {
        Self { stream, traffic }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for CountedStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(cx, buffer))?;
        match buffer.filled().len() - before {
            0 => {} // end of stream
            bytes => self.traffic.count(bytes),
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for CountedStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.stream).poll_write(cx, bytes))?;
        self.traffic.count(written);
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
