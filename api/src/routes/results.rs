//! Decides when the results of a bulk upload are sent: after the request has ended, or while it
//! still arrives.
//!
//! nginx and many clients stop sending a request when its answer begins. So results wait for the
//! request's end, unless the client evidently reads while it sends. Waiting results are bounded by
//! `results_bytes_max` for one request, and [`SHARES`] times that for all. Beyond that bound the
//! answer begins, and the client's reading pace bounds the memory.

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
use utoipa::ToSchema;

/// How many requests may keep as many results as one of them may.
const SHARES: usize = 4;
/// What one permit stands for.
const PERMIT_BYTES: usize = 1024;
/// How long the results of a stream wait at most: a small batch is whole by then.
const EARLY_MAX: Duration = Duration::from_secs(1);

/// When an answer begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ToSchema)]
#[schema(rename_all = "snake_case")]
#[schema(as = Begins)]
pub(super) enum ResultStart {
    /// When the request is whole.
    Late,
    /// While it still comes.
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

    /// The default for a request: a client that sends `Content-Length` has already decided on the
    /// whole body.
    pub(super) fn of_request(headers: &HeaderMap) -> Self {
        if headers.contains_key(header::CONTENT_LENGTH) {
            Self::Late
        } else {
            Self::Early
        }
    }
}

/// What became of some lines. Without any, the client waits for the results of those before.
#[derive(Debug, Default)]
pub(super) struct LineResults {
    /// A line each.
    pub(super) lines: Bytes,
    /// Whether one was taken, or refused for good.
    pub(super) is_settled: bool,
    /// Why one could not be taken for now.
    pub(super) failure: Option<SubmitError>,
}

/// Room for the results that wait, of all requests together.
pub(super) fn room(results_bytes_max: usize) -> Arc<Semaphore> {
    let permits = permits(results_bytes_max).saturating_mul(SHARES);
    Arc::new(Semaphore::new(permits.min(Semaphore::MAX_PERMITS)))
}

fn permits(bytes: usize) -> usize {
    bytes.div_ceil(PERMIT_BYTES)
}

/// The body of the answer, once it may begin.
///
/// # Errors
///
/// [`RequestFault::Submit`] if the request is whole and nothing of it could be stored for now: then
/// another node may.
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

/// Results that wait.
#[derive(Default)]
struct WaitingResults {
    pieces: Vec<(Bytes, Option<OwnedSemaphorePermit>)>,
    bytes: usize,
    is_settled: bool,
    failure: Option<SubmitError>,
}

impl WaitingResults {
    /// Adds some; whether there is room for more.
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

    /// The lines, which make room as they are sent.
    fn into_lines(self) -> impl Iterator<Item = Bytes> + Send + 'static {
        self.pieces.into_iter().map(|(lines, _permit)| lines)
    }
}

fn body(lines: impl Stream<Item = Bytes> + Send + 'static) -> Body {
    Body::from_stream(lines.map(Ok::<_, Infallible>))
}
