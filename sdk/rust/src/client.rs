//! The client, its options, and its basic requests.
//!
//! A request goes to the same node again only if its method says so, since the caller knows what is
//! safe to retry.

use crate::failover::{KnownNodes, NodeWait, PROBE_WAIT, RequestSeries};
use crate::notice::ClientCallback;
use crate::request::{ANSWER_WAIT_MAX, NodeRequest, RequestRouting};
use crate::transport::{BodyStream, HttpTransport};
use crate::{
    AccessKey, AnswerMark, ClientError, ClientNotice, NodeReply, WriteSession, system_zone, tls,
};
use api_types::ErasedMatch;
use api_types::time::UserZone;
use reqwest::RequestBuilder;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE};
use std::io::Read;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

/// An HTTP client for the client or admin listeners of a cluster's nodes, or for a load balancer.
#[derive(Clone, Debug)]
pub struct NodeClient {
    pub(crate) transport: HttpTransport,
    pub(crate) nodes: Arc<KnownNodes>,
    pub(crate) series: Arc<RequestSeries>,
    /// The admin listener from which further nodes are learned.
    pub(crate) admin: Option<Arc<Self>>,
    pub(crate) key: Option<AccessKey>,
    pub(crate) on_mark: ClientCallback<AnswerMark>,
    pub(crate) on_notice: ClientCallback<ClientNotice>,
    pub(crate) transient: Option<Arc<dyn TransientNode>>,
    /// How many requests have passed the rate limit.
    pub(crate) turns_taken: Arc<AtomicU64>,
    /// Always [`PROBE_WAIT`], except in tests.
    pub(crate) probe_wait: Duration,
    /// Timeout for a whole request to one node, including its response body.
    deadline: Option<Duration>,
    reads_current: bool,
    writes_in_order: bool,
    refuses_erased: Option<ErasedMatch>,
    session: WriteSession,
    zone: Arc<UserZone>,
}

/// How a client treats a streamed response that falls silent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StreamPatience {
    /// The silence after which a read fails.
    pub(crate) silence_max: Duration,
    /// Whether silence is normal, as in an idle feed.
    pub(crate) may_idle: bool,
    /// Whether the caller can continue at another node.
    pub(crate) is_resumable: bool,
}

/// A node whose address is valid only while it runs, such as one started for a local folder.
pub trait TransientNode: std::fmt::Debug + Send + Sync {
    /// A name for the node that is stable across restarts.
    fn name(&self) -> &str;

    /// Whether the node is still running, and so still owns its address.
    fn is_running(&self) -> bool;
}

impl NodeClient {
    /// A client of the node at `url`, like `http://127.0.0.1:18180`. Nothing is sent yet.
    ///
    /// With a comma-separated list of URLs, the client fails over between them.
    ///
    /// # Errors
    ///
    /// Returns a [`ClientError`] if the URL is not HTTP or HTTPS, or the client cannot be set up.
    pub fn new(url: &str) -> Result<Self, ClientError> {
        Self::trusting(url, None)
    }

    /// Creates a client for `url`. For HTTPS, it trusts the CA certificates in the file
    /// `authorities`, or the system's if that is `None`.
    ///
    /// # Errors
    ///
    /// Fails like [`NodeClient::new`], or if the CA certificates cannot be read.
    pub fn trusting(url: &str, authorities: Option<&Path>) -> Result<Self, ClientError> {
        let nodes = KnownNodes::parse(url);
        let mut needs_tls = false;
        for url in nodes.named() {
            match url.split_once("://") {
                Some(("http", _)) => {}
                Some(("https", _)) => needs_tls = true,
                _ => return Err(ClientError::UnknownScheme { url: url.clone() }),
            }
        }
        let tls = match needs_tls {
            true => tls::trusting(authorities)?,
            false => tls::trusting_nobody()?,
        };
        Ok(Self {
            transport: HttpTransport::new(tls)?,
            nodes: Arc::new(nodes),
            series: Arc::default(),
            admin: None,
            key: None,
            deadline: None,
            on_mark: ClientCallback::new(drop),
            on_notice: ClientCallback::new(drop),
            turns_taken: Arc::default(),
            probe_wait: PROBE_WAIT,
            reads_current: false,
            writes_in_order: false,
            refuses_erased: None,
            session: WriteSession::default(),
            zone: Arc::new(system_zone()),
            transient: None,
        })
    }

