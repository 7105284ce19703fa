//! Handles HTTP/1 requests that get a response before their body was read, such as a write with a
//! read-only key. Either the connection stays usable, or the response announces that it will close.
//!
//! By default, hyper silently closes such a connection if the body has not arrived yet. The next
//! request on it would fail, and behind a proxy that may be another client's request.

use axum::body::{Body, Bytes, HttpBody as _, to_bytes};
use axum::extract::Request;
use axum::http::HeaderValue;
use axum::http::header::{CONNECTION, EXPECT};
use axum::response::Response;
use hyper::body::{Frame, SizeHint};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// Maximum number of unread body bytes to drain in order to keep the connection open.
const REST_BYTES_MAX: usize = 64 * 1024;
/// Maximum time that a response is delayed while the request body is drained.
const REST_DEADLINE: Duration = Duration::from_millis(250);

/// Receives the part of a request body that the handler left unread.
pub(crate) struct UnreadRest {
    returned: oneshot::Receiver<Body>,
    /// Whether the client sent an `Expect` header. Reading the body would then prompt it to send
    /// data that the handler does not want.
    waits_to_be_asked: bool,
}

impl UnreadRest {
    /// Wraps the request's body so that its unread part can be recovered. Returns `None` if there
    /// is no body.
    pub(crate) fn of(request: &mut Request) -> Option<Self> {
        if request.body().is_end_stream() {
            return None;
        }
        let (lender, returned) = oneshot::channel();
        let lender = Some(lender);
        let body = std::mem::take(request.body_mut());
        *request.body_mut() = Body::new(LentBody { body, lender });
        Some(Self {
            returned,
            waits_to_be_asked: request.headers().contains_key(EXPECT),
        })
    }

    /// Drains the unread request body if it is short and arrives in time. Otherwise adds
    /// `Connection: close` to the response.
    pub(crate) async fn discard(mut self, answer: &mut Response) {
        // The channel is empty if the body was read to the end, or is still being read while the
        // response streams.
        if let Ok(rest) = self.returned.try_recv()
            && (self.waits_to_be_asked || !Box::pin(discard(rest)).await)
        {
            let close = HeaderValue::from_static("close");
            answer.headers_mut().insert(CONNECTION, close);
        }
    }
}

/// Reads the rest of a body, and returns whether it ended within the limits.
async fn discard(rest: Body) -> bool {
    if rest.size_hint().lower() > REST_BYTES_MAX as u64 {
        return false;
    }
    let read = timeout(REST_DEADLINE, to_bytes(rest, REST_BYTES_MAX)).await;
    matches!(read, Ok(Ok(_)))
}

/// A request body that sends its unread part to `lender` if it is dropped early.
struct LentBody {
    body: Body,
    /// The channel for the unread part; `None` once the body was read to the end.
    lender: Option<oneshot::Sender<Body>>,
}

impl Drop for LentBody {
    fn drop(&mut self) {
        if let Some(lender) = self.lender.take() {
            lender.send(std::mem::take(&mut self.body)).ok(); // the response may have begun
        }
    }
}

impl hyper::body::Body for LentBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        if frame.is_none() || self.body.is_end_stream() {
            self.lender = None;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::accept::respond;
    use axum::Router;
    use axum::http::StatusCode;
    use axum::routing::post;
    use hyper::service::service_fn;
    use hyper_util::rt::TokioIo;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
    use tokio::time::sleep;

    /// The state of a connection after a response.
    #[derive(Debug, PartialEq, Eq)]
    enum Afterwards {
        Kept,
        ClosedAsAnnounced,
        ClosedSilently,
    }

    /// Reads once from the server. Returns an empty string if it has closed the connection.
    async fn answer(client: &mut DuplexStream) -> String {
        let mut bytes = [0; 1024];
        let length = client.read(&mut bytes).await.unwrap();
        String::from_utf8(bytes.get(..length).unwrap().to_vec()).unwrap()
    }

    /// Serves one connection, whose client posts `body` some time after the head.
    async fn check(path: &str, headers: &str, delay: Duration, body: &str) -> Afterwards {
        let router = Router::new()
            .route("/read", post(async |_: Bytes| StatusCode::FORBIDDEN))
            .fallback(async || StatusCode::FORBIDDEN);
        let service = service_fn(|request: Request<_>| {
            respond(
                &router.clone().into(),
                request.map(Body::new),
                Duration::MAX,
            )
        });
        let (server, client) = tokio::io::duplex(1024 * 1024);
        let connection = hyper::server::conn::http1::Builder::new()
            .serve_connection(TokioIo::new(server), service);
        let head = format!("POST {path} HTTP/1.1\r\n{headers}\r\n\r\n");
        let (_, found) = tokio::join!(connection, ask_twice(client, &head, delay, body));
        found
    }

    /// Sends a request that is refused, and then another one on the same connection.
    async fn ask_twice(
        mut client: DuplexStream,
        head: &str,
        delay: Duration,
        body: &str,
    ) -> Afterwards {
        client.write_all(head.as_bytes()).await.unwrap();
        sleep(delay).await;
        client.write_all(body.as_bytes()).await.ok(); // the connection may be closed
        let first = answer(&mut client).await;
        assert!(first.starts_with("HTTP/1.1 403"), "{first}");
        client.write_all(b"GET / HTTP/1.1\r\n\r\n").await.ok();
        let is_kept = !answer(&mut client).await.is_empty();
        match (is_kept, first.contains("connection: close")) {
            (true, _) => Afterwards::Kept,
            (false, true) => Afterwards::ClosedAsAnnounced,
            (false, false) => Afterwards::ClosedSilently,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_refusal_keeps_its_connection_or_says_that_it_closes() {
        use Afterwards::{ClosedAsAnnounced, Kept};
        let soon = REST_DEADLINE / 2;
        let late = REST_DEADLINE * 2;
        let long = " ".repeat(REST_BYTES_MAX + 1);
        let long_length = format!("content-length: {}", long.len());
        let long_chunk = format!("{:x}\r\n{long}\r\n0\r\n\r\n", long.len());
        let short_chunk = "2\r\n{}\r\n0\r\n\r\n";
        let short_length = "content-length: 2";
        let chunked = "transfer-encoding: chunked";
        let waiting = "content-length: 2\r\nexpect: 100-continue";
        for (path, headers, delay, body, expected) in [
            ("/refuse", short_length, soon, "{}", Kept),
            ("/refuse", chunked, soon, short_chunk, Kept),
            ("/refuse", short_length, late, "{}", ClosedAsAnnounced),
            ("/refuse", &long_length, soon, &long, ClosedAsAnnounced),
            ("/refuse", chunked, soon, &long_chunk, ClosedAsAnnounced),
            ("/refuse", waiting, soon, "", ClosedAsAnnounced),
            ("/read", &long_length, late, &long, Kept),
            ("/read", chunked, late, &long_chunk, Kept),
        ] {
            let found = check(path, headers, delay, body).await;
            assert_eq!(found, expected, "{path} {headers} after {delay:?}");
        }
    }
}
