//! A handler's context: the state that all requests share, and the database restricted to this
//! request's rights.

use super::agent_names::KnownAgents;
use super::budget::ResponseBudget;
use super::metering::{throttle, usage};
use super::policy::RevocationEffect;
use super::served::NotedRequest;
use super::source_names::KnownSources;
use super::write_token::TokenReading;
use crate::access::{Access, AccessDenied, GuardedDatabase, QuotaMeter};
use crate::database::{
    AskedQuestion, Database, HttpObservation, NodeIdentity, ReadError, ServedRequest, SubmitError,
    SubmitTerms, WriteReceipt,
};
use crate::places::{SharedPlaces, SlotClient};
use crate::problem::RequestFault;
use crate::query::QueryParameters;
use crate::settings::ApiSettings;
use api_types::access::{AccessToken, IssuedKey, LoginTokens, TokenIssuer};
use api_types::admin::Versions;
use api_types::answer::{NamedSource, PageMeta};
use api_types::write_tokens::JoinedTokens;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use axum::response::AppendHeaders;
use model::record::Subject;
use model::{AgentId, Envelope, RecordId};
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::{Arc, LazyLock, Weak};
use std::time::Duration;
use tokio::sync::Semaphore;

/// How often a waiting request checks whether the node has learned if the cluster has keys.
const KEYS_LOOK_EVERY: Duration = Duration::from_millis(10);
const KEYS_LOOKS_MAX: u32 = 100;

/// The state that all requests share.
pub(crate) struct HandlerState {
    /// The unrestricted database. Handlers reach it through [`App::database`], or unguarded through
    /// this file's other methods.
    database: Arc<dyn Database>,
    pub(crate) settings: ApiSettings,
    pub(crate) inflight: Arc<SharedPlaces>,
    /// The slots for uploads and exports, which also hold an `inflight` slot.
    pub(crate) streams: Arc<SharedPlaces>,
    /// The slots for requests whose bodies are still arriving.
    pub(crate) arriving: Arc<SharedPlaces>,
    /// The memory budget for upload results that are buffered until their request ends.
    pub(crate) results_room: Arc<Semaphore>,
    pub(crate) responses: ResponseBudget,
    /// The OpenAPI document as JSON, built on first use.
    pub(crate) openapi: LazyLock<String>,
    sources: KnownSources,
    agents: KnownAgents,
}

/// A shared handle to the state that the HTTP routers pass to every handler.
pub(crate) type SharedState = Arc<HandlerState>;

/// A handler's context: the shared state, and the rights of one request.
#[derive(Clone)]
pub(crate) struct App {
    shared: SharedState,
    /// Replaces the shared database if the request has write tokens, or must be current.
    with_writes: Option<Arc<dyn Database>>,
    request: Arc<NotedRequest>,
}

impl HandlerState {
    pub(crate) fn new(
        database: Arc<dyn Database>,
        settings: ApiSettings,
        [inflight, streams, arriving]: [Arc<SharedPlaces>; 3],
        results_room: Arc<Semaphore>,
        openapi: fn() -> String,
    ) -> Self {
        Self {
            database,
            settings,
            inflight,
            streams,
            arriving,
            results_room,
            openapi: LazyLock::new(openapi),
            responses: ResponseBudget::default(),
            sources: KnownSources::default(),
            agents: KnownAgents::default(),
        }
    }

    /// Returns the self-declared names of the authors in these answers, by id, if the request has
    /// `names=true`.
    pub(crate) async fn agents_of(
        &self,
        parameters: &QueryParameters,
        answers: &[Arc<RawValue>],
    ) -> Result<BTreeMap<String, String>, RequestFault> {
        if !parameters.is_wanted("names")? {
            return Ok(BTreeMap::new());
        }
        Ok(Box::pin(self.agents.of(self.database.as_ref(), answers)).await)
    }

    /// Returns an author's self-declared name. Call this only for authors whose claims the request
    /// may read.
    pub(crate) async fn agent_name(&self, agent: AgentId) -> Option<String> {
        self.agents.one(self.database.as_ref(), agent).await
    }

    /// Whether so many requests are under way that clients get no more than their share.
    pub(crate) fn places_are_scarce(&self) -> bool {
        self.inflight.are_scarce() || self.streams.are_scarce()
    }

    /// Waits up to a second for this node to learn the cluster's access keys. Other nodes usually
    /// respond at once.
    pub(crate) async fn until_keys_are_known(&self) {
        for _ in 0..KEYS_LOOKS_MAX {
            if !self.database.may_miss_keys() {
                return;
            }
            tokio::time::sleep(KEYS_LOOK_EVERY).await;
        }
    }

    /// Calls [`crate::database::DatabaseReads::after_writes`]; `None` if there are no tokens.
    pub(super) fn after_writes(&self, tokens: &JoinedTokens) -> Option<Arc<dyn Database>> {
        (!tokens.is_empty()).then(|| self.database.after_writes(tokens))?
    }

