//! A node's shared health and activity state. This module only stores it; others act on it.

use crate::metrics::NodeMetrics;
use crate::store::damaged::DamagedParts;
use crate::store::shortages::SpaceShortages;
use ::cluster::Millis;
use ::cluster::findings::{Code, FindingSeverity, NodeFacts, OpenFiles};
use ::cluster::membership::disk_watch::DiskCondition;
use host::clock::NodeClock;
use host::lock;
use node_world::{NodeTasks, TaskEnd};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use storage::log::LogPosition;
use tokio::sync::{Notify, watch};

/// How long after its last request a node counts as idle.
const IDLE_AFTER: Duration = Duration::from_millis(500);
/// After a single-question query or single-record write, the node expects another for this long,
/// and keeps a core free of long scans.
const NEXT_SINGLE_WITHIN: Duration = Duration::from_millis(100);

/// Other nodes' verdict on this node's wall clock. A node cannot tell by itself that its clock was
/// already wrong at startup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClockReport {
    /// No report yet. No stamp is issued and no ceiling reserved, since a ceiling in the future
    /// could not be undone.
    Pending,
    /// Most nodes in the latest reports agree with the clock, or the operator accepted it.
    Right,
    /// The node is a cluster by itself, so no other node can report.
    Alone,
    /// Most nodes disagree with the clock, so no stamps are issued.
    Wrong,
}

impl ClockReport {
    /// Whether the clock may be used to issue stamps.
    pub(crate) fn is_trusted(self) -> bool {
        matches!(self, Self::Right | Self::Alone)
    }
}

/// A node's health, activity and metrics, shared by the writer, maintenance and the HTTP interface.
#[derive(Debug)]
pub(crate) struct NodeState {
    pub(crate) clock: Arc<dyn NodeClock>,
    pub(crate) metrics: NodeMetrics,
    pub(crate) damaged: DamagedParts,
    pub(crate) shortages: Arc<SpaceShortages>,
    /// Wakes the task that compacts the log.
    pub(crate) compaction_due: Notify,
    /// When this node last backed up a changed log, by the name of that snapshot.
    pub(crate) backup_changed_at_ms: Mutex<Option<u64>>,
    /// Whether members make backups, by name, where the backup task knows it better than they say.
    pub(crate) seen_backups: Mutex<BTreeMap<String, bool>>,
    clock_trouble: Mutex<Option<String>>,
    clock_word: Mutex<ClockReport>,
    /// The node's current problems, each with its message for operators.
    noticed: Mutex<BTreeMap<Code, String>>,
    /// The tasks that run as long as the node does.
    tasks: NodeTasks,
    /// For each earlier crash, the time between it and this start.
    crashes: Mutex<Vec<Millis>>,
    started: Duration,
    /// The open files at the last check; `None` if the system does not report them.
    files: Mutex<Option<OpenFiles>>,
    disk_condition: Mutex<DiskCondition>,
    /// The number of the commit that the writer is working on; `None` while it has no job.
    pending_commit: Mutex<Option<u64>>,
    /// Whether the last write found the disk full.
    lacked_room: AtomicBool,
    leaving: AtomicBool,
    /// Whether the node is leaving the cluster, and so stops only once it is drained.
    leaves_cluster: AtomicBool,
    /// The monotonic time at which the node becomes idle, unless another request arrives.
    idle_from_ms: AtomicU64,
    /// The monotonic time until which another single query or write is expected.
    single_until_ms: AtomicU64,
    /// The position up to which the index reflects the log; signals when a record was stored.
    stored: watch::Sender<LogPosition>,
    fatal: watch::Sender<Option<String>>,
}

impl NodeState {
    pub(crate) fn new(clock: Arc<dyn NodeClock>, tasks: NodeTasks, metrics: NodeMetrics) -> Self {
        let (fatal, _) = watch::channel(None);
        let clock_trouble = Mutex::new(None);
        let clock_word = Mutex::new(ClockReport::Pending);
        Self {
            tasks,
            backup_changed_at_ms: Mutex::default(),
            seen_backups: Mutex::default(),
            crashes: Mutex::default(),
            started: clock.monotonic(),
            files: Mutex::default(),
            disk_condition: Mutex::default(),
            pending_commit: Mutex::default(),
            clock,
            metrics,
            damaged: DamagedParts::default(),
            shortages: Arc::default(),
            compaction_due: Notify::new(),
            clock_trouble,
            clock_word,
            noticed: Mutex::default(),
            lacked_room: AtomicBool::new(false),
            leaving: AtomicBool::new(false),
            leaves_cluster: AtomicBool::new(false),
            idle_from_ms: AtomicU64::new(0),
            single_until_ms: AtomicU64::new(0),
            stored: watch::channel(LogPosition::START).0,
            fatal,
        }
    }

