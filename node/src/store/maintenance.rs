//! The background work of a node: preparing segments, rebuilding and checking the index, scrubbing,
//! measuring its folders. It is done in bounded steps, one after the other, so it delays a write by
//! one step at most. There is a pause after each step, unless a caller waits for the work, or soon
//! will. The check after a crash pauses only while the node serves requests.

use crate::store::loss_watch::LossWatch;
use crate::store::rebuild_pace::RebuildPace;
use crate::store::shortages::shortage_of;
use crate::store::state::NodeState;
use crate::store::writer::WriterJob;
use ::cluster::throttle::BackgroundWork;
use model::{Home, RecordId};
use node_world::BlockingWorkers;
use node_world::open_files;
use std::collections::BTreeSet;
use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use storage::disk::Disk;
use storage::log::{DamageKind, LogDamage, LogPosition, SpareJob};
use storage::space::DiskWork;
use storage::store::{IdLookup, StoreMaintenance, StoreReader};
use tokio::sync::mpsc::error::TryRecvError;
use tokio::sync::mpsc::{Receiver, WeakSender};

/// Maximum number of damaged log ranges remembered as holding no needed record. Any others are
/// examined in every pass.
const HEALED_MAX: usize = 4_096;
/// Interval between routine checks of the index against the log.
const COMPARED_EVERY: Duration = Duration::from_secs(24 * 3_600);
/// How often an idle worker polls for work.
const PERIOD: Duration = Duration::from_millis(250);
/// Number of polling periods between measurements, which makes one per second.
const PERIODS_A_ROUND: u64 = 4;
/// How many bytes of the log are scrubbed at a time: this takes a millisecond, so it hardly delays
/// requests.
const SCRUBBED_AT_ONCE: u64 = 256 << 10;
/// Maximum lag that the scrubber tries to catch up on.
const SCRUB_BEHIND_MAX: Duration = Duration::from_secs(2);

/// Runs a store's background work: preparing segments, rebuilding the index and scrubbing the log.
#[derive(Debug)]
pub(crate) struct MaintenanceWorker {
    pub(crate) maintenance: StoreMaintenance,
    pub(crate) reader: StoreReader,
    pub(crate) state: Arc<NodeState>,
    /// Sends jobs to the store's writer task. It is weak so that the writer ends once all other
    /// senders are dropped.
    pub(crate) writer: WeakSender<WriterJob>,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) workers: BlockingWorkers,
    pub(crate) wal_dir: PathBuf,
    pub(crate) db_dir: PathBuf,
    /// The rate at which the log is re-read to find damage; 0 disables scrubbing.
    pub(crate) scrub_bytes_per_second: u64,
    /// How many bytes are due to be scrubbed, and when that was computed.
    pub(crate) to_scrub: (u64, Duration),
    /// How fast the index is being rebuilt.
    pub(crate) rebuild: RebuildPace,
    /// The next segment, while it is being prepared.
    pub(crate) spare: Option<SpareJob>,
    /// When the index was last compared with the log, or the node started.
    pub(crate) compared_at: Duration,
    /// Damaged log ranges that hold no needed record: segment, generation, start and end.
    pub(crate) healed: BTreeSet<(u32, u32, u32, u32)>,
    /// Damage found while opening the log and not yet examined. Its records are requested from
    /// other nodes without waiting for the scrubber.
    pub(crate) found_at_start: Vec<LogDamage>,
    pub(crate) losses: LossWatch,
    /// Whether a disk was below its reserve in the last round.
    pub(crate) was_short_of_space: bool,
}

impl MaintenanceWorker {
    /// Runs the store's background maintenance until the writer task has ended.
    pub(crate) async fn work(mut self, mut spares: Receiver<SpareJob>) {
        let mut period: u64 = 0;
        let mut rounded_at = self.state.clock.monotonic();
        let mut pause = Duration::ZERO; // continue a rebuild begun while opening at once
        loop {
            match next(&mut spares, pause).await {
                MaintenanceStep::Prepare(job) => self.spare = Some(job),
                MaintenanceStep::Look => {
                    let began = self.state.clock.monotonic();
                    let busy = self.step();
                    let now = self.state.clock.monotonic();
                    pause = match busy {
                        true if self.is_urgent() => Duration::ZERO,
                        true if self.state.is_idle() && self.reader.checking() => Duration::ZERO,
                        true => BackgroundWork::Maintenance.rest_after(now.saturating_sub(began)),
                        false => PERIOD,
                    };
                    // Work that is not urgent may take hours: check clocks and disks meanwhile.
                    if !busy || (!self.is_urgent() && now.saturating_sub(rounded_at) >= PERIOD) {
                        (period, rounded_at) = (period + 1, now);
                        self.round(period);
                    }
                }
                MaintenanceStep::End => return,
            }
            self.workers.settle().await;
        }
    }

