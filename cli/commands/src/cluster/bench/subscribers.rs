//! Subscribers that follow the feed during the writes, and measure whether every record arrives,
//! and how soon.

use super::corpus::SCHEME;
use super::counts::histogram;
use super::load::connect;
use axum::body::Bytes;
use hdrhistogram::Histogram;
use host::clock::NodeClock;
use http_body_util::{BodyExt as _, Full};
use hyper::Request;
use hyper::body::Incoming;
use hyper::header::{AUTHORIZATION, HOST};
use model::RecordId;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use terminal::failure::CommandFailure;

/// The text that precedes the id in a record's line of the feed.
const RECORD: &[u8] = b"{\"id\":\"";
/// Interval between checks, after the last write, of whether subscribers have received everything.
const LOOK: Duration = Duration::from_millis(20);
/// Number of consecutive checks without a new record after which the wait is abandoned.
const SILENT_LOOKS_MAX: u32 = 150;

/// Records, each with the number of the request that writes it.
pub(crate) type WrittenRecords = Vec<(RecordId, usize)>;

/// The feed subscribers of a run, with the records that they expect and the measured latencies.
#[derive(Debug, Default)]
pub struct BenchSubscribers {
    pub(crate) count: usize,
    /// The records that the run writes, sorted by id.
    written: WrittenRecords,
    latencies: Mutex<Option<Histogram<u64>>>,
}

impl BenchSubscribers {
    /// Creates `count` subscribers that each expect all `written` records.
    pub(crate) fn of(count: usize, mut written: WrittenRecords) -> Self {
        written.sort_unstable();
        Self {
            count,
            written,
            latencies: Mutex::default(),
        }
    }

    /// Expected number of deliveries: subscribers times records.
    pub(crate) fn expected(&self) -> u64 {
        u64::try_from(self.count * self.written.len()).unwrap_or(u64::MAX)
    }

    /// Latencies of all deliveries in microseconds, from when a record was due to be sent until a
    /// subscriber received it.
    pub(crate) fn latencies(&self) -> Histogram<u64> {
        self.lock().clone().unwrap_or_else(histogram)
    }

    /// Reads one subscriber's feed until it ends, and records each record's latency once.
    pub(crate) async fn hear(
        &self,
        mut feed: Incoming,
        clock: &dyn NodeClock,
        begun: Duration,
        due_after: impl Fn(usize) -> Duration,
    ) {
        let mut had = vec![false; self.written.len()];
        let mut rest = Vec::new();
        while let Some(Ok(frame)) = feed.frame().await {
            let Ok(bytes) = frame.into_data() else {
                continue;
            };
            rest.extend_from_slice(&bytes);
            let whole = rest
                .iter()
                .rposition(|byte| *byte == b'\n')
                .map_or(0, |end| end + 1);
            let now = clock.monotonic();
            for line in rest.drain(..whole).as_slice().split(|byte| *byte == b'\n') {
                let id = line
                    .strip_prefix(RECORD)
                    .and_then(|rest| str::from_utf8(rest.get(..64)?).ok());
                let at = id
                    .and_then(RecordId::from_hex)
                    .and_then(|id| self.position(id));
                let Some((had, number)) =
                    at.and_then(|at| Some((had.get_mut(at)?, self.written.get(at)?.1)))
                else {
                    continue;
                };
                if !std::mem::replace(had, true) {
                    let late = now.saturating_sub(begun + due_after(number)).as_micros();
                    let mut latencies = self.lock();
                    latencies
                        .get_or_insert_with(histogram)
                        .saturating_record(u64::try_from(late).unwrap_or(u64::MAX));
                }
            }
        }
    }

    fn position(&self, id: RecordId) -> Option<usize> {
        self.written
            .binary_search_by_key(&id, |(written, _)| *written)
            .ok()
    }

    /// Waits until the subscribers have received every record, or deliveries have stopped.
    pub(crate) async fn settled(&self) {
        let mut before = 0;
        let mut silent = 0;
        while before < self.expected() && silent < SILENT_LOOKS_MAX {
            tokio::time::sleep(LOOK).await;
            let now = self.lock().as_ref().map_or(0, Histogram::len);
            silent = if now > before { 0 } else { silent + 1 };
            before = now;
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<Histogram<u64>>> {
        self.latencies
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

/// Subscribes to the feed of benchmark records, starting now.
pub(crate) async fn listen(
    node: &str,
    authorization: Option<&str>,
) -> Result<Incoming, CommandFailure> {
    let failed =
        |why: String| CommandFailure::Failed(format!("cannot follow the feed of {node}: {why}"));
    let path = format!(
        "/v1/feed?format=ndjson&from=now&prefix={}",
        SCHEME.replace(':', "%3A").replace('/', "%2F")
    );
    let head = Request::get(path).header(HOST, node);
    let request = authorization
        .into_iter()
        .fold(head, |head, key| head.header(AUTHORIZATION, key))
        .body(Full::new(Bytes::new()));
    let request = request.map_err(|error| failed(error.to_string()))?;
    let mut connection = connect(node).await.map_err(failed)?;
    let answer = connection
        .send_request(request)
        .await
        .map_err(|error| failed(error.to_string()))?;
    if !answer.status().is_success() {
        return Err(failed(format!(
            "the node responded with {}",
            answer.status()
        )));
    }
    let mut feed = answer.into_body();
    // Wait for the first line, a cursor. Every record written after it will be delivered.
    feed.frame()
        .await
        .ok_or_else(|| failed("the stream ended immediately".to_owned()))?
        .map_err(|error| failed(error.to_string()))?;
    Ok(feed)
}
