//! Reads request bodies, enforcing limits on size and speed.

use super::App;
use crate::problem::RequestFault;
use api_types::request::RequestBody;
use axum::body::{Body, BodyDataStream, Bytes};
use axum::http::{HeaderMap, header};
use flate2::write::MultiGzDecoder;
use futures_util::StreamExt;
use model::{InputRefusal, RefusalCode};
use std::io::Write as _;
use std::time::Duration;

/// How many compressed bytes are decompressed at a time. They expand to at most 1 MiB.
const PACKED_BYTES: usize = 1024;
/// The size at which a decompressed chunk is passed on.
const UNPACKED_BYTES: usize = 64 * 1024;

/// While request slots are scarce, a body that arrives more slowly than this is refused.
const BYTES_PER_SECOND_MIN: f64 = 1024.0;
/// The waiting time over which a body's speed is measured.
const PACE_OVER: Duration = Duration::from_secs(2);

/// The media types of one JSON object.
pub(crate) const JSON: &[&str] = &["application/json"];
/// The media types of newline-delimited JSON.
pub(crate) const NDJSON: &[&str] = &[
    "application/x-ndjson",
    "application/ndjson",
    "application/jsonl",
];

/// Refuses a `Content-Type` that is not in `taken`. A request without that header is accepted.
pub(crate) fn check_media_type(
    headers: &HeaderMap,
    taken: &'static [&'static str],
) -> Result<(), RequestFault> {
    let Some(value) = headers.get(header::CONTENT_TYPE) else {
        return Ok(());
    };
    let essence = value
        .to_str()
        .unwrap_or_default()
        .split(';')
        .next()
        .unwrap_or_default()
        .trim();
    let known = taken
        .iter()
        .any(|media_type| essence.eq_ignore_ascii_case(media_type));
    let first = taken.first().copied().unwrap_or_default();
    if known {
        Ok(())
    } else {
        Err(RequestFault::MediaType(first))
    }
}

/// Reads and decompresses the whole body. Fails if it exceeds `max` bytes.
pub(crate) async fn read(
    app: &App,
    max: usize,
    headers: &HeaderMap,
    body: Body,
) -> Result<Vec<u8>, RequestFault> {
    let announced = headers
        .get(header::CONTENT_LENGTH)
        .and_then(|value| value.to_str().ok()?.parse::<usize>().ok());
    if announced.is_some_and(|length| length > max) {
        return Err(too_large(max));
    }
    let mut pieces = BodyPieces::of(headers, body)?;
    let mut bytes = Vec::with_capacity(announced.unwrap_or_default());
    while let Some(piece) = pieces.next(app).await? {
        if bytes.len() + piece.len() > max {
            return Err(too_large(max));
        }
        bytes.extend_from_slice(&piece);
    }
    // The key may have been revoked while the body arrived.
    app.must_still_be_admitted()?;
    Ok(bytes)
}

/// Reads and parses the JSON body of an operator's request, and keeps it for the audit log.
pub(crate) async fn order<T: RequestBody>(
    app: &App,
    headers: &HeaderMap,
    body: Body,
) -> Result<T::Checked, RequestFault> {
    check_media_type(headers, JSON)?;
    let bytes = read(app, app.settings.body_bytes_max, headers, body).await?;
    app.note_body(&bytes);
    T::parse(&bytes).map_err(RequestFault::Body)
}

/// The chunks of a body as they arrive, decompressed if necessary.
pub(crate) struct BodyPieces {
    body: BodyDataStream,
    pace: BodyPace,
    packed: Option<GzipBody>,
}

impl BodyPieces {
    /// Wraps a request body according to its `Content-Encoding`.
    pub(crate) fn of(headers: &HeaderMap, body: Body) -> Result<Self, RequestFault> {
        let encoding = headers
            .get(header::CONTENT_ENCODING)
            .map(|value| value.to_str().unwrap_or_default().trim());
        let packed = match encoding {
            None | Some("") => None,
            Some(word) if word.eq_ignore_ascii_case("identity") => None,
            Some(word)
                if ["gzip", "x-gzip"]
                    .iter()
                    .any(|gzip| word.eq_ignore_ascii_case(gzip)) =>
            {
                Some(GzipBody::new())
            }
            Some(_) => return Err(RequestFault::Encoding),
        };
        Ok(Self {
            body: body.into_data_stream(),
            pace: BodyPace::default(),
            packed,
        })
    }

