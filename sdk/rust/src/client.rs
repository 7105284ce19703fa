//! Requests to one node.
//!
//! A request is repeated only where its method says so: the caller knows what is safe to repeat.

use crate::retry::{self, Attempt, RetryPolicy};
use crate::transport::{HttpTransport, unreached};
use crate::{AccessKey, AnswerMark, ClientError, NodeReply, WriteSession, tls};
use api_types::request::push_encoded;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, RETRY_AFTER};
use reqwest::{Method, RequestBuilder, Response};
use serde_json::Value;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// How a request waits for its turn, when its key is over a limit.
const TURNS: RetryPolicy = RetryPolicy {
    attempts_max: 11,
    wait_min: Duration::ZERO,
    wait_max: Duration::from_secs(30),
};
/// How long a node may take to begin its answer.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(60);
/// The slowest link that is waited for: a request gets more time for its body.
const UPLOAD_BYTES_PER_SECOND_MIN: u64 = 16 * 1024;

/// A client of one listener of a node, or of a balancer in front of several.
#[derive(Clone, Debug)]
pub struct NodeClient {
    transport: HttpTransport,
    base: String,
    key: Option<AccessKey>,
    /// How long a request may take, with its whole answer.
    deadline: Option<Duration>,
    on_mark: fn(AnswerMark),
    session: WriteSession,
    transient: Option<Arc<dyn TransientNode>>,
}

/// A node that has its address only while it runs, such as that of a folder.
pub trait TransientNode: std::fmt::Debug + Send + Sync {
    /// What names it from one run to the next.
    fn name(&self) -> &str;

    /// Whether the address is still its own.
    fn is_running(&self) -> bool;
}

impl NodeClient {
    /// A client of the node at `url`, like `http://127.0.0.1:18180`. Nothing is sent yet.
    ///
    /// # Errors
    ///
    /// [`ClientError`] if the URL is of another kind.
    pub fn new(url: &str) -> Result<Self, ClientError> {
        Self::trusting(url, None)
    }

    /// A client of the node at `url`, which may begin with https://: then its certificate is one of
    /// the `authorities` in a file, or of those that the system trusts.
    ///
    /// # Errors
    ///
    /// Those of [`NodeClient::new`], and if a certificate cannot be read.
    pub fn trusting(url: &str, authorities: Option<&Path>) -> Result<Self, ClientError> {
        let base = url.trim_end_matches('/').to_owned();
        let tls = match base.split_once("://") {
            Some(("http", _)) => tls::trusting_nobody()?,
            Some(("https", _)) => tls::trusting(authorities)?,
            _ => return Err(ClientError::UnknownScheme { url: url.into() }),
        };
        Ok(Self {
            transport: HttpTransport::new(tls)?,
            base,
            key: None,
            deadline: None,
            on_mark: drop,
            session: WriteSession::default(),
            transient: None,
        })
    }

    /// A client that gives up on an answer that is not whole after `deadline`.
    ///
    /// # Errors
    ///
    /// Those of [`NodeClient::new`].
    pub fn with_deadline(url: &str, deadline: Duration) -> Result<Self, ClientError> {
        Ok(Self {
            deadline: Some(deadline),
            ..Self::new(url)?
        })
    }

    /// The same client, which sends a key.
    #[must_use]
    pub fn with_key(self, key: Option<AccessKey>) -> Self {
        Self { key, ..self }
    }

    /// The same client, which reads the writes of all clients in `session`.
    #[must_use]
    pub fn in_session(self, session: WriteSession) -> Self {
        Self { session, ..self }
    }

    /// The same client, which sends nothing once `node` has ended: another process may have its
    /// port by then.
    #[must_use]
    pub fn bound_to(self, node: Arc<dyn TransientNode>) -> Self {
        Self {
            transient: Some(node),
            ..self
        }
    }

    /// The writes that its reads show, whichever node answers.
    pub fn session(&self) -> &WriteSession {
        &self.session
    }

