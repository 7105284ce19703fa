//! Decides when the results of a bulk upload are sent: after the request has ended, or while it
//! still arrives.
//!
//! nginx and many clients stop sending a request when its response begins. So results are buffered
//! until the request ends, unless the client evidently reads while it sends. The buffer is bounded
//! by `results_bytes_max` for one request, and [`SHARES`] times that for all. Beyond that bound the
//! response begins, and the client's reading pace bounds the memory.

use super::App;
use crate::database::SubmitError;
use crate::problem::RequestFault;
use axum::body::{Body, Bytes};
use axum::http::{HeaderMap, header};
use futures_util::{Stream, StreamExt as _, stream};
use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};

/// The total budget for buffered results, as a multiple of one request's limit.
const SHARES: usize = 4;
/// The bytes of buffered results that one semaphore permit covers.
const PERMIT_BYTES: usize = 1024;
/// The longest that a streaming request's results are held back. A small upload is complete by
/// then.
const EARLY_MAX: Duration = Duration::from_secs(1);

/// When the response to a bulk write begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ResultStart {
    /// The results of a bulk write are sent after the request has fully arrived.
    Late,
    /// The results of a bulk write are sent while the request is still arriving.
    Early,
}

impl ResultStart {
    pub(super) fn parse(word: &str) -> Option<Self> {
        match word {
            "late" => Some(Self::Late),
            "early" => Some(Self::Early),
            _ => None,
        }
    }

    /// Chooses when to send a bulk write's results by default. A client that sends `Content-Length`
    /// has already decided on the whole body, so it needs no early results.
    pub(super) fn of_request(headers: &HeaderMap) -> Self {
        if headers.contains_key(header::CONTENT_LENGTH) {
            Self::Late
        } else {
            Self::Early
        }
    }
}

/// The results of a batch of lines. An empty batch signals that the client is waiting for earlier
/// results.
#[derive(Debug, Default)]
pub(super) struct LineResults {
    /// The results as JSON, one per line.
    pub(super) lines: Bytes,
    /// Whether any line was accepted, or permanently refused.
    pub(super) is_settled: bool,
    /// The error of a line that failed temporarily, if any.
    pub(super) failure: Option<SubmitError>,
}

/// Creates the memory budget for buffered results, shared by all requests.
pub(super) fn room(results_bytes_max: usize) -> Arc<Semaphore> {
    let permits = permits(results_bytes_max).saturating_mul(SHARES);
    Arc::new(Semaphore::new(permits.min(Semaphore::MAX_PERMITS)))
}

fn permits(bytes: usize) -> usize {
    bytes.div_ceil(PERMIT_BYTES)
}

/// Waits until the response may begin, and returns its body.
///
/// # Errors
///
/// [`RequestFault::Submit`] if the request is complete and every line failed temporarily, so that
/// the client can try another node.
pub(super) async fn answer(
    app: &App,
    begins: ResultStart,
    results: impl Stream<Item = LineResults> + Send + 'static,
) -> Result<Body, RequestFault> {
    let mut results = Box::pin(results);
    let mut waiting = WaitingResults::default();
    let until = (begins == ResultStart::Early).then(|| Instant::now() + EARLY_MAX);
    loop {
        let next = match until {
            Some(until) => timeout_at(until, results.next()).await,
            None => Ok(results.next().await),
        };
        match next {
            Ok(Some(next)) if next.lines.is_empty() => break,
            Ok(Some(next)) => {
                if !waiting.keep(app, next) {
                    break;
                }
            }
            Ok(None) => return waiting.whole(),
            Err(_elapsed) => break,
        }
    }
    let to_come = results
        .map(|next| next.lines)
        .filter(|lines| ready(!lines.is_empty()));
    Ok(body(stream::iter(waiting.into_lines()).chain(to_come)))
}

/// Results that are buffered until the response begins.
#[derive(Default)]
struct WaitingResults {
    pieces: Vec<(Bytes, Option<OwnedSemaphorePermit>)>,
    bytes: usize,
    is_settled: bool,
    failure: Option<SubmitError>,
}

impl WaitingResults {
    /// Buffers results. Returns whether there is room for more.
    fn keep(&mut self, app: &App, results: LineResults) -> bool {
        let LineResults {
            lines,
            is_settled,
            failure,
        } = results;
        self.bytes += lines.len();
        self.is_settled |= is_settled;
        self.failure = self.failure.take().or(failure);
        let permit = u32::try_from(permits(lines.len()))
            .ok()
            .and_then(|permits| {
                Arc::clone(&app.results_room)
                    .try_acquire_many_owned(permits)
                    .ok()
            });
        let has_room = permit.is_some() && self.bytes < app.settings.results_bytes_max;
        self.pieces.push((lines, permit));
        has_room
    }

    fn whole(self) -> Result<Body, RequestFault> {
        match &self.failure {
            Some(failure) if !self.is_settled => Err(RequestFault::Submit(failure.clone())),
            _ => Ok(body(stream::iter(self.into_lines()))),
        }
    }

    /// Yields the buffered lines, releasing their permits as they are sent.
    fn into_lines(self) -> impl Iterator<Item = Bytes> + Send + 'static {
        self.pieces.into_iter().map(|(lines, _permit)| lines)
    }
}

fn body(lines: impl Stream<Item = Bytes> + Send + 'static) -> Body {
    Body::from_stream(lines.map(Ok::<_, Infallible>))
}
