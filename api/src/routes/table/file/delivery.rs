//! Sends a file that is computed on demand, and that may come out differently each time.
//!
//! Invariant: a response that completes has only bytes of the file that its `ETag` names.

use super::ranges::{ByteRange, FilePart, may_stream};
use crate::problem::RequestFault;
use crate::routes::budget::ReservedMemory;
use axum::body::{Body, Bytes};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, header};
use axum::response::Response;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt as _, TryStreamExt as _};
use std::collections::VecDeque;
use std::io;
use std::ops::Range;

/// A response is sent from memory up to this size, plus one chunk.
pub(super) const HELD_BYTES_FULL: usize = 8 << 20;
/// The size of the frames of a body. Quotas and revocations take effect between frames.
const FRAME_BYTES_MAX: usize = 64 << 10;

/// The chunks of a file. Some may be empty.
pub(super) type FileStream = BoxStream<'static, Result<Bytes, RequestFault>>;

/// Answers a request for the file that `pass` computes. It is computed twice only if the response
/// needs a length and does not fit in memory.
pub(super) async fn deliver(
    head: &Parts,
    pass: impl Fn() -> Result<FileStream, RequestFault>,
    mut reserved: ReservedMemory,
) -> Result<Response, RequestFault> {
    let wanted = ByteRange::of(head).unwrap_or(ByteRange::ALL);
    let mut chunks = pass()?;
    let mut file = FileDigest::default();
    let mut held = HeldChunks::default();
    while let Some(chunk) = chunks.try_next().await? {
        let chunk = file.add(chunk);
        held.offer(chunk, &wanted.within(file.length));
        if held.is_full() && may_stream(head) {
            let all = held.into_stream(0..file.length).chain(chunks);
            return Ok(Response::new(body(all.boxed(), reserved)));
        }
    }
    let length = file.length;
    let etag = file.etag();
    let mut response = Response::builder()
        .header(header::ETAG, &etag)
        .header(header::ACCEPT_RANGES, "bytes");
    let range = match FilePart::of(head, &etag, length)? {
        FilePart::Whole => 0..length,
        FilePart::Partial(range) => {
            let place = format!("bytes {}-{}/{length}", range.start, range.end - 1);
            response = response
                .status(StatusCode::PARTIAL_CONTENT)
                .header(header::CONTENT_RANGE, place);
            range
        }
        FilePart::Unchanged => {
            let response = response.status(StatusCode::NOT_MODIFIED);
            return response.body(Body::empty()).or(Err(RequestFault::Internal));
        }
    };
    let response = response.header(header::CONTENT_LENGTH, range.len());
    let sent = if head.method == Method::HEAD {
        Body::empty()
    } else if held.covers(&range) {
        reserved.shrink_to(held.span().len());
        body(held.into_stream(range), reserved)
    } else {
        body(verified(pass()?, range, etag), reserved)
    };
    response.body(sent).or(Err(RequestFault::Internal))
}

/// The length and hash of the chunks so far.
#[derive(Default)]
struct FileDigest {
    length: usize,
    hasher: Box<blake3::Hasher>,
}

/// A chunk with its offsets in the file.
struct PlacedChunk {
    span: Range<usize>,
    bytes: Bytes,
}

/// Consecutive chunks from the start of the wanted range on, as many as fit in memory.
#[derive(Default)]
struct HeldChunks(VecDeque<PlacedChunk>);

impl FileDigest {
    fn add(&mut self, bytes: Bytes) -> PlacedChunk {
        let span = self.length..self.length + bytes.len();
        self.length = span.end;
        self.hasher.update(&bytes);
        PlacedChunk { span, bytes }
    }

    fn etag(&self) -> String {
        format!("\"{}\"", self.hasher.finalize())
    }
}

impl PlacedChunk {
    fn part_in(&self, range: &Range<usize>) -> Bytes {
        let Range { start, end } = self.span;
        let local = |offset: usize| offset.clamp(start, end) - start;
        self.bytes.slice(local(range.start)..local(range.end))
    }
}

impl HeldChunks {
    /// Takes the next chunk if it is wanted and fits. The start of `wanted` moves on as the file
    /// grows, if the request is for its last bytes.
    fn offer(&mut self, chunk: PlacedChunk, wanted: &Range<usize>) {
        while self.0.front().is_some_and(|it| it.span.end <= wanted.start) {
            self.0.pop_front();
        }
        let follows = self.0.is_empty() || self.span().end == chunk.span.start;
        if follows && !self.is_full() && !chunk.part_in(wanted).is_empty() {
            self.0.push_back(chunk);
        }
    }

    fn span(&self) -> Range<usize> {
        let ends = self.0.front().zip(self.0.back());
        ends.map_or(0..0, |(first, last)| first.span.start..last.span.end)
    }

    fn is_full(&self) -> bool {
        self.span().len() > HELD_BYTES_FULL
    }

    fn covers(&self, range: &Range<usize>) -> bool {
        self.span().start <= range.start && range.end <= self.span().end
    }

    fn into_stream(self, range: Range<usize>) -> FileStream {
        stream::iter(self.0)
            .map(move |chunk| Ok(chunk.part_in(&range)))
            .boxed()
    }
}