    /// The same client, which calls `on_mark` for each warning on an answer.
    #[must_use]
    pub fn on_mark(self, on_mark: fn(AnswerMark)) -> Self {
        Self { on_mark, ..self }
    }

    /// A client of another node of the same cluster, at `address`: with TLS if this one has it, and
    /// trusting the same authorities.
    pub fn of_neighbour(&self, address: &str, deadline: Option<Duration>) -> Self {
        let scheme = self
            .base
            .split_once("://")
            .map_or("http", |(scheme, _)| scheme);
        let key = self.key.clone().filter(|key| !key.is_local);
        Self {
            base: format!("{scheme}://{address}"),
            key,
            deadline,
            transient: None,
            ..self.clone()
        }
    }

    /// What its requests send as `Authorization`, if it has a key.
    pub fn authorization(&self) -> Option<String> {
        self.key.as_ref().map(AccessKey::header)
    }

    /// What to show and to remember: the address, or the name of a [`TransientNode`].
    pub fn url(&self) -> &str {
        self.transient
            .as_deref()
            .map_or(self.address(), TransientNode::name)
    }

    /// The URL to which requests go, without a slash at the end.
    pub fn address(&self) -> &str {
        &self.base
    }

    /// The nodes of the cluster, where clients reach them, as this one tells on its admin listener;
    /// none if it does not.
    pub fn members(&self) -> Vec<Self> {
        let cluster = self
            .get("/v1/admin/cluster", &[])
            .and_then(|reply| reply.taken())
            .unwrap_or_default();
        let members = cluster
            .get("members")
            .and_then(Value::as_array)
            .cloned()
            .unwrap_or_default();
        members
            .iter()
            .filter_map(|member| member.pointer("/addresses/client")?.as_str())
            .map(|address| self.of_neighbour(address, None))
            .collect()
    }

    /// Asks for `path` with these parameters.
    ///
    /// # Errors
    ///
    /// [`ClientError`] if no answer came.
    pub fn get(&self, path: &str, parameters: &[(&str, String)]) -> Result<NodeReply, ClientError> {
        let request = self.request(Method::GET, path, parameters);
        self.read(self.send(request, ANSWER_WAIT_MAX)?)
    }

    /// [`NodeClient::get`] for one request of many: over a limit of its key, it waits its turn.
    ///
    /// # Errors
    ///
    /// Those of [`NodeClient::get`].
    pub fn get_in_turn(
        &self,
        path: &str,
        parameters: &[(&str, String)],
    ) -> Result<NodeReply, ClientError> {
        in_turn(|| self.get(path, parameters))
    }

    /// [`NodeClient::get_in_turn`], with the names of authors.
    ///
    /// # Errors
    ///
    /// Those of [`NodeClient::get`].
    pub fn get_with_names(
        &self,
        path: &str,
        parameters: &[(&str, String)],
    ) -> Result<NodeReply, ClientError> {
        let named = [("names", "true".to_owned())];
        self.get_in_turn(path, &[parameters, named.as_slice()].concat())
    }

    /// Asks for `path` and hands the body over as it comes.
    ///
    /// # Errors
    ///
    /// [`ClientError`] if no answer came, and what [`NodeReply::taken`] makes of a
    /// refusal.
    pub fn stream(
        &self,
        path: &str,
        parameters: &[(&str, String)],
    ) -> Result<impl Read + use<>, ClientError> {
        self.listen(path, parameters, Duration::MAX)
    }

    /// [`NodeClient::stream`] of a body that never ends by itself: broken off once nothing has come
    /// for `silence`.
    ///
    /// # Errors
    ///
    /// Those of [`NodeClient::stream`].
    pub fn listen(
        &self,
        path: &str,
        parameters: &[(&str, String)],
        silence: Duration,
    ) -> Result<impl Read + use<>, ClientError> {
        let request = self.request(Method::GET, path, parameters);
        let response = self.send(request, ANSWER_WAIT_MAX.min(silence))?;
        if !response.status().is_success() {
            return Err(self.read(response)?.refusal());
        }
        Ok(self.transport.stream(response, silence))
    }

