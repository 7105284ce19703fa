//! Blocking HTTP requests with timeouts and size limits. One thread drives the connections of all
//! clients in the process.

use crate::error::Cause;
use crate::failover::NodeWait;
use crate::{ClientError, NodeClient, tls};
use bytes::{Buf as _, Bytes};
use reqwest::redirect::Policy;
use reqwest::{Client, ClientBuilder, Response};
use rustls::ClientConfig;
use std::error::Error;
use std::io::{self, Read};
use std::sync::LazyLock;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Maximum size of a response body that is held in memory.
const ANSWER_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Maximum number of buffered chunks of a streamed response.
const PARTS_AHEAD_MAX: usize = 16;
const CONNECT_WAIT_MAX: Duration = Duration::from_secs(5);
/// The pool's idle timeout. It is shorter than servers' own, so that no request uses a connection
/// that is being closed.
const IDLE_MAX: Duration = Duration::from_secs(15);

static RUNTIME: LazyLock<io::Result<Runtime>> = LazyLock::new(|| {
    Builder::new_multi_thread()
        .worker_threads(1)
        .thread_name("stemedb-client")
        .enable_all()
        .build()
});

/// A pool of connections. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct HttpTransport {
    pub(crate) http: Client,
    pub(crate) runtime: &'static Runtime,
}

impl HttpTransport {
    pub(crate) fn new(tls: ClientConfig) -> Result<Self, ClientError> {
        Self::of(Client::builder().no_proxy(), tls)
    }

    /// Like [`HttpTransport::new`], but uses the proxies that the environment names.
    pub(crate) fn with_proxies(tls: ClientConfig) -> Result<Self, ClientError> {
        Self::of(Client::builder(), tls)
    }

    fn of(builder: ClientBuilder, tls: ClientConfig) -> Result<Self, ClientError> {
        let runtime = RUNTIME
            .as_ref()
            .map_err(|error| ClientError::Setup(error.into()))?;
        let http = builder
            .tls_backend_preconfigured(tls)
            .redirect(Policy::none())
            .user_agent(concat!("stemedb/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(CONNECT_WAIT_MAX)
            .pool_idle_timeout(IDLE_MAX)
            .build()
            .map_err(|error| ClientError::Setup(error.into()))?;
        Ok(Self { http, runtime })
    }

    /// Reads a whole HTTP response body, failing if it exceeds `ANSWER_BYTES_MAX`.
    pub(crate) async fn read(&self, response: Response) -> Result<Vec<u8>, Cause> {
        Self::read_up_to(response, ANSWER_BYTES_MAX).await
    }

    /// Reads a whole HTTP response body, failing if it exceeds `bytes_max`.
    pub(crate) async fn read_up_to(
        mut response: Response,
        bytes_max: usize,
    ) -> Result<Vec<u8>, Cause> {
        // Read on the connection's thread, to avoid a thread switch for each chunk. The set ends
        // its task if the node is given up meanwhile.
        let mut reading = JoinSet::<Result<Vec<u8>, Cause>>::new();
        reading.spawn(async move {
            let mut body = Vec::new();
            while let Some(part) = response.chunk().await.map_err(without_url)? {
                if body.len() + part.len() > bytes_max {
                    return Err(format!("the response exceeds {bytes_max} bytes").into());
                }
                body.extend_from_slice(&part);
            }
            Ok(body)
        });
        reading.join_next().await.ok_or("the reader has ended")??
    }
}

/// A streamed response body. Dropping it before its end closes the connection.
pub(crate) struct BodyStream {
    /// The node that sends the body.
    pub(crate) url: String,
    parts: mpsc::Receiver<Result<Option<Bytes>, Cause>>,
    /// The unread rest of the current chunk; `None` once the body is complete.
    part: Option<Bytes>,
}

impl BodyStream {
    /// Streams a body. A read fails once no data has arrived for `silence_max`, or the client's
    /// watchdog gives the node up.
    pub(crate) fn new(
        client: NodeClient,
        mut response: Response,
        wait: NodeWait,
        silence_max: Duration,
    ) -> Self {
        let (sender, parts) = mpsc::channel(PARTS_AHEAD_MAX);
        let url = wait.url.clone();
        let runtime = client.transport.runtime;
        runtime.spawn(async move {
            loop {
                let part = tokio::select! {
                    biased;
                    () = sender.closed() => return,
                    part = client.watched(&wait, within(silence_max, response.chunk())) => part,
                };
                let is_last = !matches!(part, Ok(Some(_)));
                if sender.send(part).await.is_err() || is_last {
                    return;
                }
            }
        });
        Self {
            url,
            parts,
            part: Some(Bytes::new()),
        }
    }
}

impl Read for BodyStream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(part) = &mut self.part {
            if !part.is_empty() || buffer.is_empty() {
                return part.reader().read(buffer);
            }
            let next = self
                .parts
                .blocking_recv()
                .ok_or(io::ErrorKind::UnexpectedEof)?;
            self.part = next.map_err(|error| io::Error::other(root_cause(&*error)))?;
        }
        Ok(0)
    }
}

