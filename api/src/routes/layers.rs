//! The middleware in front of every handler: the guards of its [`RoutePolicy`], counting, and
//! problem details for every error.

use super::arrival::arrived;
use super::context::SharedState;
use super::cors;
use super::date::date;
use super::foreign_pages;
use super::metering::RequestMeter;
use super::policy::{RouteGroup, RouteLimits, RoutePolicy};
use super::probe;
use super::read;
use super::reply::is_streamed;
use super::revocation::while_admitted;
use super::served::NotedRequest;
use super::write_token::TokenReading;
use crate::access::Access;
use crate::database::{HttpObservation, SubmitError};
use crate::places::SharedPlaces;
use crate::problem::{PROBLEM_JSON, RequestFault};
use crate::query::with_clock;
use axum::body::Body;
use axum::extract::{ConnectInfo, MatchedPath, Request, State};
use axum::http::{StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use futures_util::{FutureExt as _, StreamExt as _};
use std::any::Any;
use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// The handler behind the middleware.
pub(super) enum Handler {
    /// The handler that the router has chosen.
    Routed(Next),
    /// The handler of `GET /v1/query`, for a request that has passed no router.
    Query,
}

impl Handler {
    async fn run(self, app: &SharedState, mut request: Request) -> Response {
        if let Err(fault) = add_clock(app, &mut request) {
            return fault.into_response();
        }
        match self {
            Self::Routed(next) => next.run(request).await,
            Self::Query => Box::pin(read::unrouted_query(app, request)).await,
        }
    }
}

/// The middleware of every route.
pub(crate) async fn front(
    State((app, group)): State<(SharedState, RouteGroup)>,
    request: Request,
    next: Next,
) -> Response {
    guarded(app, group, request, Handler::Routed(next)).await
}

/// Runs a handler behind the guards of its route. Counts and times the request, dates the response,
/// and turns any error or panic into problem details.
pub(super) async fn guarded(
    app: SharedState,
    group: RouteGroup,
    mut request: Request,
    next: Handler,
) -> Response {
    let matched = request.extensions().get::<MatchedPath>().cloned();
    let route = match next {
        Handler::Routed(_) => matched.as_ref().map_or("unmatched", MatchedPath::as_str),
        Handler::Query => read::QUERY,
    };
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
            let policy = RoutePolicy::of(group, request.method(), route);
            let noted = NotedRequest::of(&app, &request, policy, before);
            request.extensions_mut().insert(Arc::clone(&noted));
            let reading = TokenReading::begin(&app, &mut request);
            let answer = admit(&app, &noted, request, next);
            let answer = AssertUnwindSafe(answer).catch_unwind().await;
            let answer = answer.unwrap_or_else(|payload| panicked(payload.as_ref()));
            let mut answer = as_problem(answer);
            TokenReading::end(reading, &app, &mut answer);
            noted.end(answer.status());
            answer
        }
    };
    let seconds = app.monotonic().saturating_sub(before).as_secs_f64();
    app.observe(HttpObservation::Request {
        route,
        status: response.status().as_u16(),
        seconds,
    });
    response
        .headers_mut()
        .extend(date(app.wall_ms()).map(|date| (header::DATE, date)));
    if let Some(origin) = origin {
        cors::allow(origin, response.headers_mut());
    }
    response
}