    /// Creates a client whose requests time out unless the whole response arrives within
    /// `deadline`.
    ///
    /// # Errors
    ///
    /// Fails like [`NodeClient::new`] if the URL is not HTTP or HTTPS.
    pub fn with_deadline(url: &str, deadline: Duration) -> Result<Self, ClientError> {
        Ok(Self::new(url)?.within(deadline))
    }

    /// Makes a request to a node time out unless the whole response arrives within `deadline`.
    #[must_use]
    pub fn within(self, deadline: Duration) -> Self {
        Self {
            deadline: Some(deadline),
            ..self
        }
    }

    /// Makes each read see all writes acknowledged before it, by any client, or else fail or be
    /// reported to [`NodeClient::on_mark`]. Use this to read in order to write.
    #[must_use]
    pub fn reading_current(self) -> Self {
        Self {
            reads_current: true,
            ..self
        }
    }

    /// Makes a node accept the records of each bulk write in the order of their lines. Nodes of
    /// earlier releases ignore this.
    #[must_use]
    pub fn writing_in_order(self) -> Self {
        Self {
            writes_in_order: true,
            ..self
        }
    }

    /// Whether the client was created by [`NodeClient::writing_in_order`].
    pub fn writes_in_order(&self) -> bool {
        self.writes_in_order
    }

    /// Makes a node refuse the records of a bulk write that are about an erased subject, except
    /// retractions. Nodes of earlier releases ignore this.
    #[must_use]
    pub fn refusing_erased_subjects(self) -> Self {
        self.refusing_erased(ErasedMatch::AnyType)
    }

    /// Like [`Self::refusing_erased_subjects`], with a choice of how erased values are compared.
    #[must_use]
    pub fn refusing_erased(self, matching: ErasedMatch) -> Self {
        Self {
            refuses_erased: Some(matching),
            ..self
        }
    }

    /// Whether [`Self::refusing_erased_subjects`] is set.
    pub fn refuses_erased_subjects(&self) -> bool {
        self.refuses_erased.is_some()
    }

    /// Lets the client fail over to the members that the admin listener `admin` lists. This has no
    /// effect on the client of a [`TransientNode`].
    #[must_use]
    pub fn learning_from(self, admin: Self) -> Self {
        Self {
            admin: self.transient.is_none().then(|| Arc::new(admin)),
            ..self
        }
    }

    /// Sets the access key to send with each request; `None` sends no key.
    #[must_use]
    pub fn with_key(self, key: Option<AccessKey>) -> Self {
        Self { key, ..self }
    }

    /// Makes nodes read this client's days in `zone`, and not in the system's zone.
    #[must_use]
    pub fn in_zone(self, zone: UserZone) -> Self {
        Self {
            zone: Arc::new(zone),
            ..self
        }
    }

    /// The time zone in which nodes read this client's days.
    pub fn zone(&self) -> &UserZone {
        &self.zone
    }

    /// Joins `session`, so that this client reads the writes of all clients that share it.
    #[must_use]
    pub fn in_session(self, session: WriteSession) -> Self {
        Self { session, ..self }
    }

    /// Makes requests fail once `node` has stopped, since another process may then have its port.
    #[must_use]
    pub fn bound_to(self, node: Arc<dyn TransientNode>) -> Self {
        Self {
            transient: Some(node),
            ..self
        }
    }

    /// The client's session: the writes that its reads reflect, whichever node responds.
    pub fn session(&self) -> &WriteSession {
        &self.session
    }

    /// Sets a callback for responses that are marked as stale or incomplete.
    #[must_use]
    pub fn on_mark(self, on_mark: impl Fn(AnswerMark) + Send + Sync + 'static) -> Self {
        Self {
            on_mark: ClientCallback::new(on_mark),
            ..self
        }
    }

