//! An open-loop load generator: requests are due at fixed times, whether or not earlier ones have
//! completed.
//!
//! Latency is measured from when a request was due, so a stall counts against every request that it
//! delays (Tene, "How NOT to Measure Latency", 2013). One thread drives all connections, and
//! another schedules the requests. Nothing is retried.

use super::subscribers::{BenchSubscribers, listen};
use axum::body::Bytes;
use futures_util::future::{Either, join_all, select};
use host::clock::NodeClock;
use host::stop::StopRequest;
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use hyper::{Method, Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use rustix::time::{ClockId, clock_gettime};
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;
use stemedb_client::describe;
use terminal::failure::CommandFailure;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// Interval between progress callbacks.
const LOOK: Duration = Duration::from_millis(250);
/// Maximum number of characters of an error response that are reported.
const REASON_MAX: usize = 120;

/// An HTTP request that the benchmark has built and can send.
#[derive(Clone, Debug)]
pub struct PreparedRequest {
    /// Index of the request's kind in the mix.
    pub kind: usize,
    /// The request's path and query string.
    pub path: Uri,
    /// The request body.
    pub sent: RequestBodyKind,
}

/// The body of a benchmark request.
#[derive(Clone, Debug)]
pub enum RequestBodyKind {
    /// No body: the request is a query.
    Question,
    /// One claim, as JSON.
    Claim(Bytes),
    /// Several claims, one per line.
    Batch(Bytes),
}

/// The load generator's configuration: target nodes, credentials and concurrency.
#[derive(Clone, Copy, Debug)]
pub struct BenchClient<'a> {
    /// The clock that measures the latency of requests.
    pub clock: &'a dyn NodeClock,
    /// The signal that ends a benchmark run early.
    pub stop: &'a StopRequest,
    /// `host:port` of each node. Connections are assigned to the nodes round-robin.
    pub nodes: &'a [String],
    /// The value of the `Authorization` header, if any.
    pub authorization: Option<&'a str>,
    /// Maximum number of requests in flight.
    pub connections: usize,
    /// Number of queues over which requests and connections are spread, at most `connections`. With
    /// 1, any idle connection takes the next request, so a slow node gets fewer.
    pub queues: usize,
    /// Timeout of each request.
    pub answer_max: Duration,
}

/// The state of a run in progress.
struct LoadRun<'a, N> {
    client: BenchClient<'a>,
    requests: &'a [PreparedRequest],
    /// The target load, in requests per second.
    rate: u32,
    /// For each request queue: a semaphore that gains a permit whenever a request is due, and the
    /// number of the next request to send.
    queues: Vec<(Semaphore, AtomicUsize)>,
    note: N,
}

/// The duration of a run, and the client's CPU use.
#[derive(Debug)]
pub struct LoadResult {
    /// Time from the first scheduled request to the last response.
    pub took: Duration,
    /// Fraction of a core that the client used, 0 to 1. At 1, the client is the bottleneck.
    pub core_share: f64,
}

impl BenchClient<'_> {
    /// Sends `requests` at `rate` per second, while `subscribers` follow the feed. `note` receives
    /// the kind, latency and outcome of each request. `watch` is called periodically with the
    /// elapsed time, and returns whether to continue.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the async runtime cannot be started, or a subscriber cannot open the
    /// feed.
    pub fn run(
        &self,
        requests: &[PreparedRequest],
        rate: u32,
        subscribers: &BenchSubscribers,
        note: impl Fn(usize, Duration, Result<StatusCode, String>) + Sync,
        watch: impl FnMut(Duration) -> bool,
    ) -> Result<LoadResult, CommandFailure> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let queue = |first| (Semaphore::new(0), AtomicUsize::new(first));
        let run = &LoadRun {
            client: *self,
            requests,
            rate: rate.max(1),
            queues: (0..self.queues).map(queue).collect(),
            note,
        };
        let (begin, begun) = sync_channel(1);
        let (took, core_share) = std::thread::scope(|scope| {
            let client = scope.spawn(move || runtime.block_on(run.drive(subscribers, begin)));
            run.pace(&begun, watch);
            client.join().unwrap_or_else(|_panic| {
                Err(CommandFailure::Failed(
                    "the client stopped unexpectedly".to_owned(),
                ))
            })
        })?;
        Ok(LoadResult { took, core_share })
    }
}

