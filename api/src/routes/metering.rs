//! Meters the usage of each request, so that each client stays within its limits.

use super::context::SharedState;
use crate::access::{Access, QuotaExceeded, QuotaHolder, QuotaPass, QuotaStanding, QuotaUse};
use api_types::access::ClientNetwork;
use axum::body::{Body, HttpBody as _};
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::Response;
use futures_util::StreamExt as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;

/// The largest request body that is charged in one step. A longer one is charged as it arrives,
/// since it may never arrive in full.
const BYTES_AT_ONCE: u64 = 64 * 1024;
/// The longest pause of a throttled stream, so that the client does not consider it broken.
const PAUSE_MAX: Duration = Duration::from_secs(5);
const LIMIT: HeaderName = HeaderName::from_static("x-quota-limit");
const LEFT: HeaderName = HeaderName::from_static("x-quota-remaining");
const RESET: HeaderName = HeaderName::from_static("x-quota-reset");

/// Meters one request. If it is dropped early because the client left, the work done is still
/// charged.
pub(super) struct RequestMeter {
    counter: BodyCounter,
    began: Duration,
    /// The body bytes that are not yet charged.
    bytes: u64,
    /// Whether the time until the response begins is charged. It is not for a stream, whose pace
    /// the client sets.
    is_timed: bool,
    is_ended: bool,
}

/// Charges a client for the bytes of a streamed body.
#[derive(Clone)]
struct BodyCounter {
    app: SharedState,
    pass: Arc<QuotaPass>,
}

impl RequestMeter {
    /// Starts metering a request. Returns `None` for an unmetered client, and an error for one that
    /// is over a limit.
    pub(super) fn begin(
        app: &SharedState,
        access: &Access,
        client: Option<ClientNetwork>,
        (now, is_timed): (Duration, bool),
    ) -> Result<Option<Self>, QuotaExceeded> {
        let (holder, name, limits) = match (access.quota(), &app.settings.meter) {
            (Some((id, name, limits)), _) => (QuotaHolder::Key(id), name, limits),
            (None, Some(limits)) if access.is_anybody() => {
                (QuotaHolder::Network(client), "", limits)
            }
            (None, _) => return Ok(None),
        };
        let pass = app.meter().admit(holder, name, limits, now)?;
        Ok(Some(Self {
            counter: BodyCounter {
                app: Arc::clone(app),
                pass: Arc::new(pass),
            },
            began: now,
            bytes: 0,
            is_timed,
            is_ended: false,
        }))
    }

    /// Waits for a read's turn, if its client has a processing time limit. Waiting is not charged,
    /// but the client's other reads may use up the limit meanwhile.
    pub(super) async fn turn(
        &mut self,
        app: &SharedState,
    ) -> Result<Option<OwnedSemaphorePermit>, QuotaExceeded> {
        let turn = self.counter.pass.turn().await;
        if turn.is_some() {
            self.began = app.monotonic();
            self.counter.pass.check_time(self.began)?;
        }
        Ok(turn)
    }

    /// Counts the bytes of a request's body towards the client's quota.
    pub(super) fn count(&mut self, body: Body) -> Body {
        match body.size_hint().exact() {
            Some(bytes) if bytes <= BYTES_AT_ONCE => {
                self.bytes = bytes;
                body
            }
            Some(_) | None => self.counter.count(body),
        }
    }

    /// Charges for the response, and adds the quota headers.
    pub(super) fn end(mut self, response: Response) -> Response {
        let (mut head, body) = response.into_parts();
        let announced = head.headers.get(header::CONTENT_LENGTH);
        let announced = announced.and_then(|length| length.to_str().ok()?.parse().ok());
        let length: Option<u64> = announced.or(body.size_hint().exact());
        self.bytes += length.unwrap_or(0);
        if let Some(standing) = self.charge(Some(is_refused(head.status))) {
            head.headers.extend(standing.headers());
        }
        let body = match length {
            Some(_) => body,
            None => self.counter.count(body),
        };
        Response::from_parts(head, body)
    }

    fn charge(&mut self, is_refused: Option<bool>) -> Option<QuotaStanding> {
        self.is_ended = true;
        let now = self.counter.app.monotonic();
        let took = match self.is_timed {
            true => now.saturating_sub(self.began),
            false => Duration::ZERO,
        };
        let used = QuotaUse {
            requests: 0,
            bytes: self.bytes,
            time_us: u64::try_from(took.as_micros()).unwrap_or(u64::MAX),
        };
        self.counter.pass.end(used, is_refused, now)
    }
}

impl Drop for RequestMeter {
    fn drop(&mut self) {
        if !self.is_ended {
            self.charge(None);
        }
    }
}

impl BodyCounter {
    /// Charges for a body as it streams, and throttles it once the client has reached a limit.
    fn count(&self, body: Body) -> Body {
        let Self { app, pass } = self.clone();
        let pieces = body.into_data_stream().then(move |piece| {
            let used = QuotaUse {
                bytes: piece.as_ref().map_or(0, |piece| piece.len() as u64),
                ..QuotaUse::default()
            };
            let pause = pass.charge(used, app.monotonic()).min(PAUSE_MAX);
            async move {
                if !pause.is_zero() {
                    tokio::time::sleep(pause).await;
                }
                piece
            }
        });
        Body::from_stream(pieces)
    }
}

impl QuotaStanding {
    /// The `x-quota-*` response headers.
    pub(crate) fn headers(self) -> [(HeaderName, HeaderValue); 3] {
        [
            (LIMIT, self.limit.into()),
            (LEFT, self.left.into()),
            (RESET, self.reset_s.into()),
        ]
    }
}

/// Whether the status means that the request itself is at fault, so that a retry would be refused
/// too.
fn is_refused(status: StatusCode) -> bool {
    [400, 403, 405, 413, 415, 422].contains(&status.as_u16())
}
