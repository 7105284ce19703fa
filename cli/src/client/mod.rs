//! A node as commands see it: requests over HTTP, answers told apart into taken, refused and
//! failed.
//!
//! It retries only where a command asks for it: the command knows which requests are safe to
//! repeat.

pub mod access_key;
pub(crate) mod feed_stream;
pub(crate) mod known_claims;
pub mod record_name;
pub(crate) mod retry;
pub(crate) mod tls;
pub(crate) mod typed;
pub(crate) mod whole_answer;

use crate::client::access_key::{AccessKey, MACHINE_HINT};
use crate::client::retry::{Attempt, RetryPolicy};
use crate::client::tls::TlsConnector;
use crate::failure::CommandFailure;
use crate::output::console::tell;
use crate::query::INCOMPLETE;
use serde_json::Value;
use std::io::Read;
use std::path::Path;
use std::sync::Once;
use std::time::Duration;
use ureq::Agent;
use ureq::http::Response;
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{Connector as _, TcpConnector};

/// The longest answer that is held in memory, in bytes.
const ANSWER_BYTES_MAX: u64 = 256 * 1024 * 1024;
/// How a request waits for its turn, when its key is over a limit.
const TURNS: RetryPolicy = RetryPolicy {
    attempts_max: 11,
    wait_min: Duration::ZERO,
    wait_max: Duration::from_secs(30),
};
const CONNECT_SECONDS_MAX: u64 = 5;
const ANSWER_SECONDS_MAX: u64 = 60;

/// Where a node is.
#[derive(Clone, Debug)]
pub struct NodeClient {
    agent: Agent,
    base: String,
    tls: TlsConnector,
    /// What it sends to say who it is of.
    key: Option<AccessKey>,
}

/// An answer, whatever its status.
#[derive(Debug)]
pub struct NodeReply {
    /// The HTTP status.
    pub status: u16,
    /// After how long the node wants to be asked again.
    pub retry_after: Option<Duration>,
    /// The body.
    pub body: Vec<u8>,
}

impl NodeClient {
    /// A client of the node at `url`, like `http://127.0.0.1:18180`. Nothing is sent yet.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Usage`] if the URL is of another kind.
    pub fn new(url: &str) -> Result<Self, CommandFailure> {
        Self::trusting(url, None)
    }

    /// A client of the node at `url`, which may begin with https://: then its certificate is one of
    /// the `authorities` in a file, or of those that the system trusts.
    ///
    /// # Errors
    ///
    /// Those of [`NodeClient::new`], and if a certificate cannot be read.
    pub fn trusting(url: &str, authorities: Option<&Path>) -> Result<Self, CommandFailure> {
        Self::limited(url, authorities, None)
    }

    /// A client that gives up on an answer that is not whole after `deadline`.
    ///
    /// # Errors
    ///
    /// Those of [`NodeClient::new`].
    pub fn with_deadline(url: &str, deadline: Duration) -> Result<Self, CommandFailure> {
        Self::limited(url, None, Some(deadline))
    }

    fn limited(
        url: &str,
        authorities: Option<&Path>,
        deadline: Option<Duration>,
    ) -> Result<Self, CommandFailure> {
        let base = url.trim_end_matches('/').to_owned();
        let tls = match base.split_once("://") {
            Some(("http", _)) => TlsConnector::default(),
            Some(("https", _)) => TlsConnector::trusting(authorities)?,
            _ => {
                return Err(CommandFailure::Usage(format!(
                    "the URL of a node begins with http:// or https://, not {url:?}"
                )));
            }
        };
        Ok(Self::with(base, tls, deadline))
    }

    fn with(base: String, tls: TlsConnector, deadline: Option<Duration>) -> Self {
        let config = Agent::config_builder()
            .http_status_as_error(false)
            .max_redirects(0)
            .proxy(None) // nodes are reached directly: see `host::proxy`
            .user_agent(concat!("stemedb/", env!("CARGO_PKG_VERSION")))
            .timeout_connect(Some(Duration::from_secs(CONNECT_SECONDS_MAX)))
            .timeout_recv_response(Some(Duration::from_secs(ANSWER_SECONDS_MAX)))
            .timeout_global(deadline);
        let connector = ().chain(TcpConnector::default()).chain(tls.clone());
        Self {
            agent: Agent::with_parts(config.build(), connector, DefaultResolver::default()),
            base,
            tls,
            key: None,
        }
    }

    /// The same client, which sends a key.
    #[must_use]
    pub fn with_key(self, key: Option<AccessKey>) -> Self {
        Self { key, ..self }
    }

    /// A client of another node of the same cluster, at `address`: with TLS if this one has it, and
    /// trusting the same authorities.
    pub fn of_neighbour(&self, address: &str, deadline: Option<Duration>) -> Self {
        let scheme = self
            .base
            .split_once("://")
            .map_or("http", |(scheme, _)| scheme);
        let key = self.key.clone().filter(|key| !key.is_local);
        Self::with(format!("{scheme}://{address}"), self.tls.clone(), deadline).with_key(key)
    }

