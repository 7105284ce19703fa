//! Meters the usage of each request, so that each client stays within its limits.

use super::context::SharedState;
use super::policy::RouteLimits;
use super::reply::is_streamed;
use super::served::NotedRequest;
use crate::access::{QuotaExceeded, QuotaHolder, QuotaPass, QuotaStanding, QuotaUse};
use axum::body::{Body, HttpBody as _};
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::Response;
use futures_util::{StreamExt as _, stream};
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
    limits: RouteLimits,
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
        request: &NotedRequest,
    ) -> Result<Option<Self>, QuotaExceeded> {
        let access = match &request.access {
            Ok(access) if request.policy.limits != RouteLimits::None => access,
            Ok(_) | Err(_) => return Ok(None),
        };
        let (holder, name, limits) = match (access.quota(), &app.settings.meter) {
            (Some((id, name, limits)), _) => (QuotaHolder::Key(id), name, limits),
            (None, Some(limits)) if access.is_anybody() => {
                (QuotaHolder::Network(request.client().network), "", limits)
            }
            (None, _) => return Ok(None),
        };
        let pass = Arc::new(app.meter().admit(holder, name, limits, request.began)?);
        request.quota.get_or_init(|| Arc::downgrade(&pass));
        Ok(Some(Self {
            counter: BodyCounter {
                app: Arc::clone(app),
                pass,
            },
            began: request.began,
            bytes: 0,
            limits: request.policy.limits,
            is_ended: false,
        }))
    }

    /// Waits for a read's turn, if its client has a processing time limit. Waiting is not charged,
    /// but the client's other reads may use up the limit meanwhile.
    pub(super) async fn turn(
        &mut self,
        app: &SharedState,
    ) -> Result<Option<OwnedSemaphorePermit>, QuotaExceeded> {
        if self.limits != RouteLimits::All {
            return Ok(None);
        }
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
            Some(_) | None => self.counter.count(body, false),
        }
    }

    /// Charges for the response, and adds the quota headers.
    pub(super) fn end(mut self, response: Response) -> Response {
        let is_streamed = is_streamed(&response, self.limits);
        let (mut head, mut body) = response.into_parts();
        if is_streamed {
            body = self.counter.count(body, self.limits.is_timed());
        } else {
            let announced = head.headers.get(header::CONTENT_LENGTH);
            let announced = announced.and_then(|length| length.to_str().ok()?.parse().ok());
            self.bytes += body.size_hint().exact().or(announced).unwrap_or(0);
        }
        if let Some(standing) = self.charge(Some(is_refused(head.status))) {
            head.headers.extend(standing.headers());
        }
        Response::from_parts(head, body)
    }

    fn charge(&mut self, is_refused: Option<bool>) -> Option<QuotaStanding> {
        self.is_ended = true;
        let now = self.counter.app.monotonic();
        let took = self
            .limits
            .is_timed()
            .then(|| now.saturating_sub(self.began));
        let used = usage(self.bytes, took);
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
    /// With `is_timed`, the time that producing each chunk takes is charged too.
    fn count(&self, body: Body, is_timed: bool) -> Body {
        let start = (self.clone(), body.into_data_stream());
        let chunks = stream::unfold(start, move |(counter, mut chunks)| async move {
            let before = counter.app.monotonic();
            let chunk = chunks.next().await?;
            let now = counter.app.monotonic();
            let bytes = chunk.as_ref().map_or(0, |chunk| chunk.len() as u64);
            let used = usage(bytes, is_timed.then(|| now.saturating_sub(before)));
            throttle(&counter.pass, used, now).await;
            Some((chunk, (counter, chunks)))
        });
        Body::from_stream(chunks.fuse())
    }
}

/// Charges a stream's client, and pauses if it has reached a limit.
pub(super) async fn throttle(pass: &QuotaPass, used: QuotaUse, now: Duration) {
    let pause = pass.charge(used, now).min(PAUSE_MAX);
    if !pause.is_zero() {
        tokio::time::sleep(pause).await;
    }
}

pub(super) fn usage(bytes: u64, took: Option<Duration>) -> QuotaUse {
    QuotaUse {
        requests: 0,
        bytes,
        time_us: u64::try_from(took.unwrap_or_default().as_micros()).unwrap_or(u64::MAX),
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
