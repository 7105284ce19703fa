//! Aborts long HTTP/2 responses that the client has stopped reading while the connection stays
//! active. This frees their memory and their slot.
//!
//! A connection that stalls entirely is closed by [`crate::connections`].

use axum::body::{Body, Bytes, HttpBody as _};
use axum::response::Response;
use host::lock;
use hyper::body::{Frame, SizeHint};
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::task::AbortHandle;
use tokio::time::sleep;

/// Size of the chunks in which a response is sent, which bounds the bytes buffered beyond the
/// client's window. Responses up to this size are not monitored.
const PIECE_BYTES: usize = 64 * 1024;

/// Wraps a response so that it is aborted if the client reads nothing for `pause_max`. Detection
/// may take up to twice as long.
pub(crate) fn end_unread(answer: Response, pause_max: Duration) -> Response {
    let is_short = |body: &Body| {
        let bytes = body.size_hint().upper();
        bytes.is_some_and(|bytes| bytes <= PIECE_BYTES as u64)
    };
    if pause_max == Duration::MAX || is_short(answer.body()) {
        return answer;
    }
    answer.map(|body| Body::new(WatchedAnswer::new(body, pause_max)))
}

/// A response body that is sent in chunks, and aborted if the client stops reading.
struct WatchedAnswer {
    rest: Arc<Mutex<AnswerRest>>,
    watch: AbortHandle,
}

/// The unsent part of a response.
struct AnswerRest {
    /// The remaining body; `None` once the response was aborted.
    body: Option<Body>,
    /// The unsent part of the current frame.
    frame: Bytes,
    /// Number of times that the body was polled, used to detect progress.
    asked: u64,
    /// Whether a chunk was sent and the client has not yet made room for the next one.
    is_client_due: bool,
}

impl WatchedAnswer {
    fn new(body: Body, pause_max: Duration) -> Self {
        let rest = Arc::new(Mutex::new(AnswerRest {
            body: Some(body),
            frame: Bytes::new(),
            asked: 0,
            is_client_due: false,
        }));
        let watch = tokio::spawn(give_up(Arc::clone(&rest), pause_max)).abort_handle();
        Self { rest, watch }
    }
}

impl Drop for WatchedAnswer {
    fn drop(&mut self) {
        self.watch.abort();
    }
}

/// Waits until the client has read nothing for a full `pause_max`, then drops the rest of the
/// response.
async fn give_up(rest: Arc<Mutex<AnswerRest>>, pause_max: Duration) {
    let mut seen = 0;
    loop {
        sleep(pause_max).await;
        let mut rest = lock(&rest);
        if rest.is_client_due && rest.asked == seen {
            tracing::debug!("a response was aborted: the client stopped reading");
            (rest.body, rest.frame) = (None, Bytes::new());
            return;
        }
        seen = rest.asked;
    }
}

impl hyper::body::Body for WatchedAnswer {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let mut rest = lock(&self.rest);
        rest.asked += 1;
        rest.is_client_due = false;
        // Skip empty frames: Envoy takes two in a row for a flood, and closes the connection.
        while rest.frame.is_empty() {
            let Some(body) = &mut rest.body else {
                let late = io::Error::from(io::ErrorKind::TimedOut);
                return Poll::Ready(Some(Err(axum::Error::new(late))));
            };
            match ready!(Pin::new(body).poll_frame(context)) {
                Some(Ok(frame)) => match frame.into_data() {
                    Ok(data) => rest.frame = data,
                    Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
                },
                end => return Poll::Ready(end),
            }
        }
        let length = rest.frame.len().min(PIECE_BYTES);
        let piece = rest.frame.split_to(length);
        rest.is_client_due = true;
        Poll::Ready(Some(Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        let rest = lock(&self.rest);
        rest.frame.is_empty() && rest.body.as_ref().is_some_and(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        let rest = lock(&self.rest);
        let body = rest.body.as_ref().map(Body::size_hint).unwrap_or_default();
        let frame = rest.frame.len() as u64;
        let mut all = SizeHint::new();
        all.set_lower(body.lower().saturating_add(frame));
        if let Some(upper) = body.upper().and_then(|upper| upper.checked_add(frame)) {
            all.set_upper(upper);
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::accept::respond;
    use axum::Router;
    use axum::extract::Request;
    use axum::routing::get;
    use futures_util::stream;
    use hyper::client::conn::http2;
    use hyper::service::service_fn;
    use hyper_util::rt::{TokioExecutor, TokioIo};
    use hyper_util::server::conn::auto;
    use std::convert::Infallible;

    const PAUSE: Duration = Duration::from_secs(30);

    #[tokio::test]
    async fn empty_frames_are_not_sent() {
        let pieces = stream::iter(["", "a", "", "", "b", ""].map(Ok::<_, Infallible>));
        let answer = end_unread(Response::new(Body::from_stream(pieces)), PAUSE);
        let frames = answer.into_body().into_data_stream();
        let frames: Vec<_> = futures_util::TryStreamExt::try_collect(frames)
            .await
            .unwrap();
        assert_eq!(frames, ["a", "b"]);
    }

    #[tokio::test(start_paused = true)]
    async fn unread_answer_ends_while_others_on_its_connection_go_on() {
        let held = Arc::new(());
        let long = {
            let held = Arc::clone(&held);
            move || {
                let held = Arc::clone(&held);
                let piece = move || {
                    let _held = &held;
                    Ok::<_, Infallible>(Bytes::from(vec![7; 300_000]))
                };
                async { Body::from_stream(stream::repeat_with(piece)) }
            }
        };
        let router = Router::new()
            .route("/long", get(long))
            .route("/short", get(|| async { "here" }));
        let (server, client) = tokio::io::duplex(1 << 20);
        tokio::spawn(async move {
            let service = service_fn(move |request: Request<_>| {
                respond(&router.clone().into(), request.map(Body::new), PAUSE)
            });
            let builder = auto::Builder::new(TokioExecutor::new());
            builder
                .serve_connection(TokioIo::new(server), service)
                .await
        });
        let (mut send, connection) =
            http2::handshake::<_, _, Body>(TokioExecutor::new(), TokioIo::new(client))
                .await
                .unwrap();
        tokio::spawn(connection);
        let ask = |path: &str| Request::get(format!("http://x{path}")).body(Body::empty());
        let nobody_asks = Arc::strong_count(&held);
        let open = || Arc::strong_count(&held) - nobody_asks;
        let unread = send.send_request(ask("/long").unwrap()).await.unwrap();
        let read = send.send_request(ask("/long").unwrap()).await.unwrap();
        let mut read = Body::new(read.into_body()).into_data_stream();
        let mut next = async || futures_util::StreamExt::next(&mut read).await;
        for _ in 0..6 {
            assert_eq!(open(), 2);
            sleep(PAUSE / 4).await;
            next().await.unwrap().unwrap();
        }
        sleep(PAUSE / 2 + Duration::from_secs(1)).await;
        assert_eq!(open(), 1, "the one that is read goes on");
        next().await.unwrap().unwrap();
        let short = send.send_request(ask("/short").unwrap()).await.unwrap();
        assert_eq!(short.status(), 200);
        drop(unread);
    }
}