/// Classifies the transport error of a request to `url` that got no response.
pub(crate) fn unreached(url: &str, source: Cause) -> ClientError {
    let url = url.to_owned();
    let causes = || std::iter::successors(Some(&*source as &dyn Error), |error| cause_of(*error));
    let is_refused = |error: &io::Error| error.kind() == io::ErrorKind::ConnectionRefused;
    let request = source.downcast_ref::<reqwest::Error>();
    if request.is_some_and(reqwest::Error::is_builder) {
        match reqwest::Url::parse(&url) {
            Ok(_) => ClientError::MalformedRequest(source),
            Err(_) => ClientError::MalformedUrl { url },
        }
    } else if request.is_some_and(reqwest::Error::is_dns) {
        ClientError::UnknownHost { url, source }
    } else if causes().filter_map(|it| it.downcast_ref()).any(is_refused) {
        ClientError::NoListener { url }
    } else if let Some(error @ rustls::Error::InvalidCertificate(why)) =
        causes().find_map(|it| it.downcast_ref())
    {
        ClientError::Untrusted {
            url,
            fault: tls::fault_of(why),
            source: error.clone().into(),
        }
    } else {
        ClientError::NoAnswer {
            url,
            source: root_cause(&*source).into(),
        }
    }
}

/// Returns the innermost error's message. The outer errors only name layers of the HTTP library.
fn root_cause(error: &(dyn Error + 'static)) -> String {
    cause_of(error).map_or_else(|| error.to_string(), root_cause)
}

/// Like `Error::source`, but returns the error that an I/O error wraps, which `source` skips.
fn cause_of<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a (dyn Error + 'static)> {
    match error.downcast_ref().and_then(io::Error::get_ref) {
        Some(wrapped) => Some(wrapped),
        None => error.source(),
    }
}

pub(crate) async fn within<T>(
    wait_max: Duration,
    step: impl Future<Output = reqwest::Result<T>>,
) -> Result<T, Cause> {
    timeout(wait_max, step).await?.map_err(without_url)
}

/// Strips the URL from an error, since its query string may be long.
fn without_url(error: reqwest::Error) -> Cause {
    error.without_url().into()
}

#[cfg(test)]
mod tests {
    use crate::{ClientError, NodeClient};
    use std::io::{BufRead as _, BufReader, Read as _, Write as _};
    use std::net::{Shutdown, TcpListener};
    use std::time::Duration;

    /// Runs `ask` against a server that sends half a body, and then hangs up or falls silent.
    fn with_half_an_answer(hangs_up: bool, ask: impl FnOnce(&str)) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        std::thread::scope(|scope| {
            scope.spawn(|| {
                let (socket, _) = listener.accept().unwrap();
                let mut lines = BufReader::new(&socket).lines().map_while(Result::ok);
                lines.find(String::is_empty);
                let half = b"HTTP/1.1 200 OK\r\ncontent-length: 8\r\n\r\nhalf";
                (&socket).write_all(half).unwrap();
                if hangs_up {
                    socket.shutdown(Shutdown::Write).unwrap();
                }
                assert_eq!(lines.next(), None, "the client closes the connection");
            });
            ask(&format!("http://{}", listener.local_addr().unwrap()));
        });
    }

    #[test]
    fn half_a_body_is_never_taken_for_a_whole_one() {
        let limit = Duration::from_secs(1);
        for hangs_up in [true, false] {
            with_half_an_answer(hangs_up, |url| {
                let reply = NodeClient::with_deadline(url, limit).unwrap().get("/", &[]);
                assert!(matches!(reply, Err(ClientError::NoAnswer { .. })));
            });
            with_half_an_answer(hangs_up, |url| {
                let node = NodeClient::new(url).unwrap();
                let mut body = node.listen("/", &[], limit).unwrap();
                let mut read = Vec::new();
                body.read_to_end(&mut read).unwrap_err();
                body.read_to_end(&mut read).unwrap_err();
                assert_eq!(read, b"half");
            });
        }
    }

    #[test]
    fn a_request_that_cannot_be_sent_does_not_blame_the_node() {
        let node = NodeClient::new("http://127.0.0.1:1").unwrap();
        let reply = node.get("/v1/query", &[("subject", "a".repeat(70_000))]);
        assert!(matches!(reply, Err(ClientError::MalformedRequest(_))));
    }
}