    /// Returns the next chunk, or `None` at the end of the body. Cancel-safe: dropping the future
    /// loses no bytes.
    pub(crate) async fn next(&mut self, app: &App) -> Result<Option<Bytes>, RequestFault> {
        loop {
            if let Some(piece) = self
                .packed
                .as_mut()
                .map(GzipBody::unpack)
                .transpose()?
                .filter(|piece| !piece.is_empty())
            {
                return Ok(Some(piece));
            }
            let before = app.monotonic();
            let chunk = next_chunk(app, &mut self.body).await?;
            let waited = app.monotonic().saturating_sub(before);
            let arrived = chunk.as_ref().map_or(0, Bytes::len);
            if chunk.is_some() && self.pace.is_slow(waited, arrived) && app.places_are_scarce() {
                return Err(RequestFault::SlowBody);
            }
            match (chunk, &mut self.packed) {
                (chunk, None) => return Ok(chunk),
                (Some(chunk), Some(packed)) => packed.arrived = chunk,
                (None, Some(packed)) => return packed.end(),
            }
        }
    }
}

/// Measures how fast a body arrives, counting only the time spent waiting for it.
#[derive(Debug, Default)]
pub(super) struct BodyPace {
    waited: Duration,
    arrived: usize,
}

impl BodyPace {
    /// Records a chunk. Returns whether the recent chunks arrived more slowly than
    /// [`BYTES_PER_SECOND_MIN`].
    pub(super) fn is_slow(&mut self, waited: Duration, arrived: usize) -> bool {
        self.waited += waited;
        self.arrived = self.arrived.saturating_add(arrived);
        if self.waited < PACE_OVER {
            return false;
        }
        let Self { waited, arrived } = std::mem::take(self);
        (arrived as f64) < BYTES_PER_SECOND_MIN * waited.as_secs_f64()
    }
}

/// A gzip stream, decompressed in small steps because the output can be a thousand times as large
/// as the input.
struct GzipBody {
    decoder: MultiGzDecoder<Vec<u8>>,
    /// The received bytes that are not yet decompressed.
    arrived: Bytes,
}

impl GzipBody {
    fn new() -> Self {
        Self {
            decoder: MultiGzDecoder::new(Vec::new()),
            arrived: Bytes::new(),
        }
    }

    /// Decompresses until a chunk is full or the received bytes run out.
    fn unpack(&mut self) -> Result<Bytes, RequestFault> {
        while !self.arrived.is_empty() && self.decoder.get_ref().len() < UNPACKED_BYTES {
            let step = self.arrived.split_to(self.arrived.len().min(PACKED_BYTES));
            self.decoder
                .write_all(&step)
                .or(Err(RequestFault::Unpackable))?;
        }
        Ok(std::mem::take(self.decoder.get_mut()).into())
    }

    /// Finishes the stream, and returns any remaining output.
    fn end(&mut self) -> Result<Option<Bytes>, RequestFault> {
        self.decoder
            .try_finish()
            .or(Err(RequestFault::Unpackable))?;
        let left = std::mem::take(self.decoder.get_mut());
        Ok(Some(left).filter(|left| !left.is_empty()).map(Into::into))
    }
}

/// Returns the next raw chunk of a body, or `None` at its end.
async fn next_chunk(app: &App, stream: &mut BodyDataStream) -> Result<Option<Bytes>, RequestFault> {
    let pause = Duration::from_millis(app.settings.body_pause_ms_max);
    match tokio::time::timeout(pause, stream.next()).await {
        Ok(Some(Ok(chunk))) => Ok(Some(chunk)),
        Ok(Some(Err(_broken))) => Err(RequestFault::BrokenBody),
        Ok(None) => Ok(None),
        Err(_elapsed) => Err(RequestFault::SlowBody),
    }
}

/// The error for a body or a line longer than `max` bytes.
pub(crate) fn too_large(max: usize) -> RequestFault {
    RequestFault::Body(InputRefusal::new(
        RefusalCode::TooLarge,
        "body",
        format!("at most {max} bytes"),
    ))
}
