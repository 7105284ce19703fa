//! A stream with a deadline for its first bytes, which show the version of HTTP that the client
//! speaks.
//!
//! A server that speaks both HTTP/1 and HTTP/2 reads up to the end of the HTTP/2 preface to tell
//! them apart. That read has no timeout, since all the server's timeouts start afterwards. This
//! deadline therefore applies until the bytes read identify the version.

use node_world::ByteStream;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The first bytes from a client that speaks HTTP/2 (RFC 9113, section 3.4).
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Completes when the client has taken too long to send its first bytes.
type FirstDeadline = Pin<Box<dyn Future<Output = ()> + Send>>;

/// A stream whose reads time out unless the client reveals its HTTP version before a deadline.
pub(crate) struct FirstBytes {
    stream: ByteStream,
    /// The bytes of the HTTP/2 preface not yet received, and their deadline; `None` once the
    /// client's HTTP version is known.
    awaited: Option<(&'static [u8], FirstDeadline)>,
}

impl FirstBytes {
    /// Wraps a stream whose first bytes must come before `deadline` completes.
    pub(crate) fn on(
        stream: ByteStream,
        deadline: impl Future<Output = ()> + Send + 'static,
    ) -> Self {
        Self {
            stream,
            awaited: Some((PREFACE, Box::pin(deadline))),
        }
    }

    /// Compares newly read bytes with the HTTP/2 preface, and cancels the deadline once the version
    /// is known.
    fn received(&mut self, words: &[u8]) {
        if let Some((left, _)) = &mut self.awaited {
            match left.strip_prefix(words) {
                Some(rest) if !rest.is_empty() => *left = rest,
                _ => self.awaited = None,
            }
        }
    }
}

impl AsyncRead for FirstBytes {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let before = into.filled().len();
        if Pin::new(&mut this.stream)
            .poll_read(context, into)?
            .is_ready()
        {
            this.received(into.filled().get(before..).unwrap_or_default());
            return Poll::Ready(Ok(()));
        }
        match &mut this.awaited {
            Some((_, until)) => until
                .as_mut()
                .poll(context)
                .map(|()| Err(io::ErrorKind::TimedOut.into())),
            None => Poll::Pending,
        }
    }
}

impl AsyncWrite for FirstBytes {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, bytes)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::{pending, ready};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    /// The result of a read after the deadline, if the client sent nothing but `words`.
    async fn read_late(words: &[u8]) -> io::Result<usize> {
        let (mut client, server) = tokio::io::duplex(64);
        client.write_all(words).await.unwrap();
        let (ended, end) = tokio::sync::oneshot::channel::<()>();
        let over = async move { drop(end.await) };
        let mut stream = FirstBytes::on(ByteStream::new(server), over);
        let mut received = vec![0; words.len()];
        stream.read_exact(&mut received).await.unwrap();
        assert_eq!(received, words);
        drop(ended);
        let mut next = [0; 1];
        tokio::select! {
            biased;
            read = stream.read(&mut next) => read,
            () = ready(()) => Ok(0), // the read is still pending
        }
    }

    #[tokio::test]
    async fn a_client_that_does_not_show_its_http_version_times_out() {
        for words in ["", "P", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r"] {
            let error = read_late(words.as_bytes()).await.unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::TimedOut, "{words}");
        }
    }

    #[tokio::test]
    async fn the_deadline_ends_once_the_http_version_is_known() {
        for words in [
            "G",
            "PR\r",
            "POST / HTTP/1.1\r\n",
            "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
            "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0",
        ] {
            assert_eq!(read_late(words.as_bytes()).await.unwrap(), 0, "{words}");
        }
    }

    #[tokio::test]
    async fn the_client_may_disconnect_at_any_time() {
        let (client, server) = tokio::io::duplex(64);
        drop(client);
        assert_eq!(
            FirstBytes::on(ByteStream::new(server), pending())
                .read(&mut [0; 1])
                .await
                .unwrap(),
            0
        );
    }
}
