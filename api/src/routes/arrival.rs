//! Buffers arriving request bodies, so that a request takes an in-flight slot only once there is
//! work to do.
//!
//! Until then it holds a slot in a separate pool. That pool is larger, since waiting costs little.

use super::body::BodyPace;
use super::context::SharedState;
use super::served::NotedRequest;
use crate::problem::RequestFault;
use axum::body::{Body, Bytes, HttpBody as _};
use axum::extract::Request;
use futures_util::{StreamExt as _, stream};
use std::time::Duration;
use tokio::time::timeout;

/// How much of a body is buffered first. The rest arrives while the request holds an in-flight
/// slot.
const BYTES_MAX: usize = 64 * 1024;

/// Waits for a request's body, or its first `BYTES_MAX` bytes. Returns at once if too many requests
/// are already waiting.
pub(super) async fn arrived(
    app: &SharedState,
    noted: &NotedRequest,
    request: Request,
) -> Result<Request, RequestFault> {
    if request.body().is_end_stream() {
        return Ok(request);
    }
    let Some(_waiting) = app.arriving.take(noted.client(), noted.began) else {
        return Ok(request);
    };
    let (parts, body) = request.into_parts();
    let mut rest = body.into_data_stream();
    let mut pace = BodyPace::default();
    let pause = Duration::from_millis(app.settings.body_pause_ms_max);
    let mut here = Vec::new();
    let mut bytes = 0;
    while bytes < BYTES_MAX {
        let before = app.monotonic();
        let piece = match timeout(pause, rest.next()).await {
            Ok(Some(Ok(piece))) => piece,
            Ok(Some(Err(_broken))) => return Err(RequestFault::BrokenBody),
            Ok(None) => return Ok(Request::from_parts(parts, whole(here))),
            Err(_elapsed) => return Err(RequestFault::SlowBody),
        };
        let waited = app.monotonic().saturating_sub(before);
        if pace.is_slow(waited, piece.len()) && app.arriving.are_scarce() {
            return Err(RequestFault::SlowBody);
        }
        bytes += piece.len();
        here.push(piece);
    }
    let body = stream::iter(here.into_iter().map(Ok)).chain(rest);
    Ok(Request::from_parts(parts, Body::from_stream(body)))
}

/// Joins the chunks of a complete body. Usually there is only one, which is not copied.
fn whole(mut pieces: Vec<Bytes>) -> Body {
    match (pieces.len(), pieces.pop()) {
        (1, Some(piece)) => piece.into(),
        (_, Some(last)) => {
            pieces.push(last);
            pieces.concat().into()
        }
        (_, None) => Body::empty(),
    }
}
