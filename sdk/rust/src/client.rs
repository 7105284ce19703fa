//! Requests to one node.
//!
//! A request is retried only if its method says so, since the caller knows what is safe to retry.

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

/// The retry policy for rate-limited requests.
const TURNS: RetryPolicy = RetryPolicy {
    attempts_max: 11,
    wait_min: Duration::ZERO,
    wait_max: Duration::from_secs(30),
};
/// Timeout for a node to start its response.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(60);
/// The slowest supported upload rate. A request's timeout grows with its body at this rate.
const UPLOAD_BYTES_PER_SECOND_MIN: u64 = 16 * 1024;

/// An HTTP client for a node's client or admin listener, or for a load balancer.
#[derive(Clone, Debug)]
pub struct NodeClient {
    transport: HttpTransport,
    base: String,
    key: Option<AccessKey>,
    /// Timeout for a whole request, including its response body.
    deadline: Option<Duration>,
    on_mark: fn(AnswerMark),
    session: WriteSession,
    transient: Option<Arc<dyn TransientNode>>,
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

    /// Creates a client whose requests time out unless the whole response arrives within
    /// `deadline`.
    ///
    /// # Errors
    ///
    /// Fails like [`NodeClient::new`] if the URL is not HTTP or HTTPS.
    pub fn with_deadline(url: &str, deadline: Duration) -> Result<Self, ClientError> {
        Ok(Self {
            deadline: Some(deadline),
            ..Self::new(url)?
        })
    }

    /// Sets the access key to send with each request; `None` sends no key.
    #[must_use]
    pub fn with_key(self, key: Option<AccessKey>) -> Self {
        Self { key, ..self }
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
    pub fn on_mark(self, on_mark: fn(AnswerMark)) -> Self {
        Self { on_mark, ..self }
    }

    /// Creates a client for another node of the cluster at `address`, with the same TLS settings.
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

    /// The value of the `Authorization` header, if the client has a key.
    pub fn authorization(&self) -> Option<String> {
        self.key.as_ref().map(AccessKey::header)
    }

    /// The node's identity for display and storage: its URL, or the name of a [`TransientNode`].
    pub fn url(&self) -> &str {
        self.transient
            .as_deref()
            .map_or(self.address(), TransientNode::name)
    }

    /// The URL to which requests go, without a slash at the end.
    pub fn address(&self) -> &str {
        &self.base
    }

    /// Asks this admin listener for the cluster's members, and returns a client for each one's
    /// client address. Empty if the request fails.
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

    /// Sends a GET request for `path` with these query parameters.
    ///
    /// # Errors
    ///
    /// Returns a [`ClientError`] if no response arrives. An error status is not an error here.
    pub fn get(&self, path: &str, parameters: &[(&str, String)]) -> Result<NodeReply, ClientError> {
        let request = self.request(Method::GET, path, parameters);
        self.read(self.send(request, ANSWER_WAIT_MAX)?)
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
        in_turn(|| self.get(path, parameters))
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
        self.listen(path, parameters, Duration::MAX)
    }

    /// Like [`NodeClient::stream`], for an endless body: reads fail once no data has arrived for
    /// `silence`.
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
        let request = self.request(Method::GET, path, parameters);
        let response = self.send(request, ANSWER_WAIT_MAX.min(silence))?;
        if !response.status().is_success() {
            return Err(self.read(response)?.refusal());
        }
        Ok(self.transport.stream(response, silence))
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
        let request = self.request(Method::POST, path, parameters);
        let request = request.header(CONTENT_TYPE, kind).body(body.to_vec());
        let upload = Duration::from_secs(body.len() as u64 / UPLOAD_BYTES_PER_SECOND_MIN);
        let reply = self.read(self.send(request, ANSWER_WAIT_MAX + upload)?)?;
        self.session.note_receipts(&reply.body);
        Ok(reply)
    }

    /// Posts a JSON request and waits for the response without the usual timeout.
    ///
    /// # Errors
    ///
    /// Fails like [`NodeClient::post`] if no response arrives.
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
                source: "the node has stopped".into(),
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

/// Sends a request, and retries it after `Retry-After` while it is rate-limited. The request must
/// be safe to repeat.
///
/// # Errors
///
/// Returns the error of the last attempt, if it got no response.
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
