//! The middleware in front of every handler: counting, limits, and problem details for every error.

use super::arrival::arrived;
use super::context::{AdmittedAccess, SharedState};
use super::cors;
use super::date::date;
use super::foreign_pages;
use super::metering::RequestMeter;
use super::probe;
use super::served::NotedRequest;
use super::write_token::TokenReading;
use crate::access::Access;
use crate::database::{HttpObservation, SubmitError};
use crate::places::{HeldPlace, SharedPlaces};
use crate::problem::{PROBLEM_JSON, RequestFault};
use api_types::access::ClientNetwork;
use axum::extract::{ConnectInfo, MatchedPath, Request, State};
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use futures_util::FutureExt as _;
use std::any::Any;
use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// A request's in-flight slots. A streaming response holds them until it ends.
#[derive(Clone, Debug)]
pub(crate) struct RequestPermit(
    #[expect(dead_code, reason = "held, never read")] Arc<(HeldPlace, Option<HeldPlace>)>,
);

/// The reads whose parameters may be in the body.
const LONG_READS: [&str; 4] = ["/v1/query", "/v1/search", "/v1/acts", "/v1/rules/preview"];

/// The admission policy of a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestAdmission {
    /// Admits all requests, however busy the node is.
    Free,
    /// Admits all requests regardless of load, except those from web pages other than the console.
    Operators,
    /// Admits clients that have yet to log in, without a key or a quota. The concurrency limit and
    /// timeout of `Bounded` apply.
    Strangers,
    /// Admits any client within its quota, without a slot: the database limits the number of feeds.
    Endless,
    /// Admits uploads and exports to at most half of the `inflight_requests_max` slots: a stream
    /// can last indefinitely, and other requests need slots too.
    Streams,
    /// Admits at most `inflight_requests_max` requests at once. The response must begin within
    /// `request_ms_max`.
    Bounded,
}

/// The middleware of every route. Counts and times the request, dates the response, and turns any
/// error or panic into problem details.
pub(crate) async fn front(
    State((app, admission)): State<(SharedState, RequestAdmission)>,
    mut request: Request,
    next: Next,
) -> Response {
    let matched = request.extensions().get::<MatchedPath>().cloned();
    let before = app.monotonic();
    let origin = cors::origin(&app.settings.cors_origins, request.headers());
    let mut response = match origin.as_ref().and_then(|_| cors::preflight(&request)) {
        Some(allowed) => allowed,
        None => {
            unmask(&app, &mut request);
            // Probes are answered at once.
            if !probe::is_probe(request.uri().path()) {
                app.until_keys_are_known().await;
            }
            let admitted = app.admit(request.headers());
            let is_operators = admission == RequestAdmission::Operators;
            let noted = NotedRequest::of(&app, &request, &admitted, is_operators);
            if request.method() != Method::GET {
                request.extensions_mut().insert(Arc::clone(&noted));
            }
            request.extensions_mut().insert(admitted.clone());
            let reading = TokenReading::begin(&app, &mut request);
            let answer = admit(&app, admission, (admitted, before), request, next);
            let answer = AssertUnwindSafe(answer).catch_unwind().await;
            let answer = answer.unwrap_or_else(|payload| panicked(payload.as_ref()));
            let mut answer = as_problem(answer);
            if let Some(reading) = reading {
                reading.end(&mut answer);
            }
            noted.end(matched.as_ref(), answer.status().as_u16());
            answer
        }
    };
    if let Some(origin) = origin {
        cors::allow(origin, response.headers_mut());
    }
    if app.is_zone_cut_off() {
        (response.headers_mut()).insert(api_types::STALE, HeaderValue::from_static("true"));
    }
    let seconds = app.monotonic().saturating_sub(before).as_secs_f64();
    let route = matched.as_ref().map_or("unmatched", MatchedPath::as_str);
    app.observe(HttpObservation::Request {
        route,
        status: response.status().as_u16(),
        seconds,
    });
    response
        .headers_mut()
        .extend(date(app.wall_ms()).map(|date| (header::DATE, date)));
    response
}

/// Replaces the address of a known proxy with that of its client.
fn unmask(app: &SharedState, request: &mut Request) {
    let peer = request.extensions().get::<ConnectInfo<SocketAddr>>();
    let Some(ConnectInfo(peer)) = peer.copied() else {
        return;
    };
    let client = app.settings.proxies.client(peer.ip(), request.headers());
    if client != peer.ip() {
        let client = SocketAddr::new(client, peer.port());
        request.extensions_mut().insert(ConnectInfo(client));
    }
}

