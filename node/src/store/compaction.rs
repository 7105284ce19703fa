//! Sweeps erased records, compacts the log and purges the store, in the background or on an
//! operator's order: a small step, then a pause, so that clients hardly notice.

use crate::store::blocking_pool::BlockingPool;
use crate::store::local::LocalStore;
use crate::store::shortages::shortage_of;
use crate::store::state::NodeState;
use crate::store::writer::WriterJob;
use ::cluster::findings::Code;
use ::cluster::throttle::BackgroundWork;
use api::database::ReadError;
use api_types::admin::CompactionReport;
use host::{chain, lock};
use node_world::{BlockingWorkers, BrokenWork};
use std::error::Error;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use storage::log::SegmentCompaction;
use storage::space::{DiskWork, SpaceShortage};
use storage::store::{
    self, CompactionBacklog, CompactionScope, StoreError, StoreMaintenance, StoreReader,
};
use tokio::sync::mpsc::WeakSender;
use tokio::sync::oneshot;

/// Interval between checks for a segment to compact, unless one is requested sooner.
const EVERY: Duration = Duration::from_secs(15);

/// Runs a node's compactions and purges, one at a time.
#[derive(Debug)]
pub(crate) struct Compactor {
    maintenance: Arc<Mutex<StoreMaintenance>>,
    reader: StoreReader,
    /// It is weak so that the writer ends once all other senders are dropped.
    writer: WeakSender<WriterJob>,
    /// Has one slot, outside the pool that serves clients.
    pool: BlockingPool,
    workers: BlockingWorkers,
    state: Arc<NodeState>,
}

/// One turn of work in the compactor's pool.
struct CompactionTurn<'a> {
    maintenance: &'a mut StoreMaintenance,
    state: &'a NodeState,
    /// Pauses for a multiple of the time worked since its last call.
    rest: &'a mut dyn FnMut(),
}

impl Compactor {
    pub(crate) fn new(
        maintenance: StoreMaintenance,
        store: &LocalStore,
        workers: &BlockingWorkers,
    ) -> Self {
        Self {
            maintenance: Arc::new(Mutex::new(maintenance)),
            reader: store.reader.clone(),
            writer: store.writer.downgrade(),
            pool: BlockingPool::new(1, workers.clone()),
            workers: workers.clone(),
            state: Arc::clone(&store.state),
        }
    }

    /// Compacts the log in the background until the node stops. The space of dropped partitions is
    /// reclaimed only once `has_partitions_moving` is false, so that a move rewrites the log once.
    pub(crate) async fn run(self: Arc<Self>, has_partitions_moving: impl Fn() -> bool) {
        loop {
            let due = tokio::time::timeout(EVERY, self.state.compaction_due.notified());
            due.await.ok();
            self.sweep().await;
            let scope = match has_partitions_moving() {
                true => CompactionScope::Routine,
                false => CompactionScope::DroppedPartitions,
            };
            // Without space for a new segment, the open one is compacted once it is full.
            self.roll(scope).await;
            let reader = self.reader.clone();
            let turn = self.take_turn(move |turn| turn.in_background(scope, &reader));
            if turn.await.is_err() {
                return; // the failure is already logged
            }
        }
    }

    /// Compacts every segment that has garbage, and purges the store. Reports a lack of space as a
    /// part of the result.
    ///
    /// # Errors
    ///
    /// Returns [`ReadError::NotReady`] if the store fails, or if a lack of space stops the index's
    /// rebuild or keeps erased data.
    pub(crate) async fn compact_all(&self) -> Result<CompactionReport, ReadError> {
        // Only the index knows which records are garbage.
        if let Some(shortage) = self.state.shortages.of(DiskWork::IndexRebuild) {
            return Err(ReadError::NotReady {
                what: format!("a compaction, which needs the index: {shortage}"),
            });
        }
        self.sweep().await;
        let mut report = CompactionReport::default();
        // The open segment comes second, since sealing it may need the space that the others free.
        self.compact_sealed(&mut report).await?;
        let roll_shortage = self.roll(CompactionScope::AllGarbage).await;
        let shortage = self.compact_sealed(&mut report).await?.or(roll_shortage);
        let reader = self.reader.clone();
        let finished = self.take_turn(move |turn| {
            let backlog = turn.publish_backlog();
            turn.purge()?;
            match shortage {
                Some(shortage) if reader.has_erased_bodies()? => Err(shortage.into()),
                Some(_) | None => Ok(backlog),
            }
        });
        let backlog = finished
            .await
            .or(Err(ReadError::Fault))?
            .map_err(not_ready)?;
        report.bytes_reclaimable = backlog.map(|it| it.reclaimable_bytes);
        report.shortage = shortage.map(|it| it.to_string());
        Ok(report)
    }

    /// Compacts the sealed segments that have garbage, and adds them to `report`. Returns what the
    /// remaining ones lack.
    async fn compact_sealed(
        &self,
        report: &mut CompactionReport,
    ) -> Result<Option<SpaceShortage>, ReadError> {
        // New garbage may keep arising, so the turns for any garbage are limited.
        let thorough =
            std::iter::repeat_n(CompactionScope::AllGarbage, self.reader.extents().len());
        for scope in thorough.chain(std::iter::repeat(CompactionScope::Routine)) {
            let compacted = self.take_turn(move |turn| turn.compact(scope)).await;
            match compacted.or(Err(ReadError::Fault))? {
                Ok(Some(compacted)) => {
                    report.segments += 1;
                    report.bytes_before += compacted.bytes_before;
                    report.bytes_after += compacted.bytes_after;
                }
                Ok(None) => break,
                Err(StoreError::Space(shortage)) => return Ok(Some(shortage)),
                Err(error) => return Err(not_ready(error)),
            }
        }
        Ok(None)
    }

