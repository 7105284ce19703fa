//! The audit log: which client sent which query to this node, and which answer it got. Other
//! requests go to separate files, where alike requests of one second share an entry. The keys of
//! clients [share](shares) the space.
//!
//! No answer waits for it: entries that do not fit in its queue are counted and dropped. It is not
//! part of the claim log and is never synced explicitly. A power failure loses the entries that the
//! system had not written yet; the others stay readable.

mod search;
mod shares;

use crate::audit::files::AuditFiles;
use crate::clock::NodeClock;
use crate::metrics::NodeMetrics;
use crate::settings::Settings;
use crate::world::{BlockingWorkers, World};
use api::database::{
    AskedQuestion, AuditedAnswer, AuditedRequest, DigestedResult, PrintedIds, ServedRequest,
};
use axum::body::Bytes;
use prometheus::IntCounterVec;
pub(crate) use search::{AuditEntry, search};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use storage::disk::Disk;
use tokio::sync::mpsc;

/// The most entries that wait to be written.
const WAITING_MAX: usize = 1_024;
/// The most bytes of answers whose digest is not computed yet.
const WAITING_BYTES_MAX: usize = 32 << 20;
/// The most entries in one write.
const WRITTEN_AT_ONCE: usize = 256;
/// How long the writer collects entries after a write: waking it for each entry costs as much as
/// writing that entry.
const GATHERED: Duration = Duration::from_millis(5);
/// How often old files are removed while no queries arrive.
const SWEEP_EVERY: Duration = Duration::from_secs(3_600);
/// The folder below the data folder.
const FOLDER: &str = "audit";
/// The folder below that with the other requests.
const REQUESTS: &str = "requests";
/// They may take this part of what questions may.
const REQUESTS_PART: u64 = 4;
/// How long requests that are alike are counted as one.
const COUNTED_FOR: Duration = Duration::from_secs(1);
/// The most that are counted at once; the next ones are written first.
const COUNTED_MAX: usize = 1_024;

/// What happened, and when.
#[derive(Debug)]
enum AuditEvent {
    Question(u64, AskedQuestion),
    Request(u64, ServedRequest),
}

/// The limits of the audit log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AuditLimits {
    /// The most bytes on disk; 0 switches the audit log off.
    pub(crate) bytes_max: u64,
    /// How long entries are kept.
    pub(crate) keep: Duration,
}

impl AuditLimits {
    /// The limits from the settings.
    pub(crate) fn of(settings: &Settings) -> Self {
        let keep = Duration::from_secs(settings.audit_keep_days.saturating_mul(86_400));
        Self {
            bytes_max: settings.audit_bytes_max,
            keep,
        }
    }
}

/// Sends entries to the audit log. Clones share its queue.
#[derive(Clone, Debug)]
pub(crate) struct AuditSender {
    queue: Option<mpsc::Sender<AuditEvent>>,
    waiting_bytes: Arc<AtomicUsize>,
    counted: IntCounterVec,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) folder: PathBuf,
}

/// Writes the queued entries to disk.
#[derive(Debug)]
pub(crate) struct AuditWriter {
    queue: mpsc::Receiver<AuditEvent>,
    waiting_bytes: Arc<AtomicUsize>,
    counted: IntCounterVec,
    clock: Arc<dyn NodeClock>,
    workers: BlockingWorkers,
    audit_files: AuditFiles,
    request_files: AuditFiles,
    /// Requests that are not written yet: when the first came, and how many there were.
    requests: BTreeMap<ServedRequest, (u64, u64)>,
    /// Since when there are some.
    requests_since: Duration,
}

impl AuditSender {
    /// An audit log below `data_dir`, and its writer; no writer if the log is switched off.
    pub(crate) fn new(
        World {
            disk,
            clock,
            workers,
            ..
        }: &World,
        data_dir: &Path,
        limits: AuditLimits,
        metrics: &NodeMetrics,
    ) -> (Self, Option<AuditWriter>) {
        let (queue, waiting) = mpsc::channel(WAITING_MAX);
        let folder = data_dir.join(FOLDER);
        let waiting_bytes = Arc::default();
        let counted = metrics.readers.audit.clone();
        let is_on = limits.bytes_max > 0;
        let audit_writer = is_on.then(|| AuditWriter {
            queue: waiting,
            waiting_bytes: Arc::clone(&waiting_bytes),
            counted: counted.clone(),
            clock: Arc::clone(clock),
            workers: workers.clone(),
            audit_files: AuditFiles::new(Arc::clone(disk), folder.clone(), limits),
            request_files: AuditFiles::new(
                Arc::clone(disk),
                folder.join(REQUESTS),
                AuditLimits {
                    bytes_max: limits.bytes_max / REQUESTS_PART,
                    ..limits
                },
            ),
            requests: BTreeMap::new(),
            requests_since: Duration::ZERO,
        });
        (
            Self {
                queue: is_on.then_some(queue),
                waiting_bytes,
                counted,
                disk: Arc::clone(disk),
                folder,
            },
            audit_writer,
        )
    }

    /// Adds an entry for a query that was answered at `wall_ms`; never waits.
    pub(crate) fn note(&self, asked: AskedQuestion, wall_ms: u64) {
        let Some(queue) = &self.queue else { return };
        let bytes = length(&asked);
        let waiting = self.waiting_bytes.fetch_add(bytes, Ordering::Relaxed);
        if waiting + bytes > WAITING_BYTES_MAX
            || queue
                .try_send(AuditEvent::Question(wall_ms, asked))
                .is_err()
        {
            self.waiting_bytes.fetch_sub(bytes, Ordering::Relaxed);
            self.counted.with_label_values(&["dropped"]).inc();
        }
    }