    /// What its requests send as `Authorization`, if it has a key.
    pub fn authorization(&self) -> Option<String> {
        self.key.as_ref().map(AccessKey::header)
    }

    /// The URL without a slash at the end.
    pub fn url(&self) -> &str {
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
    /// [`CommandFailure::Failed`] if no answer came.
    pub fn get(
        &self,
        path: &str,
        parameters: &[(&str, String)],
    ) -> Result<NodeReply, CommandFailure> {
        let response = self
            .request(path, parameters)
            .call()
            .map_err(|error| self.unreached(&error))?;
        self.read(response)
    }

    /// The same for one request of many: over a limit of its key, it waits for its turn.
    ///
    /// # Errors
    ///
    /// As there.
    pub fn get_in_turn(
        &self,
        path: &str,
        parameters: &[(&str, String)],
    ) -> Result<NodeReply, CommandFailure> {
        in_turn(|| self.get(path, parameters))
    }

    /// The same, and what authors call themselves, which a node of an earlier release does not
    /// tell.
    ///
    /// # Errors
    ///
    /// As there.
    pub fn get_with_names(
        &self,
        path: &str,
        parameters: &[(&str, String)],
    ) -> Result<NodeReply, CommandFailure> {
        let named = [("names", "true".to_owned())];
        let reply = self.get_in_turn(path, &[parameters, named.as_slice()].concat())?;
        if reply.refuses("names") {
            return self.get_in_turn(path, parameters);
        }
        Ok(reply)
    }

    /// Asks for `path` and hands the body over as it comes.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if no answer came, and what [`NodeReply::taken`] makes of a
    /// refusal.
    pub fn stream(
        &self,
        path: &str,
        parameters: &[(&str, String)],
    ) -> Result<impl Read + use<>, CommandFailure> {
        self.body(self.request(path, parameters))
    }

    fn body(
        &self,
        request: ureq::RequestBuilder<ureq::typestate::WithoutBody>,
    ) -> Result<impl Read + use<>, CommandFailure> {
        let response = request.call().map_err(|error| self.unreached(&error))?;
        if response.status().is_success() {
            warn_if_marked(&response);
            return Ok(response
                .into_body()
                .into_with_config()
                .limit(u64::MAX)
                .reader());
        }
        Err(self.read(response)?.refusal())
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
    ) -> Result<impl Read + use<>, CommandFailure> {
        let request = self
            .request(path, parameters)
            .config()
            .timeout_per_read(Some(silence))
            .build();
        self.body(request)
    }

    /// Posts `body` to `path`.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if no answer came; what was posted may have been taken.
    pub fn post(
        &self,
        path: &str,
        parameters: &[(&str, String)],
        kind: &str,
        body: &[u8],
    ) -> Result<NodeReply, CommandFailure> {
        let url = format!("{}{path}", self.base);
        let request = parameters
            .iter()
            .fold(self.agent.post(&url), |request, (name, value)| {
                request.query(*name, value.as_str())
            })
            .header("content-type", kind);
        let request = match &self.key {
            Some(key) => request.header("authorization", key.header()),
            None => request,
        };
        self.read(request.send(body).map_err(|error| self.unreached(&error))?)
    }

    /// Posts a JSON order whose answer may take any time.
    ///
    /// # Errors
    ///
    /// Those of [`NodeClient::post`].
    pub fn post_and_wait(&self, path: &str, order: &[u8]) -> Result<NodeReply, CommandFailure> {
        let request = self.agent.post(format!("{}{path}", self.base));
        let mut request = request.header("content-type", "application/json");
        if let Some(key) = &self.key {
            request = request.header("authorization", key.header());
        }
        let request = request.config().timeout_recv_response(None).build();
        self.read(
            request
                .send(order)
                .map_err(|error| self.unreached(&error))?,
        )
    }

    fn request(
        &self,
        path: &str,
        parameters: &[(&str, String)],
    ) -> ureq::RequestBuilder<ureq::typestate::WithoutBody> {
        let url = format!("{}{path}", self.base);
        let request = parameters
            .iter()
            .fold(self.agent.get(&url), |request, (name, value)| {
                request.query(*name, value.as_str())
            });
        match &self.key {
            Some(key) => request.header("authorization", key.header()),
            None => request,
        }
    }

    fn read(&self, response: Response<ureq::Body>) -> Result<NodeReply, CommandFailure> {
        warn_if_marked(&response);
        let status = response.status().as_u16();
        let header = response
            .headers()
            .get("retry-after")
            .and_then(|value| value.to_str().ok()?.parse().ok());
        let body = response
            .into_body()
            .into_with_config()
            .limit(ANSWER_BYTES_MAX)
            .read_to_vec();
        let body = body.map_err(|error| self.unreached(&error))?;
        Ok(NodeReply {
            status,
            retry_after: header.map(Duration::from_secs),
            body,
        })
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "all others are told in ureq's own words"
    )]
    fn unreached(&self, error: &ureq::Error) -> CommandFailure {
        let base = &self.base;
        CommandFailure::Failed(match error {
            ureq::Error::Io(error) if error.kind() == std::io::ErrorKind::ConnectionRefused => {
                format!(
                    "no server listens at {base}: is a node running? Start one with `stemedb \
                     serve`, or name another with --url"
                )
            }
            ureq::Error::Io(error) if let Some(remedy) = tls::remedy(error) => {
                format!("{base} is not trusted: {error}. {remedy}")
            }
            ureq::Error::HostNotFound => {
                format!("cannot resolve the host name in {base}; name another with --url")
            }
            ureq::Error::BadUri(_) | ureq::Error::Http(_) => format!("{base} is not a node's URL"),
            error => format!("no answer from {base}: {error}"),
        })
    }
}