    /// Sets a callback for long waits and failovers. It must not block, or use a client.
    #[must_use]
    pub fn on_notice(self, on_notice: impl Fn(ClientNotice) + Send + Sync + 'static) -> Self {
        Self {
            on_notice: ClientCallback::new(on_notice),
            ..self
        }
    }

    /// Creates a client for another node of the cluster at `address`, with the same TLS settings.
    pub fn of_neighbour(&self, address: &str, deadline: Option<Duration>) -> Self {
        Self {
            deadline,
            transient: None,
            ..self.only_at(&self.nodes.url_of(address))
        }
    }

    /// Creates a client that never leaves the node now in use, for several requests about one node.
    #[must_use]
    pub fn pinned(&self) -> Self {
        self.only_at(&self.nodes.current())
    }

    /// The value of the `Authorization` header, if the client has a key.
    pub fn authorization(&self) -> Option<String> {
        self.key.as_ref().map(AccessKey::header)
    }

    /// The client's identity for display and storage: its first URL, or the name of a
    /// [`TransientNode`]. A failover does not change it.
    pub fn url(&self) -> &str {
        self.name_of(self.address())
    }

    /// The first URL that was named, without a slash at the end.
    pub fn address(&self) -> &str {
        self.nodes.first()
    }

    /// Sends a GET request for `path` with these query parameters.
    ///
    /// # Errors
    ///
    /// Returns a [`ClientError`] if no response arrives. An error status is not an error here.
    pub fn get(&self, path: &str, parameters: &[(&str, String)]) -> Result<NodeReply, ClientError> {
        Ok(self.send(&NodeRequest::get(path, parameters))?.reply)
    }

    /// Like [`NodeClient::get`], but waits and retries if the key is rate-limited.
    ///
    /// # Errors
    ///
    /// Fails like [`NodeClient::get`] if no response arrives.
    pub fn get_in_turn(
        &self,
        path: &str,
        parameters: &[(&str, String)],
    ) -> Result<NodeReply, ClientError> {
        self.in_turn(|| self.get(path, parameters))
    }

    /// Like [`NodeClient::get_in_turn`], but also requests the names of authors.
    ///
    /// # Errors
    ///
    /// Fails like [`NodeClient::get`] if no response arrives.
    pub fn get_with_names(
        &self,
        path: &str,
        parameters: &[(&str, String)],
    ) -> Result<NodeReply, ClientError> {
        let named = [("names", "true".to_owned())];
        self.get_in_turn(path, &[parameters, named.as_slice()].concat())
    }

    /// Sends a GET request and streams the response body.
    ///
    /// # Errors
    ///
    /// Returns a [`ClientError`] if no response arrives or, like [`NodeReply::taken`], if the
    /// status is not 2xx.
    pub fn stream(
        &self,
        path: &str,
        parameters: &[(&str, String)],
    ) -> Result<impl Read + use<>, ClientError> {
        let patience = StreamPatience {
            silence_max: Duration::MAX,
            may_idle: false,
            is_resumable: false,
        };
        self.open(path, parameters, patience)
    }

    /// Like [`NodeClient::stream`], for an endless body: reads fail once no data has arrived for
    /// `silence`, or sooner if the node fails and another one is ready.
    ///
    /// # Errors
    ///
    /// Fails like [`NodeClient::stream`] if no response arrives or the status is not 2xx.
    pub fn listen(
        &self,
        path: &str,
        parameters: &[(&str, String)],
        silence: Duration,
    ) -> Result<impl Read + use<>, ClientError> {
        let patience = StreamPatience {
            silence_max: silence,
            may_idle: true,
            is_resumable: true,
        };
        self.open(path, parameters, patience)
    }

    /// Sends `body` to `path` on the node as a POST request, with the content type `kind`.
    ///
    /// # Errors
    ///
    /// Returns a [`ClientError`] if no response arrives. The request may still have taken effect.
    pub fn post(
        &self,
        path: &str,
        parameters: &[(&str, String)],
        kind: &str,
        body: &[u8],
    ) -> Result<NodeReply, ClientError> {
        let request = NodeRequest::post(path, parameters, kind, body);
        let reply = self.send(&request)?.reply;
        self.session.note_receipts(&reply.body);
        Ok(reply)
    }

