//! Chooses which requests other than queries go in the audit log, and with which details.

use super::context::{AdmittedAccess, SharedState};
use crate::access::Access;
use crate::database::{ServedRequest, SubmitError, WriteReceipt};
use crate::query::without_words;
use axum::extract::{ConnectInfo, FromRequestParts, MatchedPath, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, Uri, header};
use model::{Envelope, RecordId, canonical};
use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

/// The maximum logged length of a client's name, in bytes.
const AGENT_BYTES_MAX: usize = 256;
/// The maximum logged length of a request line or of an operator's body, in bytes.
const TEXT_BYTES_MAX: usize = 1024;
/// The number of buffered record ids at which an upload is logged before its response begins.
const RECORDS_WAITING_MAX: usize = 1024;
/// The status logged when a client disconnects before the response, as in nginx.
const ABANDONED: u16 = 499;
/// Routes that are audited as queries, or not at all.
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

/// The address and self-declared name of a client, if known.
#[derive(Clone, Debug)]
pub(crate) struct Requester {
    pub(crate) address: Option<IpAddr>,
    pub(crate) agent: Option<String>,
}

/// A request's pending audit entry. A change is logged even if its client disconnects, since it may
/// still take effect.
pub(crate) struct NotedRequest {
    app: SharedState,
    method: Method,
    uri: Uri,
    address: Option<IpAddr>,
    agent: Option<HeaderValue>,
    access: Option<Access>,
    /// Whether the request is for an admin route, whose bodies are logged.
    is_operators: bool,
    body: OnceLock<String>,
    /// The HTTP status, set when the response begins.
    status: OnceLock<u16>,
    /// The request's record ids that are not logged yet.
    records: Mutex<Vec<RecordId>>,
}

/// The record ids of a batch being written. They are added to the audit entry when this is dropped.
pub(super) struct SentRecords<'a> {
    request: &'a NotedRequest,
    ids: Vec<RecordId>,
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
    /// Starts the audit entry for an incoming request.
    pub(super) fn of(
        app: &SharedState,
        request: &Request,
        AdmittedAccess(access): &AdmittedAccess,
        is_operators: bool,
    ) -> Arc<Self> {
        let address = request.extensions().get::<ConnectInfo<SocketAddr>>();
        Arc::new(Self {
            app: Arc::clone(app),
            method: request.method().clone(),
            uri: request.uri().clone(),
            address: address.map(|ConnectInfo(from)| from.ip()),
            agent: agent(request.headers()).cloned(),
            access: access.as_ref().ok().cloned(),
            is_operators,
            body: OnceLock::new(),
            status: OnceLock::new(),
            records: Mutex::default(),
        })
    }

    /// Keeps the request body, if an operator sent it.
    pub(super) fn set_body(&self, body: &[u8]) {
        if self.is_operators {
            let text = String::from_utf8_lossy(body).into_owned();
            drop(self.body.set(cut(text, TEXT_BYTES_MAX)));
        }
    }

    /// Collects the record ids of a batch before it is submitted.
    pub(super) fn sends(&self, batch: &[Envelope]) -> SentRecords<'_> {
        let id =
            |envelope: &Envelope| canonical::id_of(&canonical::canonical_bytes(envelope.body()));
        SentRecords {
            request: self,
            ids: batch.iter().map(id).collect(),
        }
    }

    /// Adds record ids to the audit entry. If the response has begun, as it may during an upload,
    /// they are logged at once.
    pub(super) fn add_records(&self, ids: Vec<RecordId>) {
        let mut records = self.records();
        records.extend(ids);
        let status = self.status.get().copied();
        if records.len() >= RECORDS_WAITING_MAX || (status.is_some() && !records.is_empty()) {
            self.note(status.unwrap_or(200), 0, std::mem::take(&mut records));
        }
    }

    /// Logs the request with its status. Queries, probes and admin reads are logged here only on a
    /// 401, 403 or 429.
    pub(super) fn end(&self, matched: Option<&MatchedPath>, status: u16) {
        self.status.get_or_init(|| status);
        let route = matched.map_or("", MatchedPath::as_str);
        let is_refused = [401, 403, 429].contains(&status);
        let only_looks = route.starts_with("/v1/admin") && self.method == Method::GET;
        let is_elsewhere = !route.starts_with("/v1/") || ELSEWHERE.contains(&route);
        if is_refused || !(is_elsewhere || only_looks) {
            self.note(status, 1, std::mem::take(&mut self.records()));
        }
    }

    fn note(&self, status: u16, count: u64, records: Vec<RecordId>) {
        let request = format!("{} {}", self.method, self.uri);
        self.app.note_request(ServedRequest {
            address: self.address,
            agent: self.agent.as_ref().map(name),
            key: self.access.as_ref().and_then(Access::key_name),
            request: cut(without_words(&request).into_owned(), TEXT_BYTES_MAX),
            body: self.body.get().cloned(),
            status,
            count,
            records,
        });
    }

    fn records(&self) -> MutexGuard<'_, Vec<RecordId>> {
        self.records.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for NotedRequest {
    fn drop(&mut self) {
        if self.status.get().is_some() {
            return;
        }
        let records = std::mem::take(&mut *self.records());
        let is_change = self.is_operators && self.method != Method::GET && self.access.is_some();
        if is_change || !records.is_empty() {
            self.note(ABANDONED, 1, records);
        }
    }
}

impl SentRecords<'_> {
    /// Adds the batch's record ids to the audit entry, except those that were certainly not stored.
    pub(super) fn end(mut self, outcomes: &[Result<WriteReceipt, SubmitError>]) {
        let mut outcomes = outcomes.iter();
        self.ids.retain(|_| {
            matches!(
                outcomes.next(),
                None | Some(Ok(_) | Err(SubmitError::Unavailable { .. } | SubmitError::Fault))
            )
        });
    }
}

impl Drop for SentRecords<'_> {
    fn drop(&mut self) {
        self.request.add_records(std::mem::take(&mut self.ids));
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