    /// Calls [`crate::database::DatabaseReads::current`].
    pub(super) fn current(&self, tokens: &JoinedTokens) -> Option<Arc<dyn Database>> {
        self.database.current(tokens)
    }

    /// Authenticates a request by its `Authorization` header.
    pub(crate) fn admit(&self, headers: &HeaderMap) -> Result<Access, AccessDenied> {
        let token = headers.get(header::AUTHORIZATION).map(|value| {
            let text = value.to_str().unwrap_or_default();
            match text.split_at_checked("Bearer ".len()) {
                Some((scheme, token)) if scheme.eq_ignore_ascii_case("bearer ") => token.trim(),
                Some(_) | None => text,
            }
        });
        let now = self.database.wall_ms();
        // Check this before fetching the key ring: a ring from before the confirmation may lack a
        // revocation.
        let is_unconfirmed = token.is_some_and(|token| {
            !self.database.has_cluster_keys()
                && matches!(AccessToken::parse(token), Some(AccessToken::Key(..)))
        });
        let ring = self.database.key_ring();
        if is_unconfirmed && !ring.is_open() {
            return Err(AccessDenied::Unconfirmed);
        }
        ring.admit(token, now)
    }

    /// Calls [`crate::access::KeyRing::readmit`] with the current keys and time.
    pub(super) fn readmit(&self, access: &Access) -> Result<(), AccessDenied> {
        self.database.key_ring().readmit(access, self.wall_ms())
    }

    /// Returns the identity provider that issues login tokens for people, if there is one.
    pub(crate) fn issuer(&self) -> Option<TokenIssuer> {
        self.database.issuer()
    }

    pub(crate) fn takes_logins(&self) -> bool {
        self.database.takes_logins()
    }

    /// Calls [`crate::database::DatabaseKeys::log_in`]. Refused in a cluster without keys, so that
    /// a login cannot close it.
    pub(crate) async fn login(&self, tokens: LoginTokens) -> Result<IssuedKey, RequestFault> {
        if self.database.key_ring().is_open() {
            let why = "the cluster is open, and no client needs a key; `stemedb key add --root` \
                       on the machine of a node closes it";
            return Err(RequestFault::Conflict(why.to_owned()));
        }
        Ok(self.database.log_in(tokens).await?)
    }

    /// Refuses a current read of keys or rulings at a lagging node, so that the client asks another
    /// node before it changes them.
    pub(super) fn must_not_lag(&self, headers: &HeaderMap) -> Result<(), RequestFault> {
        if headers.contains_key(api_types::READ_HEADER) && self.database.is_laggard() {
            let what = "this node lags, and may lack the latest keys and rulings; ask another node"
                .to_owned();
            return Err(RequestFault::Read(ReadError::NotReady { what }));
        }
        Ok(())
    }

    pub(crate) fn may_be_stale(&self) -> bool {
        self.database.may_be_stale()
    }

    /// The `stemedb-may-be-incomplete` header if records are lost, for responses without a `meta`
    /// object.
    pub(crate) fn loss_header(&self) -> AppendHeaders<Option<(&'static str, &'static str)>> {
        let header = (api_types::MAY_BE_INCOMPLETE, "true");
        AppendHeaders(self.database.has_lost_records().then_some(header))
    }

    /// Returns the meter that counts each client's usage against its quota.
    pub(crate) fn meter(&self) -> Arc<QuotaMeter> {
        self.database.meter()
    }

    /// Reads the node's monotonic clock.
    pub(crate) fn monotonic(&self) -> Duration {
        self.database.monotonic()
    }

    /// Reads the node's wall clock, in milliseconds.
    pub(crate) fn wall_ms(&self) -> u64 {
        self.database.wall_ms()
    }

    /// Records an HTTP event in the node's metrics.
    pub(crate) fn observe(&self, observation: HttpObservation<'_>) {
        self.database.observe(observation);
    }

    /// Records a query in the audit log.
    pub(super) fn note_query(&self, asked: AskedQuestion) {
        self.database.note_asked(asked);
    }

    /// Records a request other than a query in the audit log.
    pub(crate) fn note_request(&self, served: ServedRequest) {
        self.database.note_request(served);
    }

    /// Returns this node's id and program version.
    pub(crate) fn identity(&self) -> NodeIdentity {
        self.database.identity()
    }

    /// Returns the format and protocol versions that this node supports and uses.
    pub(crate) fn versions(&self) -> Versions {
        self.database.versions()
    }

    /// The readiness report for load balancers. It reveals nothing about claims, and needs no key.
    pub(crate) fn readiness(&self) -> super::describe::Readiness {
        super::describe::Readiness {
            status: "ready",
            parts: self.database.readiness(),
            findings: self.database.findings(),
        }
    }
}