    /// Has the writer put tombstones in the place of the records that the store's rules cover.
    async fn sweep(&self) {
        let step = || async {
            let (reply, has_more) = oneshot::channel();
            // These fail only if the node is stopping.
            let writer = self.writer.upgrade()?;
            writer.send(WriterJob::Sweep { reply }).await.ok()?;
            has_more.await.ok()
        };
        // Writes that wait get their turn between two steps.
        while self.reader.has_unswept_rules() && step().await == Some(true) {}
    }

    /// Has the writer seal the open segment, if that is due. Returns what a new segment lacks.
    async fn roll(&self, scope: CompactionScope) -> Option<SpaceShortage> {
        let (reply, rolled) = oneshot::channel();
        let job = WriterJob::Roll { scope, reply };
        // These fail only if the node is stopping.
        self.writer.upgrade()?.send(job).await.ok()?;
        rolled.await.ok()?
    }

    /// Runs `work` in the pool. It no longer pauses once its caller is gone, since the node may
    /// then be stopping.
    async fn take_turn<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut CompactionTurn<'_>) -> T + Send + 'static,
    ) -> Result<T, BrokenWork> {
        let maintenance = Arc::clone(&self.maintenance);
        let workers = self.workers.clone();
        let state = Arc::clone(&self.state);
        let turn = move |abandoned: &AtomicBool| {
            let mut began = state.clock.monotonic();
            let mut rest = || {
                if !abandoned.load(Ordering::Relaxed) {
                    let took = state.clock.monotonic().saturating_sub(began);
                    workers.rest(BackgroundWork::Compaction.rest_after(took));
                }
                began = state.clock.monotonic();
            };
            work(&mut CompactionTurn {
                maintenance: &mut lock(&maintenance),
                state: &state,
                rest: &mut rest,
            })
        };
        self.pool.run(turn).await
    }
}

impl CompactionTurn<'_> {
    /// Compacts one segment if any is due, and purges once no erased body is left in the log.
    fn in_background(&mut self, scope: CompactionScope, reader: &StoreReader) {
        if self.state.damaged.may_close_gaps() {
            self.close_gaps();
        }
        let compacted = self.compact(scope);
        let has_compacted = matches!(compacted, Ok(Some(_)));
        warn_of(compacted.err(), "cannot compact a segment now");
        self.publish_backlog();
        if has_compacted {
            self.state.compaction_due.notify_one();
        }
        if !(has_compacted && reader.has_erased_bodies().is_ok_and(|has| has)) {
            let failure = self.purge().err();
            warn_of(failure, "cannot purge erased records from the index files");
        }
    }

    /// Compacts the segment in `scope` that gains most from it, if one is due.
    fn compact(&mut self, scope: CompactionScope) -> Result<Option<SegmentCompaction>, StoreError> {
        let compacted = self.maintenance.compact_gently(scope, self.rest);
        (self.state.shortages).set(DiskWork::Compaction, shortage_of(&compacted));
        if let Ok(Some(compacted)) = &compacted {
            tracing::info!(
                before = compacted.bytes_before,
                after = compacted.bytes_after,
                "compacted a segment"
            );
            for damage in &compacted.damages {
                tracing::warn!(
                    %damage,
                    "a compacted segment was damaged; records that are not repaired yet stay known"
                );
            }
        }
        compacted
    }

    fn purge(&mut self) -> Result<(), StoreError> {
        let purged = self.maintenance.purge(self.rest);
        (self.state.shortages).set(DiskWork::Purge, shortage_of(&purged));
        if purged? {
            tracing::info!("the index is purged of erased records");
        }
        Ok(())
    }

    /// Updates the metric of reclaimable bytes and the progress of a conversion, unless the index
    /// is unavailable.
    fn publish_backlog(&self) -> Option<CompactionBacklog> {
        let backlog = self.maintenance.backlog().ok()?;
        let CompactionBacklog {
            reclaimable_bytes,
            unconverted_segments,
            segments,
        } = backlog;
        let reclaimable_bytes = i64::try_from(reclaimable_bytes).unwrap_or(i64::MAX);
        self.state.metrics.disk_reclaimable.set(reclaimable_bytes);
        let converting = (unconverted_segments > 0).then(|| {
            format!(
                "converting the log to the active format: {unconverted_segments} of {segments} \
                 segments are left"
            )
        });
        self.state.notice(Code::LogConverting, converting);
        Some(backlog)
    }

    /// Forgets that segments were missing, once their records came back from the other nodes.
    fn close_gaps(&mut self) {
        let state = self.state;
        match self.maintenance.close_gaps() {
            Ok(true) => {
                state.damaged.close_gaps();
                state.metrics.set_damaged(state.damaged.count());
            }
            Ok(false) => {} // a record is still missing on all nodes; the scrubber reports it
            Err(error) => tracing::warn!(
                error = &error as &dyn Error,
                "cannot clear the list of missing log segments yet"
            ),
        }
    }
}

/// Logs a failure of background work, unless a finding reports its cause.
fn warn_of(failure: Option<StoreError>, message: &str) {
    match failure {
        None | Some(StoreError::Space(_)) => {}
        Some(StoreError::Read(store::ReadError::Rebuilding(_) | store::ReadError::Closed)) => {}
        Some(error) => tracing::warn!(error = &error as &dyn Error, "{message}"),
    }
}

fn not_ready(error: StoreError) -> ReadError {
    tracing::error!(error = &error as &dyn Error, "compaction ended early");
    ReadError::NotReady {
        what: format!("the log: {}", chain(&error)),
    }
}
