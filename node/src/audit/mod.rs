//! The audit log: which client sent which query to this node, and which answer it got. Other
//! requests go to separate files, where identical requests within a second share an entry. Access
//! keys [share](shares) the space. An erasure [scrubs](scrub) the entries. They can also be
//! [printed](printer), and no erasure reaches that copy.
//!
//! No response waits for the audit log. Entries that do not fit in its queue are counted and
//! dropped: queries and refusals first, operator changes last. It is not part of the claim log and
//! is never synced explicitly. A power failure loses the entries that the OS had not written yet;
//! the rest stay readable.

mod printer;
mod scrub;
mod search;
mod shares;

use crate::audit::files::AuditFiles;
use crate::audit::printer::AuditPrinter;
use crate::audit::scrub::{ScrubbedEntry, scrubbed};
use crate::audit::shares::EntryKind;
use crate::metrics::NodeMetrics;
use crate::settings::Settings;
use api::database::{AskedQuestion, DigestedResult, ServedRequest};
use api_types::admin::{AuditedAnswer, AuditedRequest, PrintedIds};
use axum::body::Bytes;
use host::clock::NodeClock;
use model::RecordId;
use node_world::{BlockingWorkers, World};
use prometheus::IntCounterVec;
pub(crate) use scrub::{ErasedSubjects, SubjectDigest};
pub(crate) use search::{AuditEntry, search};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use storage::disk::Disk;
use tokio::sync::{mpsc, oneshot};

/// Queue length at which queries and refusals are dropped. For other requests it is twice this.
const WAITING_MAX: usize = 1_024;
/// Extra queue slots reserved for operator changes.
const CHANGES_WAITING_MAX: usize = 256;
/// Maximum bytes of queued query results that await hashing. Record ids may use as much again.
const WAITING_BYTES_MAX: usize = 32 << 20;
/// Maximum number of entries in one write.
const WRITTEN_AT_ONCE: usize = 256;
/// How long the writer collects entries after a write: waking it for each entry costs as much as
/// writing that entry.
const GATHERED: Duration = Duration::from_millis(5);
/// How often old files are removed while no queries arrive.
const SWEEP_EVERY: Duration = Duration::from_secs(3_600);
/// The audit log's folder inside the data folder.
const FOLDER: &str = "audit";
/// The audit log's subfolder for requests other than queries.
const REQUESTS: &str = "requests";
/// The audit log's size limit for queries, divided by this, is its limit for other requests.
const REQUESTS_PART: u64 = 4;
/// The window within which identical requests are logged once, with a count.
const COUNTED_FOR: Duration = Duration::from_secs(1);
/// Maximum number of distinct requests buffered for counting before they are flushed.
const COUNTED_MAX: usize = 1_024;
/// Maximum number of record ids in buffered requests before they are flushed.
const COUNTED_RECORDS_MAX: usize = 16_384;
/// Maximum number of record ids in one entry; fewer if they would fill over half a file.
const ENTRY_RECORDS_MAX: usize = 256;
/// The size of one record id in an audit file, in bytes.
const PRINTED_ID_BYTES: u64 = 67;
/// Buffer space reserved for a typical entry.
const LINE_BYTES: usize = 1 << 10;

/// A message to the audit writer: a query or request with its time, or an order to scrub.
#[derive(Debug)]
enum AuditEvent {
    Question(u64, AskedQuestion),
    Request(u64, ServedRequest),
    Scrub(ScrubOrder),
}

/// The subjects to scrub from the log, and a channel that signals completion.
type ScrubOrder = (ErasedSubjects, oneshot::Sender<()>);

/// A group of identical requests that is not written yet.
#[derive(Debug)]
struct CountedRequests {
    /// The time of the first request, in Unix milliseconds.
    at: u64,
    count: u64,
    records: Vec<RecordId>,
}

/// The audit log's maximum size and age, and whether entries also go to stdout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AuditLimits {
    /// Maximum bytes on disk; 0 disables the files.
    pub(crate) bytes_max: u64,
    /// How long entries are kept.
    pub(crate) keep: Duration,
    /// Whether entries also go to standard output.
    pub(crate) is_printed: bool,
}

impl AuditLimits {
    /// Reads the audit log's limits from the `audit_*` settings.
    pub(crate) fn of(settings: &Settings) -> Self {
        let keep = Duration::from_secs(settings.audit_keep_days.saturating_mul(86_400));
        Self {
            bytes_max: settings.audit_bytes_max,
            keep,
            is_printed: settings.audit_stdout,
        }
    }
}

/// Sends entries to the audit log. Clones share its queue.
#[derive(Clone, Debug)]
pub(crate) struct AuditSender {
    queue: mpsc::Sender<AuditEvent>,
    is_on: bool,
    waiting_bytes: Arc<AtomicUsize>,
    counted: IntCounterVec,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) folder: PathBuf,
}