/// Runs the handler if the request passes its admission policy, and times out a response that does
/// not begin in time.
async fn admit(
    app: &SharedState,
    admission: RequestAdmission,
    (AdmittedAccess(admitted), now): (AdmittedAccess, Duration),
    request: Request,
    next: Next,
) -> Response {
    let needs_no_key = admitted.as_ref().is_ok_and(Access::is_anybody);
    match foreign_pages::refuse(&app.settings, &request, needs_no_key) {
        // Do not suggest `http.cors_origins`: no setting lets a page use the admin routes.
        Err(RequestFault::Origin) if admission == RequestAdmission::Operators => {
            return RequestFault::Page.into_response();
        }
        Err(fault) => return fault.into_response(),
        Ok(()) => {}
    }
    match admission {
        RequestAdmission::Operators if foreign_pages::is_of_a_page(&request) => {
            return RequestFault::Page.into_response();
        }
        RequestAdmission::Free | RequestAdmission::Operators => return next.run(request).await,
        RequestAdmission::Strangers
        | RequestAdmission::Endless
        | RequestAdmission::Streams
        | RequestAdmission::Bounded => {}
    }
    let client = request
        .extensions()
        .get::<ConnectInfo<SocketAddr>>()
        .map(|ConnectInfo(from)| from.ip().into());
    if admission == RequestAdmission::Strangers {
        return take_place(app, admission, (client, now), request, next).await;
    }
    let access = match admitted {
        Ok(access) => access,
        Err(denied) => return RequestFault::from(denied).into_response(),
    };
    let is_timed = admission == RequestAdmission::Bounded;
    match RequestMeter::begin(app, &access, client, (now, is_timed)) {
        Ok(None) => take_place(app, admission, (client, now), request, next).await,
        Ok(Some(mut meter)) => {
            // Only reads wait for a turn: a write's body may arrive slowly, and would hold up the
            // client's other requests.
            let is_read =
                request.method() == Method::GET || LONG_READS.contains(&request.uri().path());
            let turn = match is_timed && is_read {
                true => meter.turn(app).await,
                false => Ok(None),
            };
            let answer = match turn {
                Ok(_turn) => {
                    let request = request.map(|body| meter.count(body));
                    take_place(app, admission, (client, now), request, next).await
                }
                Err(exceeded) => RequestFault::from(exceeded).into_response(),
            };
            meter.end(answer)
        }
        Err(exceeded) => RequestFault::from(exceeded).into_response(),
    }
}

/// Takes an in-flight slot and runs the handler. Responds with 503 if no slot is available.
async fn take_place(
    app: &SharedState,
    admission: RequestAdmission,
    (client, now): (Option<ClientNetwork>, Duration),
    mut request: Request,
    next: Next,
) -> Response {
    if admission == RequestAdmission::Endless {
        return next.run(request).await;
    }
    let is_stream = admission == RequestAdmission::Streams;
    if !is_stream {
        match arrived(app, (client, now), request).await {
            Ok(whole) => request = whole,
            Err(fault) => return fault.into_response(),
        }
    }
    let place = |places: &Arc<SharedPlaces>| places.take(client, now);
    let among_streams = is_stream.then(|| place(&app.streams));
    let permit = match among_streams {
        Some(None) => None,
        Some(Some(_)) | None => place(&app.inflight),
    };
    let Some(permit) = permit else {
        return RequestFault::Submit(SubmitError::Overloaded).into_response();
    };
    let underway = RequestPermit(Arc::new((permit, among_streams.flatten())));
    request.extensions_mut().insert(underway.clone());
    if is_stream {
        return next.run(request).await;
    }
    let limit = Duration::from_millis(app.settings.request_ms_max);
    timeout(limit, next.run(request))
        .await
        .unwrap_or_else(|_elapsed| RequestFault::Late.into_response())
}

fn as_problem(mut response: Response) -> Response {
    let status = response.status();
    let failed = status.is_client_error() || status.is_server_error();
    let described = response
        .headers()
        .get(header::CONTENT_TYPE)
        .is_some_and(|value| value == PROBLEM_JSON);
    if !failed || described {
        return response;
    }
    let fault = match status {
        StatusCode::NOT_FOUND => RequestFault::NotFound("there is no such path"),
        StatusCode::METHOD_NOT_ALLOWED => RequestFault::Method,
        StatusCode::SERVICE_UNAVAILABLE => RequestFault::Submit(SubmitError::Overloaded),
        _ if status.is_client_error() => RequestFault::Unreadable,
        _ => RequestFault::Internal,
    };
    let allow = response.headers_mut().remove(header::ALLOW);
    let mut problem = fault.into_response();
    problem
        .headers_mut()
        .extend(allow.map(|allow| (header::ALLOW, allow)));
    problem
}

/// The response for a path that matches no route.
pub(crate) async fn no_such_path() -> RequestFault {
    RequestFault::NotFound("there is no such path")
}

/// Logs a handler's panic, and returns an internal error response.
fn panicked(payload: &(dyn Any + Send)) -> Response {
    let said = payload
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| payload.downcast_ref::<String>().map(String::as_str));
    tracing::error!(said, "a handler panicked");
    RequestFault::Internal.into_response()
}