    /// Does one step of the work on log and index. Returns whether there is more.
    fn step(&mut self) -> bool {
        // While an index that every request needs is being built, nothing is written, so the next
        // segment can wait.
        if !self.maintenance.is_urgent()
            && let Some(mut spare) = self.spare.take()
        {
            match spare.step() {
                Ok(true) => self.spare = Some(spare),
                Ok(false) => {}
                Err(error) => {
                    let error = &error as &dyn Error;
                    tracing::warn!(
                        error,
                        "cannot prepare the next log segment early; it will be created when needed"
                    );
                }
            }
            return true;
        }
        self.foretell_rebuild();
        let stepped = self.maintenance.step();
        let shortage = shortage_of(&stepped);
        self.state.shortages.set(DiskWork::IndexRebuild, shortage);
        if shortage.is_some() {
            self.rebuild.end();
            self.maintenance.expect_rebuilt_in(None);
            return false;
        }
        let busy = stepped.unwrap_or_else(|error| {
            tracing::error!(
                error = &error as &dyn Error,
                "the index cannot be rebuilt now; trying again"
            );
            false
        });
        self.losses.look();
        (self.found_at_start).extend(self.state.damaged.take_suspected());
        if !busy && !self.found_at_start.is_empty() {
            let mut found = std::mem::take(&mut self.found_at_start);
            // Records of missing segments come back by anti-entropy with the other owners, and much
            // faster.
            found.retain(|damage| damage.kind != DamageKind::SegmentMissing);
            self.note_unreadable(&found);
        }
        busy || self.scrub()
    }

    /// Publishes how long the rebuild will take, for callers that wait for the index.
    fn foretell_rebuild(&mut self) {
        if self.maintenance.is_urgent() {
            let now = self.state.clock.monotonic();
            let left = self.rebuild.seconds_left(self.maintenance.progress(), now);
            self.maintenance.expect_rebuilt_in(left);
        } else {
            self.rebuild.end();
        }
    }

    /// Whether maintenance should run without pausing, because a caller waits for its next step or
    /// soon will.
    fn is_urgent(&self) -> bool {
        self.maintenance.is_urgent() || self.spare.as_ref().is_some_and(SpareJob::is_late)
    }

    fn round(&mut self, period: u64) {
        if let Some(writer) = self.writer.upgrade() {
            // If the queue is full, the writer is busy and checks the clock anyway.
            writer.try_send(WriterJob::CheckClock).ok();
        }
        // A write can also fail above the reserve, as under a quota. Only a write clears that.
        let is_short = self.reader.is_short_of_space();
        if is_short || self.was_short_of_space {
            self.state.set_disk_full(is_short);
        }
        self.was_short_of_space = is_short;
        self.losses
            .check_folder(period.is_multiple_of(PERIODS_A_ROUND));
        if period.is_multiple_of(PERIODS_A_ROUND) {
            let now = self.state.clock.monotonic();
            let (left, since) = self.to_scrub;
            let millis = now.saturating_sub(since).min(SCRUB_BEHIND_MAX).as_millis();
            let due = u128::from(self.scrub_bytes_per_second) * millis / 1_000;
            self.to_scrub = (left.max(u64::try_from(due).unwrap_or(u64::MAX)), now);
            self.measure();
            if self.state.shortages.has_any() || is_short {
                self.maintenance.remove_unused_index();
            }
            self.compare();
        }
    }

    /// Starts to compare the index with the log, if that is due.
    fn compare(&mut self) {
        let counted = &self.state.metrics.index_checks;
        counted.inc_by(self.maintenance.checks().saturating_sub(counted.get()));
        let now = self.state.clock.monotonic();
        if now.saturating_sub(self.compared_at) >= COMPARED_EVERY {
            self.compared_at = now;
            self.maintenance.check_again();
        }
    }

