//! A stream that sends small writes together if they follow each other closely.
//!
//! gRPC writes a message in three pieces, from two tasks: the headers, the message and the end of
//! the stream. Each piece would be encrypted and sent separately, and would wake the receiver. So a
//! flush first yields to other ready tasks, and sends once they stop writing.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Maximum number of bytes to buffer: the size of one TLS record (RFC 8446, section 5.1).
const HELD_BYTES_MAX: usize = 16 << 10;
/// Maximum number of times that one flush yields, even if writes keep arriving.
const TURNS_MAX: u8 = 3;

/// A stream that buffers small writes and briefly delays flushes, to send the writes together.
#[derive(Debug)]
pub(super) struct CorkedStream<S> {
    stream: S,
    held: Vec<u8>,
    /// Number of bytes at the start of `held` that have already been sent.
    sent: usize,
    /// Whether more data was written since a flush last yielded.
    has_grown: bool,
    /// Number of times that the current flush has yielded.
    turns: u8,
}

impl<S> CorkedStream<S> {
    pub(super) fn new(stream: S) -> Self {
        Self {
            stream,
            held: Vec::new(),
            sent: 0,
            has_grown: false,
            turns: 0,
        }
    }
}

impl<S: AsyncWrite + Unpin> CorkedStream<S> {
    /// Writes all buffered bytes to the inner stream.
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while let Some(rest) = self.held.get(self.sent..).filter(|rest| !rest.is_empty()) {
            match ready!(Pin::new(&mut self.stream).poll_write(cx, rest))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                sent => self.sent += sent,
            }
        }
        self.held.clear();
        (self.sent, self.turns) = (0, 0);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for CorkedStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for CorkedStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.held.len() + bytes.len() > HELD_BYTES_MAX {
            ready!(self.poll_send(cx))?;
        }
        if bytes.len() > HELD_BYTES_MAX {
            return Pin::new(&mut self.stream).poll_write(cx, bytes);
        }
        self.held.extend_from_slice(bytes);
        self.has_grown = true;
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.has_grown && self.turns < TURNS_MAX && !self.held.is_empty() {
            self.has_grown = false;
            self.turns += 1;
            cx.waker().wake_by_ref(); // runs again after the tasks that are ready
            return Poll::Pending;
        }
        ready!(self.poll_send(cx))?;
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(cx))?;
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    /// The length of each write that reaches the inner stream.
    #[derive(Default)]
    struct WrittenPieces(Vec<usize>);

    impl AsyncWrite for WrittenPieces {
        fn poll_write(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
            bytes: &[u8],
        ) -> Poll<io::Result<usize>> {
            self.0.push(bytes.len());
            Poll::Ready(Ok(bytes.len()))
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }

        fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }
    }

    #[tokio::test]
    async fn small_writes_are_sent_together_and_long_ones_at_once() {
        let mut corked = CorkedStream::new(WrittenPieces::default());
        for length in [9, 700, 9] {
            corked.write_all(&vec![7; length]).await.unwrap();
        }
        corked.flush().await.unwrap();
        corked.write_all(&[7; 100]).await.unwrap();
        corked
            .write_all(&vec![7; HELD_BYTES_MAX + 1])
            .await
            .unwrap();
        corked.write_all(&[7; 5]).await.unwrap();
        corked.shutdown().await.unwrap();
        assert_eq!(corked.stream.0, [718, 100, HELD_BYTES_MAX + 1, 5]);
    }

    #[tokio::test]
    async fn writes_arrive_in_order_over_a_narrow_stream() {
        let (here, mut there) = tokio::io::duplex(100);
        let text: Vec<u8> = (0..200_000_u32).flat_map(u32::to_le_bytes).collect();
        let sent = text.clone();
        let writer = async move {
            let mut corked = CorkedStream::new(here);
            for (number, piece) in sent.chunks(1_717).enumerate() {
                corked.write_all(piece).await.unwrap();
                if number % 3 == 0 {
                    corked.flush().await.unwrap();
                }
            }
            corked.shutdown().await.unwrap();
        };
        let mut arrived = Vec::new();
        let (_, read) = tokio::join!(writer, there.read_to_end(&mut arrived));
        read.unwrap();
        assert!(arrived == text);
    }
}