    /// Posts `body` to `path`.
    ///
    /// # Errors
    ///
    /// [`ClientError`] if no answer came; what was posted may have been taken.
    pub fn post(
        &self,
        path: &str,
        parameters: &[(&str, String)],
        kind: &str,
        body: &[u8],
    ) -> Result<NodeReply, ClientError> {
        let request = self.request(Method::POST, path, parameters);
        let request = request.header(CONTENT_TYPE, kind).body(body.to_vec());
        let upload = Duration::from_secs(body.len() as u64 / UPLOAD_BYTES_PER_SECOND_MIN);
        let reply = self.read(self.send(request, ANSWER_WAIT_MAX + upload)?)?;
        self.session.note_receipts(&reply.body);
        Ok(reply)
    }

    /// Posts a JSON order whose answer may take any time.
    ///
    /// # Errors
    ///
    /// Those of [`NodeClient::post`].
    pub fn post_and_wait(&self, path: &str, order: &[u8]) -> Result<NodeReply, ClientError> {
        let request = self.request(Method::POST, path, &[]);
        let request = request.header(CONTENT_TYPE, "application/json");
        self.read(self.send(request.body(order.to_vec()), Duration::MAX)?)
    }

    fn request(&self, method: Method, path: &str, parameters: &[(&str, String)]) -> RequestBuilder {
        let mut url = format!("{}{path}", self.base);
        for (name, value) in parameters {
            url.push(if url.contains('?') { '&' } else { '?' });
            push_encoded(name, &mut url);
            url.push('=');
            push_encoded(value, &mut url);
        }
        let mut request = self.transport.http.request(method, url);
        if let Some(key) = &self.key {
            // This replaces a password in the URL.
            let value = key.header().parse().map(|value| (AUTHORIZATION, value));
            request = request.headers(value.into_iter().collect());
        }
        if let Some(token) = self.session.token() {
            request = request.header(api_types::WRITE_TOKEN, token);
        }
        if let Some(deadline) = self.deadline {
            request = request.timeout(deadline);
        }
        request
    }

    fn send(&self, request: RequestBuilder, wait_max: Duration) -> Result<Response, ClientError> {
        if self
            .transient
            .as_ref()
            .is_some_and(|node| !node.is_running())
        {
            return Err(ClientError::NoAnswer {
                url: self.url().to_owned(),
                source: "its node has ended".into(),
            });
        }
        let response = self.transport.send(request, wait_max);
        let response = response.map_err(|cause| unreached(&self.base, cause))?;
        let headers = response.headers();
        if headers.contains_key(api_types::MAY_BE_INCOMPLETE) {
            (self.on_mark)(AnswerMark::MayBeIncomplete);
        }
        if headers.contains_key(api_types::STALE) && response.status().is_success() {
            (self.on_mark)(AnswerMark::Stale);
        }
        Ok(response)
    }

    fn read(&self, response: Response) -> Result<NodeReply, ClientError> {
        let status = response.status().as_u16();
        let retry_after = response.headers().get(RETRY_AFTER);
        let seconds = retry_after.and_then(|value| value.to_str().ok()?.parse().ok());
        let body = self.transport.read(response);
        Ok(NodeReply {
            status,
            retry_after: seconds.map(Duration::from_secs),
            body: body.map_err(|cause| unreached(&self.base, cause))?,
        })
    }
}

/// Sends a request that is safe to repeat. Over a limit of its key, it waits for its turn.
///
/// # Errors
///
/// That of the last attempt.
pub fn in_turn(
    send: impl Fn() -> Result<NodeReply, ClientError>,
) -> Result<NodeReply, ClientError> {
    TURNS.run(retry::sleep, || match send() {
        Ok(
            reply @ NodeReply {
                status: 429,
                retry_after: wait @ Some(_),
                ..
            },
        ) => Attempt::failed(Ok(reply), wait),
        reply => Attempt::Final(reply),
    })
}
