//! Requests at a steady rate, sent by the open loop of `stemedb cluster bench`.
//!
//! Each request is assigned to a connection, and thus a node, in advance. A stalled node therefore
//! delays its full share of the requests.

use super::claims::{LoadQuestion, SignedClaim};
use super::now;
use super::wire::host;
use commands::cluster::bench::{BenchClient, BenchSubscribers, PreparedRequest, RequestBodyKind};
use hdrhistogram::Histogram;
use host::clock::SystemClock;
use host::stop::StopRequest;
use hyper::StatusCode;
use std::ops::Range;
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// Request kind: a query about one question.
pub const READ: usize = 0;
/// Request kind: a `POST /v1/assert` of a new claim.
pub const WRITE: usize = 1;
/// A rate at which all requests are due at once, so that each connection sends as fast as it can.
pub const UNPACED: u32 = u32::MAX;
/// The number of claims in one request of a bulk import.
const BATCH_CLAIMS: usize = 2_000;

/// The outcome of one request.
#[derive(Debug)]
pub struct SentRequest {
    /// [`READ`] or [`WRITE`].
    pub kind: usize,
    /// The scheduled send time.
    pub due: Instant,
    /// Time from `due` to the response, in microseconds.
    pub latency_us: u64,
    /// The error, or `None` if the request succeeded.
    pub failure: Option<String>,
}

/// Prepared requests that are sent at a steady rate, without retries.
#[derive(Debug)]
pub struct SteadyRequests {
    requests: Vec<PreparedRequest>,
    connections: usize,
    authorization: Option<String>,
}

impl SteadyRequests {
    /// Alternates writes of `claims` with `authority` queries about `questions`.
    pub fn of(questions: &[LoadQuestion], claims: &[SignedClaim]) -> Self {
        let pairs = claims.iter().map(write).zip(reads(questions));
        Self::new(pairs.flat_map(<[_; 2]>::from), 40)
    }

    /// One write for each claim, spread over `connections`.
    pub fn writes(claims: &[SignedClaim], connections: usize) -> Self {
        Self::new(claims.iter().map(write), connections)
    }

    /// One `authority` query for each question, over a single connection.
    pub fn queries(questions: &[LoadQuestion]) -> Self {
        Self::new(reads(questions).take(questions.len()), 1)
    }

    /// A bulk import of `claims`, over four connections.
    pub fn batches(claims: &[SignedClaim]) -> Self {
        Self::new(claims.chunks(BATCH_CLAIMS).map(batch), 4)
    }

    fn new(requests: impl Iterator<Item = PreparedRequest>, connections: usize) -> Self {
        Self {
            requests: requests.collect(),
            connections,
            authorization: None,
        }
    }

    /// Adds an access key to every request.
    pub fn with_key(mut self, token: &str) -> Self {
        self.authorization = Some(format!("Bearer {token}"));
        self
    }

    /// Sends `rate` requests per second to `urls` while `work` runs. Returns their outcomes in
    /// scheduled order, and the result of `work`. Panics if the requests run out first.
    pub fn send_during<T>(
        &self,
        urls: &[String],
        rate: u32,
        work: impl FnOnce() -> T,
    ) -> (Vec<SentRequest>, T) {
        let stop = StopRequest::default();
        std::thread::scope(|scope| {
            let client = scope.spawn(|| self.send(urls, rate, &stop));
            let done = work();
            stop.ask();
            let sent = client.join().unwrap();
            assert!(sent.len() < self.requests.len(), "the requests ran out");
            (sent, done)
        })
    }

    /// Sends all requests to `url`, at `rate` per second. Returns the latencies in microseconds, or
    /// the first error.
    pub fn send_all(&self, url: &str, rate: u32) -> Result<Histogram<u64>, String> {
        let begun = now();
        let sent = self.send(&[url.to_owned()], rate, &StopRequest::default());
        match sent.iter().find_map(|sent| sent.failure.clone()) {
            Some(failure) => Err(failure),
            None => Ok(latencies(&sent, &(begun..now()), None)),
        }
    }

    fn send(&self, urls: &[String], rate: u32, stop: &StopRequest) -> Vec<SentRequest> {
        let client = BenchClient {
            clock: &SystemClock::start(),
            stop,
            nodes: &Vec::from_iter(urls.iter().map(|url| host(url).to_owned())),
            authorization: self.authorization.as_deref(),
            connections: self.connections,
            queues: self.connections,
            answer_max: Duration::MAX,
        };
        let sent = Mutex::new(Vec::with_capacity(self.requests.len()));
        let note = |kind, latency: Duration, answer: Result<StatusCode, String>| {
            // A write may get 200 (already stored) if the node retried it with a newer placement
            // table.
            let failure = match answer {
                Ok(StatusCode::OK) => None,
                Ok(StatusCode::CREATED) if kind == WRITE => None,
                Ok(status) => Some(status.to_string()),
                Err(reason) => Some(reason),
            };
            sent.lock().unwrap().push(SentRequest {
                kind,
                due: now() - latency,
                latency_us: u64::try_from(latency.as_micros()).unwrap(),
                failure,
            });
        };
        let nobody = BenchSubscribers::default();
        let ran = client.run(&self.requests, rate, &nobody, note, |_| true);
        ran.unwrap();
        let mut sent = sent.into_inner().unwrap();
        sent.sort_by_key(|sent| sent.due);
        sent
    }
}

/// Collects the latencies, in microseconds, of successful requests scheduled in `within`. A `kind`
/// of `None` selects both reads and writes.
pub fn latencies(
    sent: &[SentRequest],
    within: &Range<Instant>,
    kind: Option<usize>,
) -> Histogram<u64> {
    let mut all = Histogram::new(3).unwrap();
    for sent in sent {
        let is_meant = within.contains(&sent.due) && kind.is_none_or(|kind| kind == sent.kind);
        if is_meant && sent.failure.is_none() {
            all.record(sent.latency_us).unwrap();
        }
    }
    all
}

fn write(claim: &SignedClaim) -> PreparedRequest {
    PreparedRequest {
        kind: WRITE,
        path: "/v1/assert".parse().unwrap(),
        sent: RequestBodyKind::Claim(claim.line.clone().into()),
    }
}

fn batch(claims: &[SignedClaim]) -> PreparedRequest {
    let lines = Vec::from_iter(
        claims
            .iter()
            .flat_map(|claim| [claim.line.as_slice(), b"\n"]),
    );
    PreparedRequest {
        kind: WRITE,
        path: "/v1/records".parse().unwrap(),
        sent: RequestBodyKind::Batch(lines.concat().into()),
    }
}

/// Yields queries that cycle endlessly through `questions`. The stride is coprime to their count,
/// so all are visited and consecutive queries are far apart.
fn reads(questions: &[LoadQuestion]) -> impl Iterator<Item = PreparedRequest> {
    let count = questions.len();
    let mut steps = [7919, 6101, 4001, 1].into_iter();
    let step = steps.find(|step| !count.is_multiple_of(*step)).unwrap_or(1);
    let scrambled = (0..).filter_map(move |number| questions.get(number * step % count));
    scrambled.map(move |question| PreparedRequest {
        kind: READ,
        path: question.path("/v1/query?lens=authority").parse().unwrap(),
        sent: RequestBodyKind::Question,
    })
}