    /// Posts a JSON request and waits for the response for as long as the node is alive.
    ///
    /// # Errors
    ///
    /// Fails like [`NodeClient::post`] if no response arrives.
    pub fn post_and_wait(&self, path: &str, order: &[u8]) -> Result<NodeReply, ClientError> {
        let request = NodeRequest {
            wait_max: Duration::MAX,
            ..NodeRequest::post(path, &[], "application/json", order)
        };
        Ok(self.send(&request)?.reply)
    }

    pub(crate) fn open(
        &self,
        path: &str,
        parameters: &[(&str, String)],
        patience: StreamPatience,
    ) -> Result<BodyStream, ClientError> {
        let request = NodeRequest {
            wait_max: ANSWER_WAIT_MAX.min(patience.silence_max),
            is_streamed: true,
            ..NodeRequest::get(path, parameters)
        };
        let response = self.send(&request)?;
        let Some(body) = response.unread else {
            return Err(response.reply.refusal());
        };
        let may_leave = patience.is_resumable && request.routing() == RequestRouting::Repeatable;
        let wait = NodeWait {
            awaited: format!("continue {}", request.name()),
            may_idle: patience.may_idle,
            tried: may_leave.then(|| vec![response.url.clone()]),
            url: response.url,
        };
        Ok(BodyStream::new(
            self.clone(),
            body,
            wait,
            patience.silence_max,
        ))
    }

    /// Addresses a request to the node at `url`, and adds this client's headers.
    pub(crate) fn addressed(&self, url: &str, request: &NodeRequest) -> RequestBuilder {
        let target = format!("{url}{}", request.target);
        let mut built = self.transport.http.request(request.method.clone(), target);
        if let Some(key) = self.key_for(url) {
            // This replaces a password in the URL.
            let value = key.header().parse().map(|value| (AUTHORIZATION, value));
            built = built.headers(value.into_iter().collect());
        }
        if let Some(token) = self.session.token() {
            built = built.header(api_types::WRITE_TOKEN, token);
        }
        if !self.zone.is_utc() {
            built = built.header(api_types::ZONE_HEADER, self.zone.name());
        }
        if self.must_be_current(request) {
            built = built.header(api_types::READ_HEADER, api_types::READ_CURRENT);
        }
        if let Some(content) = &request.content {
            built = built.header(CONTENT_TYPE, &content.media_type);
            built = built.body(content.bytes.clone());
            if self.writes_in_order {
                built = built.header(api_types::ORDER_HEADER, api_types::ORDER_LINES);
            }
            if let Some(matching) = self.refuses_erased {
                built = built.header(api_types::ERASED_HEADER, matching.as_str());
            }
        }
        if let Some(deadline) = self.deadline {
            built = built.timeout(deadline);
        }
        built
    }

    pub(crate) fn must_be_current(&self, request: &NodeRequest) -> bool {
        self.reads_current && request.reads_records()
    }

    /// The key to send to `url`. A machine token goes only to the first node.
    pub(crate) fn key_for(&self, url: &str) -> Option<&AccessKey> {
        (self.key.as_ref()).filter(|key| !key.is_local || url == self.address())
    }

    /// Creates a client of the same named nodes, whose failovers do not affect this one.
    pub(crate) fn detached(&self) -> Self {
        let mut client = self.clone();
        client.nodes = Arc::new(KnownNodes::parse(&self.nodes.named().join(",")));
        client
    }

    pub(crate) fn only_at(&self, url: &str) -> Self {
        Self {
            nodes: Arc::new(KnownNodes::parse(url)),
            admin: None,
            key: self.key_for(url).cloned(),
            ..self.clone()
        }
    }

    /// The name of the node at `url` in messages.
    pub(crate) fn name_of<'a>(&'a self, url: &'a str) -> &'a str {
        self.transient.as_deref().map_or(url, TransientNode::name)
    }

    pub(crate) fn report_wait(&self, url: &str, awaited: String) {
        let node = self.name_of(url).to_owned();
        self.on_notice.call(ClientNotice::Waiting { node, awaited });
    }
}