impl App {
    /// Returns the database, restricted to this request's rights.
    pub(crate) fn database(&self) -> Result<GuardedDatabase<'_>, RequestFault> {
        GuardedDatabase::new(self.unguarded(), self.access()?)
    }

    /// Checks the key again, unless the middleware watches it for the whole request.
    pub(super) fn must_still_be_admitted(&self) -> Result<(), AccessDenied> {
        let policy = self.request.policy;
        match policy.needs_key && policy.revocation == RevocationEffect::None {
            true => self.readmit(self.access()?),
            false => Ok(()),
        }
    }

    /// Identifies the request's sender, for sharing slots fairly.
    pub(super) fn client(&self) -> SlotClient {
        self.request.client()
    }

    fn access(&self) -> Result<&Access, AccessDenied> {
        self.request.access.as_ref().map_err(|denied| *denied)
    }

    fn unguarded(&self) -> &Arc<dyn Database> {
        self.with_writes.as_ref().unwrap_or(&self.shared.database)
    }

    /// Returns a copy of this context whose reads include the writes of these tokens.
    pub(super) fn showing(&self, tokens: &JoinedTokens) -> Self {
        Self {
            with_writes: self.after_writes(tokens),
            ..self.clone()
        }
    }

    /// Whether the request's reads may be missing lost records, or writes of its tokens.
    pub(crate) fn may_be_incomplete(&self) -> bool {
        self.unguarded().has_lost_records() || self.unguarded().may_miss_writes()
    }

    /// Returns the sources cited in these answers that the request may read, by id.
    pub(crate) async fn sources_of(
        &self,
        answers: &[Arc<RawValue>],
    ) -> Result<BTreeMap<String, Arc<NamedSource>>, RequestFault> {
        let databases = (self.unguarded().as_ref(), self.database()?);
        Ok(self.shared.sources.of(databases, answers).await)
    }

    /// Builds the `meta` object for a page, naming the sources and authors found in `printed`.
    pub(crate) async fn page_meta(
        &self,
        parameters: &QueryParameters,
        printed: &[Arc<RawValue>],
        cursor: Option<String>,
    ) -> Result<PageMeta, RequestFault> {
        Ok(PageMeta {
            cursor,
            sources: self.sources_of(printed).await?,
            agents: self.agents_of(parameters, printed).await?,
            may_be_incomplete: self.may_be_incomplete(),
        })
    }

    /// One source, if the request may read it.
    pub(crate) async fn source(&self, id: RecordId) -> Option<Arc<NamedSource>> {
        let databases = (self.unguarded().as_ref(), self.database().ok()?);
        self.shared.sources.one(databases, id, Vec::new).await
    }

    /// Charges the client for bytes that its body only implies.
    pub(super) async fn charge(&self, bytes: usize) {
        if let Some(pass) = self.request.quota.get().and_then(Weak::upgrade) {
            throttle(&pass, usage(bytes as u64, None), self.monotonic()).await;
        }
    }

    /// Keeps the request body for the audit log, if an operator sent it.
    pub(crate) fn note_body(&self, body: &[u8]) {
        self.request.set_body(body);
    }

    /// Shows the request in the audit log of the team of a subject that only its body names.
    pub(super) fn note_subject(&self, subject: &Subject) {
        self.request.note_subject(subject);
    }

    /// Adds these records to the request's audit entry.
    pub(crate) fn note_records(&self, ids: Vec<RecordId>) {
        self.request.add_records(ids);
    }

    /// Calls [`GuardedDatabase::submit`], and adds the records to the request's audit entry.
    pub(crate) async fn submit(
        &self,
        batch: Vec<Envelope>,
        terms: SubmitTerms,
    ) -> Result<Vec<Result<WriteReceipt, SubmitError>>, RequestFault> {
        let database = self.database()?;
        let sent = (!terms.dry_run).then(|| self.request.sends(&batch));
        let outcomes = database.submit(batch, terms).await;
        if let Some(sent) = sent {
            sent.end(&outcomes);
        }
        Ok(outcomes)
    }

    /// Logs an answered query in the audit log, with the name of the request's key.
    pub(crate) fn note_asked(&self, asked: AskedQuestion) {
        self.request.note_query(asked);
    }
}

impl Deref for App {
    type Target = HandlerState;

    fn deref(&self) -> &HandlerState {
        &self.shared
    }
}

impl FromRequestParts<SharedState> for App {
    type Rejection = RequestFault;

    async fn from_request_parts(
        parts: &mut Parts,
        shared: &SharedState,
    ) -> Result<Self, RequestFault> {
        // The middleware inserts this extension on every route.
        let request = parts.extensions.get::<Arc<NotedRequest>>().cloned();
        let reading = parts.extensions.get().cloned();
        Ok(Self {
            shared: Arc::clone(shared),
            with_writes: reading.map(|TokenReading(it)| it).transpose()?,
            request: request.ok_or(RequestFault::Internal)?,
        })
    }
}