impl<N: Fn(usize, Duration, Result<StatusCode, String>)> LoadRun<'_, N> {
    /// The time at which request `number` is due, relative to the start of the run.
    fn due_after(&self, number: usize) -> Duration {
        let nanos = u128::try_from(number)
            .unwrap_or(u128::MAX)
            .saturating_mul(1_000_000_000)
            / u128::from(self.rate);
        Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
    }

    /// Releases a permit for each request when it is due. Ends early if `watch` returns false or a
    /// stop is requested.
    fn pace(&self, begun: &Receiver<Duration>, mut watch: impl FnMut(Duration) -> bool) {
        let queues = || self.queues.iter().map(|(due, _)| due);
        let mut turns = queues().cycle();
        let Ok(begin) = begun.recv() else { return };
        let mut given = 0;
        let mut looked = Duration::ZERO;
        while given < self.requests.len() {
            let elapsed = self.client.clock.monotonic().saturating_sub(begin);
            let before = given;
            while given < self.requests.len() && self.due_after(given) <= elapsed {
                given += 1;
            }
            turns
                .by_ref()
                .take(given - before)
                .for_each(|due| due.add_permits(1));
            let is_wanted = elapsed - looked < LOOK || {
                looked = elapsed;
                watch(elapsed)
            };
            let pause = self.due_after(given).saturating_sub(elapsed).min(LOOK);
            if !is_wanted || !self.client.stop.wait(pause) {
                return queues().for_each(Semaphore::close);
            }
        }
        // A connection that gets one of these permits finds no request, and ends.
        queues().for_each(|due| due.add_permits(self.client.connections));
    }

    /// Runs all network I/O on this thread. Returns the duration and the fraction of a core used.
    async fn drive(
        &self,
        subscribers: &BenchSubscribers,
        begin: SyncSender<Duration>,
    ) -> Result<(Duration, f64), CommandFailure> {
        let listeners = (0..subscribers.count)
            .map(|number| listen(self.node(number), self.client.authorization));
        let listeners = join_all(listeners)
            .await
            .into_iter()
            .collect::<Result<Vec<_>, _>>()?;
        let clock = self.client.clock;
        let core = core_time();
        let begun = clock.monotonic();
        begin.send(begun).or(Err(CommandFailure::Failed(
            "the thread that schedules requests has ended".to_owned(),
        )))?;
        let due_after = |number| self.due_after(number);
        let received = join_all(
            listeners
                .into_iter()
                .map(|feed| subscribers.hear(feed, clock, begun, due_after)),
        );
        let sent = async {
            let connections = (0..self.client.connections).zip(self.queues.iter().cycle());
            join_all(connections.map(|(at, queue)| self.send(self.node(at), queue, begun))).await;
            let took = clock.monotonic().saturating_sub(begun);
            let share = (core_time().saturating_sub(core)).as_secs_f64()
                / took.as_secs_f64().max(f64::EPSILON);
            subscribers.settled().await;
            (took, share)
        };
        match select(pin!(sent), pin!(received)).await {
            Either::Left((done, _)) => Ok(done),
            Either::Right((_, sent)) => Ok(sent.await),
        }
    }

    fn node(&self, number: usize) -> &str {
        let nodes = self.client.nodes;
        let node = nodes.get(number % nodes.len().max(1));
        node.map_or("", String::as_str)
    }

    /// Sends the due requests of a queue on one connection, until there are no more.
    async fn send(&self, node: &str, (due, next): &(Semaphore, AtomicUsize), begun: Duration) {
        let client = &self.client;
        let mut open = None;
        while let Ok(permit) = due.acquire().await {
            permit.forget();
            let number = next.fetch_add(self.queues.len(), Ordering::Relaxed);
            let Some(request) = self.requests.get(number) else {
                return;
            };
            let asked = ask(&mut open, (node, client.authorization), request);
            let asked = timeout(client.answer_max, asked).await;
            let seconds_max = client.answer_max.as_secs();
            let answer =
                asked.unwrap_or_else(|_elapsed| Err(format!("no answer within {seconds_max} s")));
            if answer.is_err() {
                open = None;
            }
            let due = begun + self.due_after(number);
            let latency = client.clock.monotonic().saturating_sub(due);
            (self.note)(request.kind, latency, answer);
        }
    }
}