    /// Scrubs the next piece of the log, if the rate limit allows. Returns whether more is due.
    fn scrub(&mut self) -> bool {
        let (left, _) = &mut self.to_scrub;
        if *left == 0 {
            return false;
        }
        match self.maintenance.scrub(SCRUBBED_AT_ONCE.min(*left)) {
            Ok(scrubbed) => {
                // A short log is read once a second, not again and again.
                *left = if scrubbed.finished {
                    0
                } else {
                    left.saturating_sub(scrubbed.bytes.max(1))
                };
                let metrics = &self.state.metrics;
                metrics.scrub_bytes.inc_by(scrubbed.bytes);
                metrics.scrub_passes.inc_by(u64::from(scrubbed.finished));
                metrics.scrub_damaged_found(
                    scrubbed.damages.len() + scrubbed.misnamed.len(),
                    scrubbed.finished,
                );
                self.note_unreadable(&scrubbed.damages);
                for (position, home, id) in scrubbed.misnamed {
                    self.note_misnamed(position, home, id);
                }
            }
            Err(error) => {
                self.to_scrub.0 = 0;
                tracing::error!(
                    error = &error as &dyn Error,
                    "the scrubber cannot read the log"
                );
            }
        }
        self.to_scrub.0 > 0
    }

    /// Notes the unreadable records in damaged log ranges, so that they are requested from other
    /// nodes. Every pass finds a range again until it is compacted, so only changes are logged.
    fn note_unreadable(&mut self, damages: &[LogDamage]) {
        for damage in damages {
            let place = (damage.segment, damage.generation, damage.from, damage.to);
            if self.healed.contains(&place) {
                self.maintenance.mend(damage);
                continue;
            }
            match self.maintenance.unreadable_in(damage) {
                Ok(found) if found.is_empty() && self.healed.len() < HEALED_MAX => {
                    tracing::warn!(
                        %damage,
                        "the log has a damaged range, but the index lists no record there; \
                         compaction will remove it"
                    );
                    self.healed.insert(place);
                }
                Ok(found) => {
                    let records = self.state.damaged.note(found);
                    if records > 0 {
                        tracing::error!(
                            %damage,
                            records,
                            "the log is damaged; the records there are not served until repaired"
                        );
                    }
                }
                Err(error) => {
                    tracing::warn!(
                        error = &error as &dyn Error,
                        "cannot determine yet which records are damaged"
                    )
                }
            }
        }
        self.state.metrics.set_damaged(self.state.damaged.count());
    }

    /// Notes a record that does not hash to its id, unless an intact copy has replaced it.
    fn note_misnamed(&self, position: LogPosition, home: Home, id: RecordId) {
        let is_replaced = matches!(
            self.reader.get(&id),
            Ok(IdLookup::Found(_) | IdLookup::Erased(_))
        );
        if !is_replaced && self.state.damaged.note([(home, id)]) > 0 {
            tracing::error!(
                %position,
                %id,
                "the scrubber found a record that does not hash to its id; it is not served"
            );
        }
    }

    fn measure(&self) {
        if matches!(self.workers, BlockingWorkers::Threads) {
            self.state.note_files(open_files::count());
        }
        for (part, folder) in [("log", &self.wal_dir), ("index", &self.db_dir)] {
            let bytes =
                i64::try_from(self.disk.used_bytes(folder).unwrap_or(0)).unwrap_or(i64::MAX);
            self.state
                .metrics
                .disk_bytes
                .with_label_values(&[part])
                .set(bytes);
            if let Ok(room) = self.disk.room(folder) {
                let whole = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
                self.state
                    .metrics
                    .disk_free
                    .with_label_values(&[part])
                    .set(whole(room.free_bytes));
                self.state
                    .metrics
                    .disk_size
                    .with_label_values(&[part])
                    .set(whole(room.size_bytes));
            }
        }
    }
}

/// The next action of the store's maintenance worker.
enum MaintenanceStep {
    /// Prepare the next log segment, as the writer requested.
    Prepare(SpareJob),
    /// Check whether any maintenance is due.
    Look,
    /// Stop, because the writer has ended.
    End,
}

/// Waits up to `pause` for a request from the writer.
async fn next(spares: &mut Receiver<SpareJob>, pause: Duration) -> MaintenanceStep {
    if pause.is_zero() {
        tokio::task::yield_now().await; // when run inline, let other tasks proceed
        return match spares.try_recv() {
            Ok(job) => MaintenanceStep::Prepare(job),
            Err(TryRecvError::Empty) => MaintenanceStep::Look,
            Err(TryRecvError::Disconnected) => MaintenanceStep::End,
        };
    }
    match tokio::time::timeout(pause, spares.recv()).await {
        Ok(Some(job)) => MaintenanceStep::Prepare(job),
        Ok(None) => MaintenanceStep::End,
        Err(_) => MaintenanceStep::Look,
    }
}