/// Adds the user's time zone and the present time to a query string that depends on them.
fn add_clock(app: &SharedState, request: &mut Request) -> Result<(), RequestFault> {
    let query = request.uri().query().unwrap_or_default();
    if let Some(query) = with_clock(query, request.headers(), || app.wall_ms())? {
        let target = format!("{}?{query}", request.uri().path());
        *request.uri_mut() = target.parse().or(Err(RequestFault::Unreadable))?;
    }
    Ok(())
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

/// Runs the handler if the request's sender is admitted, and for as long as it is.
async fn admit(
    app: &SharedState,
    noted: &NotedRequest,
    request: Request,
    next: Handler,
) -> Response {
    let policy = noted.policy;
    let is_open = noted.access.as_ref().is_ok_and(Access::is_anybody);
    match foreign_pages::refuse(&app.settings, &request, is_open) {
        // Do not suggest `http.cors_origins`: no setting lets a page use the admin routes.
        Err(RequestFault::Origin) if policy.is_for_operators => {
            return RequestFault::Page.into_response();
        }
        Err(fault) => return fault.into_response(),
        Ok(()) => {}
    }
    if policy.is_for_operators && foreign_pages::is_of_a_page(&request) {
        return RequestFault::Page.into_response();
    }
    match &noted.access {
        _ if !policy.needs_key => take_place(app, noted, request, next).await,
        Ok(access) => {
            let response = pin!(within_quota(app, noted, request, next));
            while_admitted(app, access, policy, response).await
        }
        Err(denied) => RequestFault::from(*denied).into_response(),
    }
}

/// Runs the handler if the client is within its quota, and charges the client.
async fn within_quota(
    app: &SharedState,
    noted: &NotedRequest,
    request: Request,
    next: Handler,
) -> Response {
    match RequestMeter::begin(app, noted) {
        Ok(None) => take_place(app, noted, request, next).await,
        Ok(Some(mut meter)) => {
            let answer = match meter.turn(app).await {
                Ok(_turn) => {
                    let request = request.map(|body| meter.count(body));
                    take_place(app, noted, request, next).await
                }
                Err(exceeded) => RequestFault::from(exceeded).into_response(),
            };
            meter.end(answer)
        }
        Err(exceeded) => RequestFault::from(exceeded).into_response(),
    }
}

/// Takes an in-flight slot and runs the handler. A streamed response keeps the slot until it ends.
/// Responds with 503 if no slot is available, or if the response does not begin in time.
async fn take_place(
    app: &SharedState,
    noted: &NotedRequest,
    mut request: Request,
    next: Handler,
) -> Response {
    let limits = noted.policy.limits;
    match limits {
        RouteLimits::None | RouteLimits::Subscription => return next.run(app, request).await,
        RouteLimits::Download | RouteLimits::Upload => {}
        RouteLimits::All | RouteLimits::Write => match arrived(app, noted, request).await {
            Ok(whole) => request = whole,
            Err(fault) => return fault.into_response(),
        },
    }
    let place = |places: &Arc<SharedPlaces>| places.take(noted.client(), noted.began);
    let among_streams = limits.is_transfer().then(|| place(&app.streams));
    let in_flight = match among_streams {
        Some(None) => None,
        Some(Some(_)) | None => place(&app.inflight),
    };
    if in_flight.is_none() {
        return RequestFault::Submit(SubmitError::Overloaded).into_response();
    }
    let limit = Duration::from_millis(app.settings.request_ms_max);
    let response = match limits.is_transfer() {
        true => next.run(app, request).await,
        false => timeout(limit, next.run(app, request))
            .await
            .unwrap_or_else(|_elapsed| RequestFault::Late.into_response()),
    };
    if !is_streamed(&response, limits) {
        return response;
    }
    response.map(|body| {
        Body::from_stream(body.into_data_stream().inspect(move |_| {
            let _held_to_the_end = (&in_flight, &among_streams);
        }))
    })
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

/// The response for a path that matches no route of `listener`.
pub(super) fn no_such_path(listener: RouteGroup, path: &str) -> RequestFault {
    let is_admin_path = path.starts_with("/v1/admin/");
    RequestFault::NotFound(match (listener == RouteGroup::Admin, is_admin_path) {
        (true, false) => {
            "this is the node's admin port, which does not serve this path: use its client port \
             (`--url`), 18180 by default"
        }
        (false, true) => {
            "this is the node's client port, which does not serve this path: use its admin port \
             (`--admin-url`), 18181 by default"
        }
        (true, true) | (false, false) => "there is no such path",
    })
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
