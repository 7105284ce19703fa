//! An HTTP/1.1 client over simulated streams, which reuses connections and never retries. After a
//! timeout it drops all idle connections to that address, since they may be dead too.

use http_body_util::{BodyExt as _, Full};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::{Method, header};
use hyper_util::rt::TokioIo;
use node_world::Network;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Maximum idle connections kept per address.
const IDLE_MAX: usize = 16;

/// An HTTP request to a node.
#[derive(Clone, Debug)]
pub struct HttpRequest {
    /// The HTTP method.
    pub method: Method,
    /// The path, with the query.
    pub path: String,
    /// The body; JSON if there is one.
    pub body: Vec<u8>,
    /// The access key; `None` uses the key shared by all clients, if one is set.
    pub key: Option<String>,
    /// Token of the writes that the response must include, if any.
    pub write_token: Option<String>,
    /// Whether a bulk write is checked against the erasures, as that of an import is.
    pub refuses_erased: bool,
}

impl HttpRequest {
    /// Creates a GET request.
    pub fn get(path: impl Into<String>) -> Self {
        Self {
            method: Method::GET,
            path: path.into(),
            body: Vec::new(),
            key: None,
            write_token: None,
            refuses_erased: false,
        }
    }

    /// Creates a POST request with a JSON body.
    pub fn post(path: impl Into<String>, body: Vec<u8>) -> Self {
        Self {
            method: Method::POST,
            path: path.into(),
            body,
            key: None,
            write_token: None,
            refuses_erased: false,
        }
    }

    /// Sets the request's access key.
    #[must_use]
    pub fn with_key(self, key: &str) -> Self {
        Self {
            key: Some(key.to_owned()),
            ..self
        }
    }
}

/// An HTTP response from a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpAnswer {
    /// The HTTP status code.
    pub status: u16,
    /// Whether the header [`api_types::STALE`] warns that the data may be old.
    pub is_stale: bool,
    /// The response body.
    pub body: Vec<u8>,
}

impl HttpAnswer {
    /// Parses the body as JSON; returns null if it is invalid.
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    /// The body as text.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }
}

/// The request timed out or its connection failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no answer")]
pub struct NoAnswer;

/// A streamed response, read line by line.
#[derive(Debug)]
pub struct AnswerLines {
    body: Incoming,
    /// Bytes received but not yet returned as a line.
    read: Vec<u8>,
}

impl AnswerLines {
    /// Returns the next line without its newline, or `None` at the end of the response.
    ///
    /// # Errors
    ///
    /// [`NoAnswer`] if the connection breaks.
    pub async fn next(&mut self) -> Result<Option<Vec<u8>>, NoAnswer> {
        loop {
            if let Some(end) = self.read.iter().position(|byte| *byte == b'\n') {
                let rest = self.read.split_off(end + 1);
                let mut line = std::mem::replace(&mut self.read, rest);
                line.pop();
                return Ok(Some(line));
            }
            let Some(frame) = self.body.frame().await else {
                return Ok(None);
            };
            // Extend from a slice: an iterator would copy byte by byte.
            self.read
                .extend_from_slice(&frame.or(Err(NoAnswer))?.into_data().unwrap_or_default());
        }
    }
}

/// An HTTP client. Clones share their connections.
#[derive(Clone, Debug)]
pub struct HttpClient {
    network: Arc<dyn Network>,
    idle: Arc<Mutex<IdleConnections>>,
    key: SharedKey,
}

/// The access key of all clients of a run, once there is one.
pub type SharedKey = Arc<Mutex<Option<String>>>;

/// The sending half of an HTTP/1.1 connection.
type Connection = SendRequest<Full<Bytes>>;
/// Connections that no request uses at the moment.
type IdleConnections = BTreeMap<SocketAddr, Vec<Connection>>;

impl HttpClient {
    /// Creates a client that connects through `network`.
    pub fn new(network: Arc<dyn Network>, key: SharedKey) -> Self {
        Self {
            network,
            idle: Arc::default(),
            key,
        }
    }