/// Yields a range of a file that is computed again. A late record may have changed the file, so the
/// end of the range is withheld until the whole file has proved to have `etag`.
fn verified(chunks: FileStream, range: Range<usize>, etag: String) -> FileStream {
    let mut file = FileDigest::default();
    let mut withheld = Bytes::new();
    let until_end = chunks.map(Some).chain(stream::iter([None]));
    let parts = until_end.map(move |chunk| match chunk {
        Some(chunk) => {
            let part = file.add(chunk?).part_in(&range);
            if part.is_empty() || file.length < range.end {
                return Ok(part);
            }
            withheld = part;
            Ok(Bytes::new())
        }
        None if file.etag() == etag => Ok(std::mem::take(&mut withheld)),
        None => Err(RequestFault::FileChanged),
    });
    parts.boxed()
}

/// Builds a body without empty frames, which keeps its memory until it is dropped.
fn body(chunks: FileStream, reserved: ReservedMemory) -> Body {
    let frames = chunks.map_ok(move |mut chunk| {
        let _kept = &reserved;
        stream::iter(std::iter::from_fn(move || {
            let frame = chunk.split_to(chunk.len().min(FRAME_BYTES_MAX));
            (!frame.is_empty()).then_some(Ok::<_, RequestFault>(frame))
        }))
    });
    Body::from_stream(
        frames
            .try_flatten()
            .map_err(|fault| io::Error::other(format!("{fault:?}"))),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routes::budget::ResponseBudget;
    use axum::http::{Request, Version, request::Builder};
    use axum::response::IntoResponse as _;
    use std::cell::Cell;

    /// Serves the next of `versions` in each pass, in chunks of a fifth with empty ones in between.
    async fn served(request: Builder, versions: &[&[u8]]) -> Response {
        let passes = Cell::new(0);
        let pass = || {
            let file = versions[passes.replace(passes.get() + 1)];
            let chunks = file.chunks(file.len() / 5).map(Bytes::copy_from_slice);
            let chunks = Vec::from_iter(chunks.flat_map(|it| [Ok(it), Ok(Bytes::new())]));
            Ok(stream::iter(chunks).boxed())
        };
        let (head, ()) = request.body(()).unwrap().into_parts();
        let reserved = ResponseBudget::default().reserve(None, 0).await.unwrap();
        deliver(&head, pass, reserved).await.into_response()
    }

    /// Returns the bytes up to the end of the body, or up to its first error.
    async fn received(response: Response) -> Vec<u8> {
        let mut frames = response.into_body().into_data_stream();
        let mut all = Vec::new();
        while let Some(Ok(frame)) = frames.next().await {
            assert!(!frame.is_empty());
            all.extend_from_slice(&frame);
        }
        all
    }

    fn ranged(range: &str) -> Builder {
        Request::get("/").header("range", format!("bytes={range}"))
    }

    #[tokio::test]
    async fn ranges_and_conditions_select_from_one_pass() {
        let file = b"0123456789";
        let head = served(Request::head("/"), &[file]).await;
        assert_eq!(head.headers()["content-length"], "10");
        let etag = &head.headers()["etag"];
        for (request, status, expected) in [
            (ranged("3-6"), 206, "3456"),
            (ranged("7-"), 206, "789"),
            (ranged("9-99"), 206, "9"),
            (ranged("-3"), 206, "789"),
            (ranged("-99"), 206, "0123456789"),
            (ranged("6-3"), 200, "0123456789"),
            (ranged("0-1,4-5"), 200, "0123456789"),
            (ranged("3-3").header("if-range", etag), 206, "3"),
            (ranged("3-3").header("if-match", etag), 206, "3"),
            (ranged("3-3").header("if-none-match", etag), 304, ""),
        ] {
            let response = served(request, &[file]).await;
            assert_eq!(response.status(), status, "{expected}");
            assert_eq!(received(response).await, expected.as_bytes());
        }
        for (range, status, place) in [("-3", 206, "bytes 7-9/10"), ("10-", 416, "bytes */10")] {
            let response = served(ranged(range), &[file]).await;
            assert_eq!(response.status(), status);
            assert_eq!(response.headers()["content-range"], place);
        }
        let other = b"abcdefghij";
        let resumed = served(ranged("3-").header("if-range", etag), &[other, other]).await;
        assert_eq!(received(resumed).await, other);
        let refused = served(ranged("3-").header("if-match", etag), &[other]).await;
        assert_eq!(refused.status(), 412);
    }

    #[tokio::test]
    async fn a_long_response_falls_short_of_its_length_if_the_file_changes() {
        let file = b"0123456".repeat(HELD_BYTES_FULL / 3);
        let streamed = served(Request::get("/"), &[&file]).await;
        assert!(received(streamed).await == file);
        let old_client = || Request::get("/").version(Version::HTTP_10);
        let measured = served(old_client(), &[&file, &file]).await;
        assert_eq!(measured.headers()["content-length"], file.len().to_string());
        assert!(received(measured).await == file);
        assert!(received(served(ranged("5-"), &[&file, &file]).await).await == file[5..]);

        let changed = [b"x", &file[1..]].concat();
        let mixed = served(old_client(), &[&file, &changed]).await;
        assert!(received(mixed).await.len() < file.len());
    }
}