/// Writes queued audit log entries to disk.
#[derive(Debug)]
pub(crate) struct AuditWriter {
    queue: mpsc::Receiver<AuditEvent>,
    waiting_bytes: Arc<AtomicUsize>,
    counted: IntCounterVec,
    clock: Arc<dyn NodeClock>,
    workers: BlockingWorkers,
    audit_files: AuditFiles,
    request_files: AuditFiles,
    has_files: bool,
    printer: Option<AuditPrinter>,
    /// Buffered requests, keyed by the request without its count and record ids.
    requests: BTreeMap<ServedRequest, CountedRequests>,
    /// Total number of record ids in `requests`.
    counted_records: usize,
    /// When the oldest buffered request arrived, by the monotonic clock.
    requests_since: Duration,
    /// Pending requests to remove erased data from the audit files.
    scrubs: Vec<ScrubOrder>,
    /// Whether files from an earlier release may hold search terms. True until the first scrub.
    may_have_words: bool,
}

impl AuditSender {
    /// Creates the sender and writer of an audit log in `data_dir`. If files are disabled, the
    /// writer still scrubs existing ones.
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
    ) -> (Self, AuditWriter) {
        let (queue, waiting) = mpsc::channel(2 * WAITING_MAX + CHANGES_WAITING_MAX);
        let folder = data_dir.join(FOLDER);
        let key_file = data_dir.join(node_transport::identity::FILE);
        let files =
            |folder, limits| AuditFiles::new(Arc::clone(disk), folder, limits).requiring(&key_file);
        let waiting_bytes = Arc::default();
        let counted = metrics.readers.audit.clone();
        let has_files = limits.bytes_max > 0;
        let printer = limits.is_printed.then(|| {
            AuditPrinter::to_stdout(counted.with_label_values(&["unprinted"]))
                .inspect_err(|error| tracing::error!(%error, "cannot print the audit log"))
        });
        let printer = printer.and_then(Result::ok);
        let is_on = has_files || printer.is_some();
        let audit_writer = AuditWriter {
            queue: waiting,
            waiting_bytes: Arc::clone(&waiting_bytes),
            counted: counted.clone(),
            clock: Arc::clone(clock),
            workers: workers.clone(),
            audit_files: files(folder.clone(), limits),
            request_files: files(
                folder.join(REQUESTS),
                AuditLimits {
                    bytes_max: limits.bytes_max / REQUESTS_PART,
                    ..limits
                },
            ),
            has_files,
            printer,
            requests: BTreeMap::new(),
            counted_records: 0,
            requests_since: Duration::ZERO,
            scrubs: Vec::new(),
            may_have_words: true,
        };
        (
            Self {
                queue,
                is_on,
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
        let bytes = (length(&asked), WAITING_BYTES_MAX);
        self.send(AuditEvent::Question(wall_ms, asked), WAITING_MAX, bytes);
    }

    /// Adds an entry for a non-query request that was served at `wall_ms`; never waits.
    pub(crate) fn note_request(&self, served: ServedRequest, wall_ms: u64) {
        let (waiting_max, bytes_max) = match EntryKind::of(&served.request, served.status) {
            EntryKind::Refusal => (WAITING_MAX, 2 * WAITING_BYTES_MAX),
            EntryKind::Records | EntryKind::Other => (2 * WAITING_MAX, 2 * WAITING_BYTES_MAX),
            EntryKind::Change => (usize::MAX, usize::MAX),
        };
        let bytes = (size_of_val(served.records.as_slice()), bytes_max);
        self.send(AuditEvent::Request(wall_ms, served), waiting_max, bytes);
    }

    /// Queues an event, or drops it if the queue is over `waiting_max` entries or `bytes_max`
    /// bytes.
    fn send(&self, event: AuditEvent, waiting_max: usize, (bytes, bytes_max): (usize, usize)) {
        if !self.is_on {
            return;
        }
        let waiting = self.queue.max_capacity() - self.queue.capacity();
        let waiting_bytes = self.waiting_bytes.fetch_add(bytes, Ordering::Relaxed);
        if waiting >= waiting_max
            || waiting_bytes + bytes > bytes_max
            || self.queue.try_send(event).is_err()
        {
            self.waiting_bytes.fetch_sub(bytes, Ordering::Relaxed);
            self.counted.with_label_values(&["dropped"]).inc();
        }
    }

    /// Removes search terms and these subjects' names from all existing entries, and returns
    /// whether that succeeded. Reads all audit files; if `subjects` is empty, only on the first
    /// call.
    pub(crate) async fn scrub(&self, subjects: ErasedSubjects) -> bool {
        let (reply, done) = oneshot::channel();
        let sent = self.queue.send(AuditEvent::Scrub((subjects, reply))).await;
        sent.is_ok() && done.await.is_ok()
    }

    /// Returns the folder that logs requests other than queries.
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
                Ok(0) => break,
                Ok(_) => {}
                Err(_elapsed) if !self.requests.is_empty() => {
                    self.write_requests();
                    self.workers.settle().await;
                    continue;
                }
                Err(_elapsed) if !self.has_files => continue,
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
            self.take(noted.drain(..));
            while let Some((subjects, reply)) = self.scrubs.pop() {
                match self.scrub(&subjects) {
                    Ok(()) => reply.send(()).unwrap_or_default(), // the caller may have left
                    Err(error) => tracing::warn!(%error, "cannot scrub the audit files"),
                }
            }
            self.workers.settle().await;
            tokio::time::sleep(GATHERED).await;
        }
        self.write_requests();
        if let Some(printer) = self.printer {
            printer.finish();
        }
    }

    /// Writes query entries immediately, and buffers other requests to count duplicates.
    fn take(&mut self, events: impl IntoIterator<Item = AuditEvent>) {
        let mut count = 0;
        let mut lines = Vec::new();
        for event in events {
            match event {
                AuditEvent::Question(at, asked) => {
                    count += 1;
                    self.waiting_bytes
                        .fetch_sub(length(&asked), Ordering::Relaxed);
                    push_line(&mut lines, &audited(at, asked));
                }
                AuditEvent::Request(at, served) => self.count(at, served),
                AuditEvent::Scrub(order) => self.scrubs.push(order),
            }
        }
        if let Some(printer) = &self.printer {
            printer.print("question", &lines);
        }
        let written = !self.has_files || write(&mut self.audit_files, &lines, self.clock.wall_ms());
        if self.clock.monotonic() >= self.requests_since + COUNTED_FOR {
            self.write_requests();
        }
        self.counted
            .with_label_values(&[if written { "written" } else { "dropped" }])
            .inc_by(count);
    }

    fn scrub(&mut self, subjects: &ErasedSubjects) -> io::Result<()> {
        if subjects.is_empty() && !self.may_have_words {
            return Ok(());
        }
        self.write_requests();
        self.scrub_files::<AuditedAnswer>(|this| &mut this.audit_files, subjects)?;
        self.scrub_files::<AuditedRequest>(|this| &mut this.request_files, subjects)?;
        self.may_have_words = false;
        Ok(())
    }

    fn scrub_files<Entry: ScrubbedEntry>(
        &mut self,
        files: fn(&mut Self) -> &mut AuditFiles,
        subjects: &ErasedSubjects,
    ) -> io::Result<()> {
        for sheet in files(self).to_rewrite()? {
            files(self).rewrite(sheet, |lines| scrubbed::<Entry>(lines, subjects))?;
            // Drain the queue between files, so that it does not overflow.
            let waiting = (0..self.queue.len()).map_while(|_| self.queue.try_recv().ok());
            let waiting: Vec<_> = waiting.collect();
            self.take(waiting);
        }
        Ok(())
    }

    fn count(&mut self, at: u64, mut served: ServedRequest) {
        let count = std::mem::take(&mut served.count);
        let records = std::mem::take(&mut served.records);
        self.waiting_bytes
            .fetch_sub(size_of_val(records.as_slice()), Ordering::Relaxed);
        let has_room = self.requests.len() < COUNTED_MAX || self.requests.contains_key(&served);
        if !has_room || self.counted_records >= COUNTED_RECORDS_MAX {
            self.write_requests();
        }
        if self.requests.is_empty() {
            self.requests_since = self.clock.monotonic();
        }
        self.counted_records += records.len();
        let counted = self.requests.entry(served).or_insert(CountedRequests {
            at,
            count: 0,
            records: Vec::new(),
        });
        counted.count += count;
        counted.records.extend(records);
    }

    /// Flushes the buffered requests with their counts.
    fn write_requests(&mut self) {
        let mut requests: Vec<_> = std::mem::take(&mut self.requests).into_iter().collect();
        self.counted_records = 0;
        requests.sort_by_key(|(_, counted)| counted.at);
        let fitting = self.request_files.file_bytes_max() / 2 / PRINTED_ID_BYTES;
        let fitting = usize::try_from(fitting).ok().filter(|_| self.has_files);
        let fitting = fitting.unwrap_or(usize::MAX);
        let mut lines = Vec::new();
        for (served, CountedRequests { at, count, records }) in requests {
            let mut entry = audited_request(at, count, served);
            if records.is_empty() {
                push_line(&mut lines, &entry);
            }
            for some in records.chunks(fitting.clamp(1, ENTRY_RECORDS_MAX)) {
                entry.records = some.iter().map(ToString::to_string).collect();
                push_line(&mut lines, &entry);
                entry.count = 0;
            }
        }
        if let Some(printer) = &self.printer {
            printer.print("request", &lines);
        }
        if self.has_files {
            write(&mut self.request_files, &lines, self.clock.wall_ms());
        }
    }
}

fn push_line(lines: &mut Vec<u8>, entry: &impl serde::Serialize) {
    lines.reserve(LINE_BYTES);
    // Plain values can always be serialised.
    if serde_json::to_writer(&mut *lines, entry).is_ok() {
        lines.push(b'\n');
    }
}

/// Writes lines, logging any error. Returns whether the write succeeded.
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
        ..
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
        records: Vec::new(),
    }
}

/// Returns the size of a query's result in bytes.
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
        lens_version,
        as_of,
        ids,
        claims,
        is_aliased,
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
        lens_version,
        aliased: Some(is_aliased),
    }
}

mod files;
#[cfg(test)]
mod tests;