/// Sends a request, connecting first if necessary, and reads the whole response.
async fn ask(
    open: &mut Option<SendRequest<Full<Bytes>>>,
    (node, authorization): (&str, Option<&str>),
    request: &PreparedRequest,
) -> Result<StatusCode, String> {
    let mut connection = match open.take().filter(|open| !open.is_closed()) {
        Some(connection) => connection,
        None => connect(node).await?,
    };
    connection.ready().await.map_err(text)?;
    let (method, media_type, body) = match &request.sent {
        RequestBodyKind::Question => (Method::GET, None, Bytes::new()),
        RequestBodyKind::Claim(claim) => (Method::POST, Some("application/json"), claim.clone()),
        RequestBodyKind::Batch(claims) => {
            (Method::POST, Some("application/x-ndjson"), claims.clone())
        }
    };
    let head = Request::builder()
        .method(method)
        .uri(request.path.clone())
        .header(HOST, node);
    let head = media_type.into_iter().fold(head, |head, media_type| {
        head.header(CONTENT_TYPE, media_type)
    });
    let head = authorization
        .into_iter()
        .fold(head, |head, key| head.header(AUTHORIZATION, key));
    let whole = head.body(Full::new(body)).map_err(text)?;
    let answer = connection.send_request(whole).await.map_err(text)?;
    let status = answer.status();
    let body = answer.into_body().collect().await.map_err(text)?.to_bytes();
    *open = Some(connection);
    let wrong = match &request.sent {
        _ if !status.is_success() => Some(&*body),
        RequestBodyKind::Question | RequestBodyKind::Claim(_) => None,
        RequestBodyKind::Batch(..) => body
            .split(|byte| *byte == b'\n')
            .find(|line| !line.is_empty() && !is_stored(line)),
    };
    wrong.map_or(Ok(status), |line| {
        Err(format!("{status}: {}", reason(line)))
    })
}

/// Whether a line of a batch response reports its record as created or already present.
fn is_stored(line: &[u8]) -> bool {
    [
        b"\"status\":\"created\"".as_slice(),
        b"\"status\":\"exists\"",
    ]
    .into_iter()
    .any(|word| line.windows(word.len()).any(|part| part == word))
}

/// Extracts a short failure reason from an error response, without per-request details.
fn reason(problem: &[u8]) -> String {
    let known = serde_json::from_slice(problem)
        .ok()
        .and_then(|problem| describe(&problem));
    known
        .unwrap_or_else(|| String::from_utf8_lossy(problem).into_owned())
        .chars()
        .take(REASON_MAX)
        .collect()
}

/// Opens an HTTP connection, and spawns the task that drives it.
pub(crate) async fn connect(node: &str) -> Result<SendRequest<Full<Bytes>>, String> {
    let stream = TcpStream::connect(node)
        .await
        .map_err(|error| format!("{node}: {error}"))?;
    stream.set_nodelay(true).map_err(text)?;
    let (sender, connection) = handshake(TokioIo::new(stream)).await.map_err(text)?;
    tokio::spawn(connection);
    Ok(sender)
}

/// The CPU time that this thread has used.
fn core_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(
        u64::try_from(time.tv_sec).unwrap_or(0),
        u32::try_from(time.tv_nsec).unwrap_or(0),
    )
}

fn text(error: impl ToString) -> String {
    error.to_string()
}
