//! Builds the response to a read from its already serialised `result`, and its `meta`.

use super::policy::RouteLimits;
use crate::problem::RequestFault;
use axum::body::{Body, Bytes, HttpBody as _};
use axum::http::{HeaderValue, header};
use axum::response::Response;
use futures_util::stream;
use serde::Serialize;
use std::convert::Infallible;

/// The largest chunk that is copied into the response buffer. A longer one is cheaper to send as
/// its own frame.
const COPIED_BYTES_MAX: usize = 8 << 10;
/// The capacity reserved for a typical `meta` and the enclosing JSON.
const META_BYTES: usize = 256;

/// Builds the JSON response with `result` and `meta`. A typical response is a single buffer.
pub(super) fn json(result: &[Bytes], meta: &impl Serialize) -> Result<Response, RequestFault> {
    let (mut frames, last) = frames(result, meta).or(Err(RequestFault::Internal))?;
    let mut response = if frames.is_empty() {
        Response::new(last.into())
    } else {
        frames.push(last.into());
        let length: usize = frames.iter().map(Bytes::len).sum();
        let frames = stream::iter(frames.into_iter().map(Ok::<_, Infallible>));
        let mut response = Response::new(Body::from_stream(frames));
        (response.headers_mut()).insert(header::CONTENT_LENGTH, length.into());
        response
    };
    let json = HeaderValue::from_static("application/json");
    response.headers_mut().insert(header::CONTENT_TYPE, json);
    Ok(response)
}

/// Whether a response's body is produced while it is sent. A long [`json`] response has several
/// frames too, but is complete, and states its length.
pub(super) fn is_streamed(response: &Response, limits: RouteLimits) -> bool {
    response.body().size_hint().exact().is_none()
        && (limits.is_transfer() || !response.headers().contains_key(header::CONTENT_LENGTH))
}

/// Returns the frames of the body up to its last long chunk, and the bytes after that.
fn frames(result: &[Bytes], meta: &impl Serialize) -> serde_json::Result<(Vec<Bytes>, Vec<u8>)> {
    let is_copied = |piece: &Bytes| piece.len() <= COPIED_BYTES_MAX;
    let copied = result.iter().filter(|piece| is_copied(piece));
    let mut open = Vec::with_capacity(copied.map(Bytes::len).sum::<usize>() + META_BYTES);
    let mut frames = Vec::new();
    open.extend_from_slice(b"{\"result\":");
    for piece in result {
        match is_copied(piece) {
            true => open.extend_from_slice(piece),
            false => frames.extend([std::mem::take(&mut open).into(), piece.clone()]),
        }
    }
    open.extend_from_slice(b",\"meta\":");
    serde_json::to_writer(&mut open, meta)?;
    open.push(b'}');
    Ok((frames, open))
}

#[test]
fn short_pieces_share_a_buffer_and_long_ones_are_not_copied() {
    let long = Bytes::from("7".repeat(9_000));
    let (before, last) = frames(&["[".into(), "1".into(), "]".into()], &()).unwrap();
    assert!(before.is_empty());
    assert_eq!(last, br#"{"result":[1],"meta":null}"#);

    let (before, last) = frames(&["[".into(), long.clone(), "]".into()], &()).unwrap();
    assert_eq!(before[0], r#"{"result":["#);
    assert_eq!((before.len(), before[1].as_ptr()), (2, long.as_ptr()));
    assert_eq!(last, br#"],"meta":null}"#);
}
