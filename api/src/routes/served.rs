//! A request under way: who sent it, and the entries that it leaves in the audit log.

use super::context::SharedState;
use super::policy::{RouteAudit, RoutePolicy};
use crate::access::{Access, AccessDenied, QuotaPass};
use crate::database::{AskedQuestion, ResultDigest, ServedRequest, SubmitError, WriteReceipt};
use crate::places::SlotClient;
use crate::query::{QueryParameters, logged_query, without_words};
use api_types::request::push_encoded;
use axum::extract::{ConnectInfo, FromRequestParts, MatchedPath, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use model::record::Subject;
use model::{Envelope, RecordId, Stamp, canonical};
use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::Duration;

/// The maximum logged length of a client's name, in bytes.
const AGENT_BYTES_MAX: usize = 256;
/// The maximum logged length of a request line or of an operator's body, in bytes.
const TEXT_BYTES_MAX: usize = 1024;
/// The number of buffered record ids at which an upload is logged before its response begins.
const RECORDS_WAITING_MAX: usize = 1024;
/// The status logged when a client disconnects before the response, as in nginx.
const ABANDONED: u16 = 499;

/// The address and self-declared name of a client, if known.
#[derive(Clone, Debug)]
pub(crate) struct Requester {
    pub(crate) address: Option<IpAddr>,
    pub(crate) agent: Option<String>,
}

/// A request with its sender, its guards and its pending audit entry. A change is logged even if
/// its client disconnects, since it may still take effect.
pub(crate) struct NotedRequest {
    app: SharedState,
    method: Method,
    uri: Uri,
    route: Option<MatchedPath>,
    address: Option<IpAddr>,
    agent: Option<HeaderValue>,
    pub(super) access: Result<Access, AccessDenied>,
    pub(super) policy: RoutePolicy,
    /// When the request arrived, by the monotonic clock.
    pub(super) began: Duration,
    /// The client's account, once a metered request is admitted.
    pub(super) quota: OnceLock<Weak<QuotaPass>>,
    /// Whether the request is already logged among the queries.
    is_logged_as_query: AtomicBool,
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
    /// Authenticates an incoming request, and starts its audit entry.
    pub(super) fn of(
        app: &SharedState,
        request: &Request,
        policy: RoutePolicy,
        began: Duration,
    ) -> Arc<Self> {
        let address = request.extensions().get::<ConnectInfo<SocketAddr>>();
        Arc::new(Self {
            app: Arc::clone(app),
            method: request.method().clone(),
            uri: request.uri().clone(),
            route: request.extensions().get().cloned(),
            address: address.map(|ConnectInfo(from)| from.ip()),
            agent: agent(request.headers()).cloned(),
            access: app.admit(request.headers()),
            policy,
            began,
            quota: OnceLock::new(),
            is_logged_as_query: AtomicBool::new(false),
            body: OnceLock::new(),
            status: OnceLock::new(),
            records: Mutex::default(),
        })
    }

    /// Identifies the sender, for sharing slots fairly.
    pub(super) fn client(&self) -> SlotClient {
        let quota = self.access.as_ref().ok().and_then(Access::quota);
        SlotClient {
            key: quota.map(|(family, ..)| family),
            network: self.address.map(Into::into),
        }
    }

    /// Logs the request as a query, with the name of its key.
    pub(super) fn note_query(&self, asked: AskedQuestion) {
        self.is_logged_as_query.store(true, Ordering::Relaxed);
        let key = self.key_name();
        self.app.note_query(AskedQuestion { key, ..asked });
    }

    /// Shows the request to the team of a subject that only its body names.
    pub(super) fn note_subject(&self, subject: &Subject) {
        let mut query = "subject=".to_owned();
        push_encoded(subject.as_str(), &mut query);
        self.note_for_team(&query);
    }

    /// Keeps the request body, if an operator sent it.
    pub(super) fn set_body(&self, body: &[u8]) {
        if self.policy.is_for_operators {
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

    /// Logs the request with its status, as its [`RouteAudit`] says.
    pub(super) fn end(&self, status: StatusCode) {
        self.status.get_or_init(|| status.as_u16());
        let is_refused = [401, 403, 429].contains(&status.as_u16());
        if is_refused || self.policy.audit != RouteAudit::Refusals {
            self.note(status.as_u16(), 1, std::mem::take(&mut self.records()));
        }
        if self.policy.audit == RouteAudit::All
            && status.is_success()
            && !self.is_logged_as_query.load(Ordering::Relaxed)
            && let Some(query) = self.uri.query().filter(|query| may_name_subjects(query))
        {
            self.note_for_team(query);
        }
    }

    /// Logs a request that names a subject or a prefix as a query without an answer, because a team
    /// sees only queries.
    fn note_for_team(&self, query: &str) {
        let parameters = QueryParameters::parse_any(query);
        let subject = parameters.subject();
        if subject.or(parameters.text("prefix")).is_none() {
            return;
        }
        // An id in the path may belong to another team's record, so only the pattern is logged.
        let route = self.route.as_ref().map_or("", MatchedPath::as_str);
        self.note_query(AskedQuestion {
            address: self.address,
            agent: self.agent.as_ref().map(name),
            key: None,
            question: logged_query(route, &parameters.sorted()),
            subject: subject.map(str::to_owned),
            lens: "",
            lens_version: None,
            as_of: Stamp::end_of_ms(self.app.wall_ms()),
            ids: Vec::new(),
            claims: 0,
            is_aliased: false,
            result: Vec::new(),
            digest: ResultDigest::withheld(),
        });
    }

    fn note(&self, status: u16, count: u64, records: Vec<RecordId>) {
        let route = self.route.as_ref().map(MatchedPath::as_str);
        self.app.note_request(ServedRequest {
            address: self.address,
            agent: self.agent.as_ref().map(name),
            key: self.key_name(),
            request: request_line(&self.method, &self.uri, route),
            body: self.body.get().cloned(),
            status,
            count,
            records,
        });
    }

    fn key_name(&self) -> Option<String> {
        self.access.as_ref().ok().and_then(Access::key_name)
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
        let is_change =
            self.policy.is_for_operators && self.method != Method::GET && self.access.is_ok();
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

/// Whether a query string is worth decoding to look for a subject. This spares writes the work.
fn may_name_subjects(query: &str) -> bool {
    ["subject", "prefix", "context", "%"]
        .iter()
        .any(|part| query.contains(part))
}

/// Formats a request for the audit log, without any text that an erasure could not find.
fn request_line(method: &Method, uri: &Uri, route: Option<&str>) -> String {
    let is_id = |segment: &str| RecordId::from_hex(segment).is_some();
    let has_other_text = |route: &&str| {
        let mut segments = uri.path().split('/').zip(route.split('/'));
        segments.any(|(sent, pattern)| sent != pattern && !is_id(sent))
    };
    let path = route.filter(has_other_text).unwrap_or(uri.path());
    let line = match uri.query() {
        Some(query) => without_words(&format!("{method} {path}?{query}")).into_owned(),
        None => format!("{method} {path}"),
    };
    if line.len() <= TEXT_BYTES_MAX {
        return line;
    }
    // Drop the parameter that is cut: an erasure would not recognise a part of a subject.
    let mut line = cut(line, TEXT_BYTES_MAX);
    line.truncate(line.rfind('&').or(line.find('?')).unwrap_or(line.len()));
    line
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

#[test]
fn a_request_line_has_no_name_in_its_path_and_no_part_of_a_subject() {
    let line = |uri: &str| request_line(&Method::GET, &uri.parse().unwrap(), Some("/trace/{id}"));
    let path = format!("/trace/{}", "ab".repeat(32));
    assert_eq!(line("/trace/ada"), "GET /trace/{id}");
    assert_eq!(
        line(&format!("{path}?limit=1&subject={}", "ada".repeat(340))),
        format!("GET {path}?limit=1")
    );
}