/// Sends a request that is safe to repeat. Over a limit of its key, it waits for its turn.
pub(crate) fn in_turn(
    send: impl Fn() -> Result<NodeReply, CommandFailure>,
) -> Result<NodeReply, CommandFailure> {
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

/// Warns, once in a process, if the node marks an answer: records are lost, or its zone is cut off.
fn warn_if_marked(response: &Response<ureq::Body>) {
    static LOSS: Once = Once::new();
    static CUT_OFF: Once = Once::new();
    if response
        .headers()
        .contains_key(api_types::MAY_BE_INCOMPLETE)
    {
        LOSS.call_once(|| tell(INCOMPLETE));
    }
    if response.headers().contains_key(api_types::STALE) && response.status().is_success() {
        let warning = "Answers may be stale: this node's zone is cut off from the others.";
        CUT_OFF.call_once(|| tell(warning));
    }
}

impl NodeReply {
    /// Whether the node refuses this field or parameter, which it may not know yet.
    pub(super) fn refuses(&self, field: &str) -> bool {
        let names_it = |problem: Value| problem.get("field").is_some_and(|named| named == field);
        !self.is_success() && serde_json::from_slice(&self.body).is_ok_and(names_it)
    }

    /// The JSON of an answer that is no refusal.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] for a 4xx, [`CommandFailure::Failed`] for any other status and
    /// for an answer that is not JSON.
    pub fn taken(&self) -> Result<Value, CommandFailure> {
        if !self.is_success() {
            return Err(self.refusal());
        }
        serde_json::from_slice(&self.body).map_err(|_not_json| {
            CommandFailure::Failed("the answer is not JSON: is this a StemeDB node?".to_owned())
        })
    }

    /// Whether the status is 2xx.
    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Whether sending the same again may be answered otherwise.
    pub fn is_worth_retrying(&self) -> bool {
        matches!(self.status, 408 | 429 | 500..=599)
    }

    /// What an answer that is no success means.
    pub fn refusal(&self) -> CommandFailure {
        let problem: Value = serde_json::from_slice(&self.body).unwrap_or_default();
        let words = describe(&problem)
            .unwrap_or_else(|| format!("the node answered with status {}", self.status));
        let words = match self.status {
            401 => format!(
                "{words}. Name a key with --access-key, or in STEMEDB_ACCESS_KEY. {MACHINE_HINT}"
            ),
            _ => words,
        };
        if (400..500).contains(&self.status) && !self.is_worth_retrying() {
            CommandFailure::Refused(words)
        } else {
            CommandFailure::Failed(words)
        }
    }
}

/// A problem document (RFC 9457) in a line.
pub fn describe(problem: &Value) -> Option<String> {
    let member = |name| {
        problem
            .get(name)
            .and_then(Value::as_str)
            .filter(|text| !text.is_empty())
    };
    let code = member("code")?;
    Some(
        match (
            member("field"),
            member("expected"),
            member("detail").or(member("title")),
        ) {
            (Some(field), Some(expected), _) => {
                // Commands do the encoding for the user.
                let expected = expected.replace(", percent-encoded", "");
                format!("{field}: expected {expected} ({code})")
            }
            (_, _, Some(detail)) => format!("{detail} ({code})"),
            _ => code.to_owned(),
        },
    )
}

#[test]
fn a_problem_is_reported_in_a_line() {
    let error_text = |json: &str, status| {
        NodeReply {
            status,
            retry_after: None,
            body: json.into(),
        }
        .refusal()
        .to_string()
    };
    assert_eq!(
        error_text(
            r#"{"code":"wrong_type","field":"object.value","expected":"a number","detail":"no"}"#,
            400
        ),
        "object.value: expected a number (wrong_type)"
    );
    assert_eq!(
        error_text(r#"{"code":"not_found","detail":"no such record"}"#, 404),
        "no such record (not_found)"
    );
    assert_eq!(
        error_text("<html>", 502),
        "the node answered with status 502"
    );
}

#[test]
fn a_node_that_is_not_there_is_reported_with_the_next_step() {
    let free = std::net::TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    let failure = NodeClient::new(&format!("http://{free}/"))
        .unwrap()
        .get("/v1/health", &[])
        .unwrap_err();
    assert!(failure.to_string().contains("stemedb serve"), "{failure}");
    assert!(matches!(
        NodeClient::new("ftp://x"),
        Err(CommandFailure::Usage(_))
    ));
}
