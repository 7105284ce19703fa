//! Server spans for HTTP requests and RPCs. They record the route, but never a path, parameter, key
//! or other client-supplied text.

use super::headers;
use super::parents::TraceParents;
use super::spans::OpenSpans;
use super::tracer::tracer;
use crate::accept::ServedRoutes;
use axum::Router;
use axum::body::{Body, Bytes, HttpBody};
use axum::extract::{MatchedPath, Request};
use axum::middleware::{Next, from_fn};
use axum::response::Response;
use hyper::body::{Frame, SizeHint};
use opentelemetry::KeyValue;
use opentelemetry::trace::{SpanBuilder, SpanContext, SpanKind};
use std::pin::Pin;
use std::task::{Context, Poll};
use tonic::{Code, Status};

/// The HTTP methods that spans record by name. Others are arbitrary client input.
const METHODS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];
/// Routes that are polled constantly, and therefore start no trace.
const PROBES: [&str; 3] = ["/v1/health", "/v1/ready", "/metrics"];

/// Traces the requests of clients or operators, if the process exports traces.
pub fn trace_requests(routes: ServedRoutes, scheme: &'static str) -> ServedRoutes {
    let serve = move |request, next| serve_request(scheme, request, next);
    match tracer() {
        Some(_) => routes.layered(|router| router.layer(from_fn(serve))),
        None => routes,
    }
}

/// Traces calls from other nodes, if the process exports traces. These calls continue traces but
/// never start one.
pub(crate) fn trace_calls(router: Router) -> Router {
    match tracer() {
        Some(_) => router.layer(from_fn(serve_call)),
        None => router,
    }
}

async fn serve_request(scheme: &'static str, request: Request, next: Next) -> Response {
    let mut spans = request_spans(scheme, &request);
    let response = spans.as_parents().scope(next.run(request)).await;
    let status = response.status();
    let code = i64::from(status.as_u16());
    spans.set(&KeyValue::new("http.response.status_code", code));
    if status.is_server_error() {
        spans.fail(status.as_str());
    }
    end_with_body(spans, response)
}

fn request_spans(scheme: &'static str, request: &Request) -> OpenSpans {
    let route = request.extensions().get().map(MatchedPath::as_str);
    let parent = match headers::of_request(request.headers()) {
        Some(parent) => parent,
        None if route.is_some_and(|route| PROBES.contains(&route)) => return OpenSpans::default(),
        None => SpanContext::NONE,
    };
    let method = METHODS.into_iter().find(|it| request.method() == it);
    let verb = method.unwrap_or("HTTP");
    let name = route.map_or_else(|| verb.to_owned(), |route| format!("{verb} {route}"));
    let attributes = [
        KeyValue::new("http.request.method", method.unwrap_or("_OTHER")),
        KeyValue::new("url.scheme", scheme),
    ];
    let route = route.map(|route| KeyValue::new("http.route", route.to_owned()));
    let span = SpanBuilder::from_name(name)
        .with_kind(SpanKind::Server)
        .with_attributes(attributes.into_iter().chain(route));
    OpenSpans::begin(&span, &[parent])
}

async fn serve_call(request: Request, next: Next) -> Response {
    let parents = headers::of_call(request.headers());
    if parents.is_empty() {
        return next.run(request).await;
    }
    let method = request.uri().path().trim_start_matches('/').to_owned();
    let span = SpanBuilder::from_name(method.clone())
        .with_kind(SpanKind::Server)
        .with_attributes([
            KeyValue::new("rpc.system.name", "grpc"),
            KeyValue::new("rpc.method", method),
        ]);
    let mut spans = OpenSpans::begin(&span, &parents);
    let response = spans.as_parents().scope(next.run(request)).await;
    // A refusal carries its gRPC status in the headers; a normal response carries it in the
    // trailers.
    let code = response.headers().get(Status::GRPC_STATUS);
    let code = code.map_or(Code::Ok, |code| Code::from_bytes(code.as_bytes()));
    if code != Code::Ok {
        spans.fail(&format!("{code:?}"));
    }
    end_with_body(spans, response)
}

/// Keeps spans open until the body is sent: uploads and scans do their work meanwhile.
fn end_with_body(spans: OpenSpans, response: Response) -> Response {
    if spans.is_empty() {
        return response;
    }
    response.map(|body| {
        Body::new(TracedBody {
            body,
            parents: spans.as_parents(),
            _spans: spans,
        })
    })
}

struct TracedBody {
    body: Body,
    parents: TraceParents,
    _spans: OpenSpans,
}

impl HttpBody for TracedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let parents = self.parents.clone();
        parents.sync_scope(|| Pin::new(&mut self.body).poll_frame(cx))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