    /// The last report of other nodes on the clock.
    pub(crate) fn clock_word(&self) -> ClockReport {
        *lock(&self.clock_word)
    }

    /// Sets the last report of other nodes on the clock, and returns the one before.
    pub(crate) fn set_clock_word(&self, word: ClockReport) -> ClockReport {
        std::mem::replace(&mut *lock(&self.clock_word), word)
    }

    /// The problem with the clock, in words; `None` if it can be trusted.
    pub(crate) fn clock_trouble(&self) -> Option<String> {
        lock(&self.clock_trouble).clone()
    }

    /// Sets the problem with the clock, and logs when it begins or ends.
    pub(crate) fn set_clock_trouble(&self, trouble: Option<String>) {
        let mut known = lock(&self.clock_trouble);
        match (&*known, &trouble) {
            (None, Some(trouble)) => {
                tracing::error!(%trouble, "the clock cannot be trusted; writes are refused")
            }
            (Some(_), None) => tracing::info!("the clock can be trusted again"),
            (None, None) | (Some(_), Some(_)) => {}
        }
        *known = trouble;
    }

    /// Raises a finding with the message `what`, or clears it if `what` is `None`. Findings appear
    /// in readiness, `status`, `doctor` and the metrics.
    pub(crate) fn notice(&self, code: Code, what: Option<String>) {
        let mut noticed = lock(&self.noticed);
        let is_new = noticed.contains_key(&code) != what.is_some();
        match &what {
            Some(what) if is_new && code.severity() > FindingSeverity::Note => {
                tracing::error!(code = code.as_str(), "{what}")
            }
            Some(what) if is_new => tracing::info!(code = code.as_str(), "{what}"),
            None if is_new => tracing::info!(code = code.as_str(), "this problem is resolved"),
            Some(_) | None => {}
        }
        match what {
            Some(what) => drop(noticed.insert(code, what)),
            None => drop(noticed.remove(&code)),
        }
    }

    /// Collects the node's own health facts, excluding those about its store and other nodes.
    pub(crate) fn facts(&self) -> NodeFacts {
        let noticed = lock(&self.noticed).clone();
        let ended = self.tasks.ended().into_iter().map(|(name, end)| {
            let how = match end {
                TaskEnd::Panicked => "panicked",
                TaskEnd::Returned => "ended",
            };
            let code = match self.tasks.is_job(name) {
                true => Code::JobEnded,
                false => Code::TaskEnded,
            };
            (code, format!("the essential task `{name}` has {how}"))
        });
        let failed = self.fatal().map(|why| (Code::LogFailed, why));
        let leaving = self.is_leaving().then(|| {
            let what = match self.leaves_cluster.load(Ordering::Relaxed) {
                true => "not in the roster: the node takes no clients, and stops once drained",
                false => "stopping; still serving for a moment",
            };
            (Code::Stopping, what.to_owned())
        });
        let runs_for = Millis::from(self.clock.monotonic().saturating_sub(self.started));
        let crashes = lock(&self.crashes);
        NodeFacts {
            noticed: noticed
                .into_iter()
                .chain(self.shortages.findings())
                .chain(failed)
                .chain(leaving)
                .chain(ended)
                .collect(),
            damaged_records: self.damaged.count_awaited(),
            crashes: crashes.iter().map(|before| *before + runs_for).collect(),
            files: *lock(&self.files),
        }
    }

    /// Records earlier crashes, each as the time between it and this start.
    pub(crate) fn note_crashes(&self, crashes: Vec<Millis>) {
        *lock(&self.crashes) = crashes;
    }

    /// Notes how many files the process has open now.
    pub(crate) fn note_files(&self, files: Option<OpenFiles>) {
        *lock(&self.files) = files;
    }

    /// Whether the last write found the disk full, so that this node may lack records.
    pub(crate) fn lacked_room(&self) -> bool {
        self.lacked_room.load(Ordering::SeqCst)
    }

    /// Notes whether a write found the disk full.
    pub(crate) fn note_write(&self, lacked_room: bool) {
        self.lacked_room.store(lacked_room, Ordering::SeqCst);
        self.set_disk_full(lacked_room);
    }

    /// Whether the disk is full, by the last write or by its free space.
    pub(crate) fn disk_full(&self) -> bool {
        lock(&self.noticed).contains_key(&Code::DiskFull)
    }

