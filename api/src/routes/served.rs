//! Chooses the requests, other than questions, that the audit log notes, and the details that it
//! keeps.

use super::context::{AdmittedAccess, SharedState};
use crate::access::Access;
use crate::database::ServedRequest;
use axum::extract::{ConnectInfo, FromRequestParts, MatchedPath, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, Uri, header};
use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};

/// The longest name of a client that is kept, in bytes.
const AGENT_BYTES_MAX: usize = 256;
/// The longest path with parameters, and the longest body of an operator, in bytes.
const TEXT_BYTES_MAX: usize = 1024;
/// Routes that are audited with their answer, or not at all.
const ELSEWHERE: &[&str] = &[
    "/v1/query",
    "/v1/skeptic",
    "/v1/layered",
    "/v1/constraints",
    "/v1/sources/{id}/impact",
    "/v1/health",
    "/v1/ready",
    "/v1/openapi.json",
    "/metrics",
];

/// Who asks, as far as that can be told.
#[derive(Clone, Debug)]
pub(crate) struct Requester {
    pub(crate) address: Option<IpAddr>,
    pub(crate) agent: Option<String>,
}

/// What an operator sent, for the audit.
#[derive(Clone, Debug, Default)]
pub(crate) struct OperatorOrder(Arc<OnceLock<String>>);

/// A request, as far as it may be noted once there is an answer.
pub(super) struct NotedRequest {
    method: Method,
    uri: Uri,
    address: Option<IpAddr>,
    agent: Option<HeaderValue>,
    access: Option<Access>,
    order: Option<OperatorOrder>,
}

impl OperatorOrder {
    /// Keeps a body.
    pub(crate) fn set(&self, body: &[u8]) {
        let text = String::from_utf8_lossy(body).into_owned();
        drop(self.0.set(cut(text, TEXT_BYTES_MAX)));
    }
}

impl<S: Sync> FromRequestParts<S> for Requester {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        let address = parts
            .extensions
            .get::<ConnectInfo<SocketAddr>>()
            .map(|ConnectInfo(from)| from.ip());
        let agent = agent(&parts.headers).map(name);
        Ok(Self { address, agent })
    }
}

impl NotedRequest {
    /// What is known before there is an answer.
    pub(super) fn of(
        request: &Request,
        AdmittedAccess(access): &AdmittedAccess,
        order: Option<OperatorOrder>,
    ) -> Self {
        let address = request.extensions().get::<ConnectInfo<SocketAddr>>();
        Self {
            method: request.method().clone(),
            uri: request.uri().clone(),
            address: address.map(|ConnectInfo(from)| from.ip()),
            agent: agent(request.headers()).cloned(),
            access: access.as_ref().ok().cloned(),
            order,
        }
    }

    /// Notes it with the status of its answer, if nothing else does.
    pub(super) fn end(self, app: &SharedState, matched: Option<&MatchedPath>, status: u16) {
        let route = matched.map_or("", MatchedPath::as_str);
        let is_refused = [401, 403, 429].contains(&status);
        let only_looks = route.starts_with("/v1/admin") && self.method == Method::GET;
        let is_elsewhere = !route.starts_with("/v1/") || ELSEWHERE.contains(&route);
        if !is_refused && (is_elsewhere || only_looks) {
            return;
        }
        app.note_request(ServedRequest {
            address: self.address,
            agent: self.agent.as_ref().map(name),
            key: self.access.as_ref().and_then(Access::key_name),
            request: cut(format!("{} {}", self.method, self.uri), TEXT_BYTES_MAX),
            body: self.order.and_then(|order| order.0.get().cloned()),
            status,
        });
    }
}

fn agent(headers: &HeaderMap) -> Option<&HeaderValue> {
    headers.get("x-agent").or(headers.get(header::USER_AGENT))
}

fn name(agent: &HeaderValue) -> String {
    let agent = String::from_utf8_lossy(agent.as_bytes()).into_owned();
    cut(agent, AGENT_BYTES_MAX)
}

fn cut(mut text: String, max: usize) -> String {
    text.truncate(text.floor_char_boundary(max));
    text
}