    /// The `Authorization` value for `own`, or else for the shared key. Without a key it is empty,
    /// which nodes treat as absent.
    fn authorization(&self, own: Option<String>) -> String {
        let shared = || {
            let key = self.key.lock().unwrap_or_else(PoisonError::into_inner);
            key.clone()
        };
        let key = own.or_else(shared);
        key.map_or_else(String::new, |key| format!("Bearer {key}"))
    }

    /// Sends `request` to the node at `to`, and waits up to `deadline` for the whole response.
    ///
    /// # Errors
    ///
    /// [`NoAnswer`] on a timeout or connection failure. The node may still have carried out the
    /// request.
    pub async fn ask(
        &self,
        to: SocketAddr,
        request: HttpRequest,
        deadline: Duration,
    ) -> Result<HttpAnswer, NoAnswer> {
        let answer = tokio::time::timeout(deadline, self.exchange(to, request))
            .await
            .unwrap_or(Err(NoAnswer));
        if answer.is_err() {
            self.idle().remove(&to);
        }
        answer
    }

    /// Sends a GET request on a new connection, and streams the response line by line.
    ///
    /// # Errors
    ///
    /// [`NoAnswer`] if the connection fails or the status is not 2xx.
    pub async fn listen(&self, to: SocketAddr, path: String) -> Result<AnswerLines, NoAnswer> {
        let mut connection = self.connect(to).await?;
        let request = hyper::Request::get(path)
            .header(header::HOST, to.to_string())
            .header(header::AUTHORIZATION, self.authorization(None))
            .body(Full::default());
        let response = connection
            .send_request(request.or(Err(NoAnswer))?)
            .await
            .or(Err(NoAnswer))?;
        let is_taken = response.status().is_success();
        is_taken
            .then(|| AnswerLines {
                body: response.into_body(),
                read: Vec::new(),
            })
            .ok_or(NoAnswer)
    }

    async fn exchange(&self, to: SocketAddr, request: HttpRequest) -> Result<HttpAnswer, NoAnswer> {
        let mut connection = self.connection(to).await?;
        let kind = if request.path.starts_with("/v1/records") {
            "application/x-ndjson"
        } else {
            "application/json"
        };
        let mut head = hyper::Request::builder();
        if let Some(token) = request.write_token {
            head = head.header(api_types::WRITE_TOKEN, token);
        }
        if request.refuses_erased {
            head = head.header(api_types::ERASED_HEADER, "refuse");
        }
        let request = head
            .method(request.method)
            .uri(request.path)
            .header(header::HOST, to.to_string())
            .header(header::CONTENT_TYPE, kind)
            .header(header::AUTHORIZATION, self.authorization(request.key))
            .body(Full::new(Bytes::from(request.body)))
            .or(Err(NoAnswer))?;
        let response = connection.send_request(request).await.or(Err(NoAnswer))?;
        let status = response.status().as_u16();
        let stale = response.headers().get(api_types::STALE);
        let is_stale = stale.is_some_and(|it| it == "true");
        let body = response
            .into_body()
            .collect()
            .await
            .or(Err(NoAnswer))?
            .to_bytes()
            .to_vec();
        let mut idle = self.idle();
        let idle = idle.entry(to).or_default();
        if idle.len() < IDLE_MAX {
            idle.push(connection);
        }
        Ok(HttpAnswer {
            status,
            is_stale,
            body,
        })
    }

    /// Returns an idle connection to `to`, or opens a new one.
    async fn connection(&self, to: SocketAddr) -> Result<Connection, NoAnswer> {
        loop {
            let kept = self.idle().get_mut(&to).and_then(Vec::pop);
            let Some(mut kept) = kept else { break };
            if kept.ready().await.is_ok() {
                return Ok(kept);
            }
        }
        self.connect(to).await
    }

    async fn connect(&self, to: SocketAddr) -> Result<Connection, NoAnswer> {
        let stream = self.network.connect(to).await.or(Err(NoAnswer))?;
        let (mut connection, driver) = handshake(TokioIo::new(stream)).await.or(Err(NoAnswer))?;
        tokio::spawn(async move {
            if let Err(error) = driver.await {
                tracing::debug!(%error, %to, "a connection broke");
            }
        });
        connection.ready().await.or(Err(NoAnswer))?;
        Ok(connection)
    }

    fn idle(&self) -> MutexGuard<'_, IdleConnections> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