    /// Raises or clears the disk-full finding and metric.
    pub(crate) fn set_disk_full(&self, full: bool) {
        let what =
            full.then(|| "the disk is full; writes are refused until there is room".to_owned());
        self.notice(Code::DiskFull, what);
        self.metrics.disk_full.set(i64::from(full));
    }

    /// Returns how promptly the disk has responded lately.
    pub(crate) fn disk_condition(&self) -> DiskCondition {
        *lock(&self.disk_condition)
    }

    /// Sets the disk's condition, and raises or clears its findings.
    pub(crate) fn set_disk_condition(&self, condition: DiskCondition) {
        let before = std::mem::replace(&mut *lock(&self.disk_condition), condition);
        let finding = |condition| match condition {
            DiskCondition::Well => None,
            DiskCondition::Slow => Some((Code::DiskSlow, "the disk took seconds to respond")),
            DiskCondition::Crawling => Some((
                Code::DiskStalled,
                "the disk keeps taking seconds to respond",
            )),
            DiskCondition::Hung => Some((Code::DiskStalled, "the disk does not respond")),
        };
        // Raise before clearing, so that no report finds the disk well in between.
        let raised = finding(condition);
        if let Some((code, what)) = raised {
            self.notice(code, Some(what.to_owned()));
        }
        if let Some((earlier, _)) = finding(before)
            && raised.is_none_or(|(code, _)| code != earlier)
        {
            self.notice(earlier, None);
        }
    }

    /// Returns the number of the commit that the writer is working on, if any.
    pub(crate) fn pending_commit(&self) -> Option<u64> {
        *lock(&self.pending_commit)
    }

    /// Notes that the writer begins the commit with this number, or has no job left.
    pub(crate) fn set_pending_commit(&self, number: Option<u64>) {
        *lock(&self.pending_commit) = number;
    }

    /// Whether the node is about to stop, and wants no more traffic.
    pub(crate) fn is_leaving(&self) -> bool {
        self.leaving.load(Ordering::Relaxed)
    }

    /// Notes that the node is about to stop.
    pub(crate) fn leave(&self) {
        self.leaving.store(true, Ordering::Relaxed);
    }

    /// Notes that the node stops once it is drained.
    pub(crate) fn leave_cluster(&self) {
        self.leaves_cluster.store(true, Ordering::Relaxed);
    }

    /// Notes a write or a query, from a client or relayed by another node.
    pub(crate) fn note_request(&self) {
        let Millis(idle_from_ms) = Millis::from(self.clock.monotonic() + IDLE_AFTER);
        self.idle_from_ms.store(idle_from_ms, Ordering::Relaxed);
    }

    /// Notes a latency-sensitive request: a query on one question, or a write of one record.
    pub(crate) fn note_single_request(&self) {
        let Millis(until_ms) = Millis::from(self.clock.monotonic() + NEXT_SINGLE_WITHIN);
        self.single_until_ms.store(until_ms, Ordering::Relaxed);
    }

    /// Whether a single-question query or single-record write arrived very recently.
    pub(crate) fn expects_single_requests(&self) -> bool {
        Millis::from(self.clock.monotonic()).0 < self.single_until_ms.load(Ordering::Relaxed)
    }

    /// Whether no request has come for a while, so that background work need not pause.
    pub(crate) fn is_idle(&self) -> bool {
        Millis::from(self.clock.monotonic()).0 >= self.idle_from_ms.load(Ordering::Relaxed)
    }

    /// Returns the time since the last request or, if there was none, since the node started.
    pub(crate) fn idle_for(&self) -> Millis {
        let idle_from = Millis(self.idle_from_ms.load(Ordering::Relaxed));
        Millis::from(self.clock.monotonic() + IDLE_AFTER) - idle_from
    }

    /// Notes the position up to which the store can be read.
    pub(crate) fn note_stored(&self, until: LogPosition) {
        self.stored
            .send_if_modified(|known| std::mem::replace(known, until) != until);
    }

    /// Signals whenever a record was stored.
    pub(crate) fn watch_stored(&self) -> watch::Receiver<LogPosition> {
        self.stored.subscribe()
    }

    /// Stops the node: it is no longer certain what its disk holds.
    pub(crate) fn stop_for_good(&self, why: String) {
        tracing::error!(%why, "stopping the node after a fatal error");
        self.fatal.send_replace(Some(why));
    }

    /// Why the node had to stop, if it had to.
    pub(crate) fn fatal(&self) -> Option<String> {
        self.fatal.borrow().clone()
    }

    /// Signals when the node has to stop.
    pub(crate) fn watch_fatal(&self) -> watch::Receiver<Option<String>> {
        self.fatal.subscribe()
    }
}