    /// Adds another request that was answered at `wall_ms`; never waits.
    pub(crate) fn note_request(&self, served: ServedRequest, wall_ms: u64) {
        let Some(queue) = &self.queue else { return };
        if queue
            .try_send(AuditEvent::Request(wall_ms, served))
            .is_err()
        {
            self.counted.with_label_values(&["dropped"]).inc();
        }
    }

    /// The folder of the other requests.
    pub(crate) fn request_folder(&self) -> PathBuf {
        self.folder.join(REQUESTS)
    }
}

impl AuditWriter {
    /// Writes entries until all senders are dropped.
    pub(crate) async fn work(mut self) {
        let mut noted = Vec::new();
        loop {
            let wait_max = match self.requests.is_empty() {
                true => SWEEP_EVERY,
                false => COUNTED_FOR,
            };
            let arrived = self.queue.recv_many(&mut noted, WRITTEN_AT_ONCE);
            match tokio::time::timeout(wait_max, arrived).await {
                Ok(0) => return self.write_requests(),
                Ok(_) => {}
                Err(_elapsed) if !self.requests.is_empty() => {
                    self.write_requests();
                    self.workers.settle().await;
                    continue;
                }
                Err(_elapsed) => {
                    let now = self.clock.wall_ms();
                    for files in [&mut self.audit_files, &mut self.request_files] {
                        if let Err(error) = files.sweep(now) {
                            tracing::warn!(%error, "cannot remove old audit files");
                        }
                    }
                    self.workers.settle().await;
                    continue;
                }
            }
            let mut count = 0;
            let mut lines = Vec::new();
            for event in noted.drain(..) {
                let (at, asked) = match event {
                    AuditEvent::Question(at, asked) => (at, asked),
                    AuditEvent::Request(at, served) => {
                        self.count(at, served);
                        continue;
                    }
                };
                count += 1;
                self.waiting_bytes
                    .fetch_sub(length(&asked), Ordering::Relaxed);
                // Plain values can always be serialised.
                if serde_json::to_writer(&mut lines, &audited(at, asked)).is_ok() {
                    lines.push(b'\n');
                }
            }
            let written = write(&mut self.audit_files, &lines, self.clock.wall_ms());
            if self.clock.monotonic() >= self.requests_since + COUNTED_FOR {
                self.write_requests();
            }
            self.workers.settle().await;
            self.counted
                .with_label_values(&[if written { "written" } else { "dropped" }])
                .inc_by(count);
            tokio::time::sleep(GATHERED).await;
        }
    }

    fn count(&mut self, at: u64, served: ServedRequest) {
        if self.requests.len() >= COUNTED_MAX && !self.requests.contains_key(&served) {
            self.write_requests();
        }
        if self.requests.is_empty() {
            self.requests_since = self.clock.monotonic();
        }
        let (_, count) = self.requests.entry(served).or_insert((at, 0));
        *count += 1;
    }

    /// Writes the requests that were counted.
    fn write_requests(&mut self) {
        let mut requests: Vec<_> = std::mem::take(&mut self.requests).into_iter().collect();
        requests.sort_by_key(|(_, (at, _))| *at);
        let mut lines = Vec::new();
        for (served, (at, count)) in requests {
            if serde_json::to_writer(&mut lines, &audited_request(at, count, served)).is_ok() {
                lines.push(b'\n');
            }
        }
        write(&mut self.request_files, &lines, self.clock.wall_ms());
    }
}

/// Writes lines, and returns whether they are written.
fn write(files: &mut AuditFiles, lines: &[u8], now_ms: u64) -> bool {
    if lines.is_empty() {
        return true;
    }
    let written = files.write(lines, now_ms);
    if let Err(error) = &written {
        tracing::warn!(%error, "cannot write audit entries");
    }
    written.is_ok()
}

fn audited_request(at: u64, count: u64, served: ServedRequest) -> AuditedRequest {
    let ServedRequest {
        address,
        agent,
        key,
        request,
        body,
        status,
    } = served;
    AuditedRequest {
        at,
        address: address.map(|address| address.to_string()),
        agent,
        key,
        request,
        body,
        status,
        count,
    }
}

/// The bytes of the result.
fn length(asked: &AskedQuestion) -> usize {
    asked.result.iter().map(Bytes::len).sum()
}

fn audited(at: u64, asked: AskedQuestion) -> AuditedAnswer {
    let AskedQuestion {
        address,
        agent,
        key,
        question,
        subject,
        lens,
        as_of,
        ids,
        claims,
        result,
        digest,
    } = asked;
    let digested = digest.get_or_reckon(|| {
        let mut hasher = blake3::Hasher::new();
        for piece in &result {
            hasher.update(piece);
        }
        DigestedResult {
            hash: hasher.finalize().to_hex().to_string(),
            ids: PrintedIds::of(&ids),
        }
    });
    AuditedAnswer {
        at,
        address: address.map(|address| address.to_string()),
        agent,
        key,
        question,
        subject,
        lens: lens.to_owned(),
        as_of: as_of.to_string(),
        claims,
        ids: digested.ids.clone(),
        digest: digested.hash.clone(),
    }
}

mod files;
#[cfg(test)]
mod tests;
