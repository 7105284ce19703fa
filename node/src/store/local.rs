//! This node's own store, as its tasks use it: the verifier checks signatures, the writer makes all
//! changes, and the read pool runs reads.
//!
//! This module never contacts other nodes. Every call waits until its work is done, or the node
//! stops.

use crate::metrics::NodeMetrics;
use crate::store::blocking_pool::BlockingPool;
use crate::store::damaged::DamagedParts;
pub(crate) use crate::store::state::ClockReport;
use crate::store::state::NodeState;
use crate::store::tally::TallyFile;
use crate::store::text_index::TextIndex;
use crate::store::verifier::{
    Continuation, Submission, SubmitResults, VerifiedRecords, verify_inline,
};
use crate::store::writer::{WriterJob, WriterQueue};
use ::cluster::findings::{Code, NodeFacts};
use ::cluster::{TableEpoch, control};
use api::database::{EraseError, ErasureReceipt, SubmitError, SubmitTerms};
use model::set::SetSum;
use model::{Envelope, ErasedRecord, Home, RecordId, Stamp};
use node_world::BrokenWork;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use storage::index::IndexEngine;
use storage::log::LogPosition;
use storage::space::DiskWork;
use storage::store::{IncomingRecord, MergeOutcome, StampError, Stamper, StoreReader, StoreState};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};

/// Maximum number of attempts to get a stamp, raising the ceiling after each. Repeats come from
/// races with other writes.
const STAMP_ATTEMPTS_MAX: usize = 16;
/// How long a read waits for a new ceiling, and how long none is tried for reads after a failure.
const CEILING_DEADLINE: Duration = Duration::from_secs(1);

/// Reserves room in the write queue for some records, until it is dropped.
pub(crate) type WritePermit = OwnedSemaphorePermit;

/// A handle to this node's store. Clones share the store.
#[derive(Clone, Debug)]
pub(crate) struct LocalStore {
    pub(crate) reader: StoreReader,
    pub(crate) verifier: mpsc::Sender<Submission>,
    /// One permit per record being written. A batch larger than the whole queue takes all permits.
    pub(crate) queued: Arc<Semaphore>,
    pub(crate) queued_max: usize,
    pub(crate) writer: WriterQueue,
    pub(crate) blocking_pool: BlockingPool,
    /// Closing a time waits for the writer. In the read pool, such waits would take all slots while
    /// the disk hangs.
    pub(crate) closing_pool: BlockingPool,
    /// Probes wait for no other work, so that they measure only the disk.
    pub(crate) probing_pool: BlockingPool,
    pub(crate) tally: Arc<TallyFile>,
    pub(crate) stamper: Stamper,
    /// Held while a ceiling is logged for readers. Has the monotonic time of the next attempt.
    pub(crate) read_time_renewal: Arc<tokio::sync::Mutex<Duration>>,
    pub(crate) state: Arc<NodeState>,
    /// The text index, which serves searches.
    pub(crate) text: Arc<TextIndex>,
}

impl LocalStore {
    /// Waits until the write queue has room for `records` records.
    pub(crate) async fn permit(&self, records: usize) -> Result<WritePermit, SubmitError> {
        let weight = u32::try_from(records.min(self.queued_max)).unwrap_or(u32::MAX);
        Arc::clone(&self.queued)
            .acquire_many_owned(weight)
            .await
            .ok()
            .ok_or_else(stopping)
    }

    /// Verifies, stamps and stores envelopes on this node alone.
    pub(crate) async fn write(
        &self,
        envelopes: Vec<Envelope>,
        terms: SubmitTerms,
    ) -> Result<SubmitResults, SubmitError> {
        let _permit = self.permit(envelopes.len()).await?;
        let (reply, verdicts) = oneshot::channel();
        self.pass(envelopes, Continuation::Write { terms, reply })
            .await?;
        verdicts.await.ok().ok_or_else(stopping)
    }

    /// Verifies the signatures of submitted records without storing them.
    pub(crate) async fn verify(
        &self,
        envelopes: Vec<Envelope>,
    ) -> Result<VerifiedRecords, SubmitError> {
        let envelopes = match verify_inline(envelopes) {
            Ok(passed) => return Ok(passed),
            Err(envelopes) => envelopes,
        };
        let (reply, passed) = oneshot::channel();
        self.pass(envelopes, Continuation::Return(reply)).await?;
        passed.await.ok().ok_or_else(stopping)
    }

    /// Stores records under their existing stamps. Returns one outcome each, in order, once all are
    /// durable.
    pub(crate) async fn merge(
        &self,
        incoming: Vec<IncomingRecord>,
    ) -> Result<Vec<MergeOutcome>, SubmitError> {
        let (reply, merged) = oneshot::channel();
        self.send(WriterJob::Merge { incoming, reply }).await?;
        merged.await.ok().ok_or_else(stopping)?
    }

    /// Erases a record on this node alone.
    pub(crate) async fn erase(&self, id: RecordId) -> Result<ErasureReceipt, EraseError> {
        let (reply, done) = oneshot::channel();
        self.send(WriterJob::Erase { id, reply }).await?;
        done.await.ok().ok_or_else(stopping)?
    }

    /// Stores the tombstones of records erased on other nodes, if this node does not know those
    /// records.
    pub(crate) async fn take_erasures(
        &self,
        erasures: Vec<ErasedRecord>,
    ) -> Result<(), SubmitError> {
        let (reply, done) = oneshot::channel();
        self.send(WriterJob::TakeErasures { erasures, reply })
            .await?;
        done.await.ok().ok_or_else(stopping)?
    }

    /// Applies cluster-wide erasures. Each flag says whether this node owns the record's partition.
    pub(crate) async fn carry_out_erasures(
        &self,
        orders: Vec<(ErasedRecord, bool)>,
    ) -> Result<(), SubmitError> {
        let (reply, done) = oneshot::channel();
        self.send(WriterJob::CarryOutErasures { orders, reply })
            .await?;
        done.await.ok().ok_or_else(stopping)?
    }

    /// Durably deletes the given hints: records that were kept for unreachable owners.
    pub(crate) async fn discharge(&self, hints: Vec<(Home, RecordId)>) -> Result<(), SubmitError> {
        let (reply, done) = oneshot::channel();
        self.send(WriterJob::Discharge { hints, reply }).await?;
        done.await.ok().ok_or_else(stopping)?
    }

    /// Durably drops the records that this node holds as an owner of a partition, provided that
    /// their checksum equals `held` and `newest` stays at placement `epoch`. Returns whether it
    /// dropped them.
    pub(crate) async fn drop_home(
        &self,
        home: Home,
        held: SetSum,
        epoch: TableEpoch,
        newest: watch::Receiver<Arc<control::ControlState>>,
    ) -> Result<bool, SubmitError> {
        let (reply, done) = oneshot::channel();
        self.send(WriterJob::DropHome {
            home,
            held,
            epoch,
            newest,
            reply,
        })
        .await?;
        done.await.ok().ok_or_else(stopping)?
    }

    /// Advances the closed time towards `until`, and returns it. See [`StoreReader::close`].
    pub(crate) async fn close(&self, until: Stamp) -> Result<Stamp, BrokenWork> {
        let reader = self.reader.clone();
        self.closing_pool.run(move |_| reader.close(until)).await
    }

    /// Returns once the disk has completed a sync.
    pub(crate) async fn probe_disk(&self) {
        let tally = Arc::clone(&self.tally);
        let probe = self.probing_pool.run(move |_| tally.probe());
        probe.await.ok(); // fails only if the node is stopping
    }

    /// Raises the clock ceiling so that [`StoreReader::close`] can advance to `until`. Errors are
    /// ignored, since the caller retries.
    pub(crate) async fn raise_ceiling(&self, until: Stamp) {
        let (reply, done) = oneshot::channel();
        if self
            .send(WriterJob::RaiseCeiling { until, reply })
            .await
            .is_ok()
        {
            done.await.ok(); // fails only if the node is stopping
        }
    }

    /// Durably raises the log's format version. Idempotent.
    pub(crate) async fn raise_version(&self, version: u16) -> Result<(), SubmitError> {
        let (reply, done) = oneshot::channel();
        self.send(WriterJob::RaiseVersion { version, reply })
            .await?;
        done.await.ok().ok_or_else(stopping)?
    }

    /// Issues `count` stamps in ascending order.
    pub(crate) async fn stamps(&self, count: usize) -> Result<Vec<Stamp>, SubmitError> {
        let mut stamps = Vec::with_capacity(count);
        for _ in 0..count {
            stamps.push(self.stamp().await?);
        }
        Ok(stamps)
    }

    async fn stamp(&self) -> Result<Stamp, SubmitError> {
        for _ in 0..STAMP_ATTEMPTS_MAX {
            self.must_trust_clock()?;
            match self.stamper.stamp(self.state.clock.wall_ms()) {
                Ok(stamp) => return Ok(stamp),
                Err(StampError::NeedsCeiling) => self.reserve_stamps().await?,
                Err(StampError::Clock(error)) => {
                    return Err(SubmitError::NotReady {
                        what: format!("clock: {error}"),
                    });
                }
            }
        }
        Err(SubmitError::Overloaded)
    }

    fn must_trust_clock(&self) -> Result<(), SubmitError> {
        let trouble = self.state.clock_trouble();
        match trouble.or_else(|| self.clock_unconfirmed()) {
            Some(trouble) => Err(SubmitError::NotReady {
                what: format!("clock: {trouble}"),
            }),
            None => Ok(()),
        }
    }

    async fn reserve_stamps(&self) -> Result<(), SubmitError> {
        self.must_trust_clock()?;
        let (reply, done) = oneshot::channel();
        self.send(WriterJob::Reserve { reply }).await?;
        done.await.ok().ok_or_else(stopping)?
    }

    /// Has a higher ceiling logged in the background if one is due, since the read time never
    /// passes the ceiling. Returns whether the read time has already fallen behind the wall clock.
    pub(crate) fn renew_read_time(&self) -> bool {
        let clock = &self.state.clock;
        let wall_ms = clock.wall_ms();
        if !self.stamper.is_low(wall_ms) {
            return false;
        }
        if let Ok(mut retry_at) = Arc::clone(&self.read_time_renewal).try_lock_owned()
            && clock.monotonic() >= *retry_at
        {
            let store = self.clone();
            tokio::spawn(async move {
                // The writer reports the cause. Reads go on with an older time.
                if store.reserve_stamps().await.is_err() {
                    *retry_at = store.state.clock.monotonic() + CEILING_DEADLINE;
                }
            });
        }
        self.reader.now(wall_ms).ms() < wall_ms
    }

    /// Waits a short time for the ceiling that [`Self::renew_read_time`] has asked for.
    pub(crate) async fn read_time_renewed(&self) {
        let turn = self.read_time_renewal.lock();
        tokio::time::timeout(CEILING_DEADLINE, turn).await.ok();
    }

    /// Returns the highest stamp that this node has issued or received.
    pub(crate) fn last_stamp(&self) -> Stamp {
        self.stamper.last()
    }

    /// Notes what other nodes report on this node's clock; a node without peers gets no report.
    pub(crate) fn note_clock_word(&self, word: ClockReport) {
        let before = self.state.set_clock_word(word);
        if before != word {
            tracing::info!(
                ?word,
                "other nodes have a new report on this machine's clock"
            );
            // Check now, before the clock that the peers saw can jump. If the queue is full, the
            // writer is busy and checks the clock anyway.
            self.writer.try_send(WriterJob::CheckClock).ok();
        }
    }

    /// Explains why no stamps are issued although the clock seems healthy: peers found it wrong, or
    /// have not confirmed it yet. `None` if it is trusted.
    pub(crate) fn clock_unconfirmed(&self) -> Option<String> {
        let why = match self.state.clock_word() {
            ClockReport::Right | ClockReport::Alone => return None,
            ClockReport::Pending => {
                "not confirmed by another node since this node started or its clock jumped"
            }
            ClockReport::Wrong => {
                "the time differs too much from most nodes; set this machine's clock"
            }
        };
        Some(why.to_owned())
    }

    /// Runs a read in the read pool.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&StoreReader) -> T + Send + 'static,
    ) -> Result<T, BrokenWork> {
        self.read_until(|reader, _| read(reader)).await
    }

    /// Runs a read in the read pool, passing it a flag that is set if the caller cancels.
    pub(crate) async fn read_until<T: Send + 'static>(
        &self,
        read: impl FnOnce(&StoreReader, &AtomicBool) -> T + Send + 'static,
    ) -> Result<T, BrokenWork> {
        let reader = self.reader.clone();
        self.blocking_pool
            .run(move |abandoned| read(&reader, abandoned))
            .await
    }

    /// Stops the node: it is no longer certain what its disk holds.
    pub(crate) fn stop_for_good(&self, error: &dyn std::error::Error) {
        self.state.stop_for_good(host::chain(error));
    }

    /// Whether the last write failed because the disk was full.
    pub(crate) fn lacks_room(&self) -> bool {
        self.state.lacked_room()
    }

    /// Raises a finding for operators with the message `what`, or clears it if `what` is `None`.
    pub(crate) fn notice(&self, code: Code, what: Option<String>) {
        self.state.notice(code, what);
    }

    /// Collects this node's own health facts, from which findings are derived.
    pub(crate) fn facts(&self) -> NodeFacts {
        let mut facts = self.state.facts();
        let state = self.reader.state();
        let is_checking = self.reader.checking();
        let lacks_space = self.state.shortages.has(DiskWork::IndexRebuild);
        facts.noticed.extend(match state {
            StoreState::Ready if is_checking => {
                let what =
                    "the index is being compared with the log, since the last stop was not clean";
                Some((Code::IndexUnchecked, what.to_owned()))
            }
            StoreState::Ready => None,
            StoreState::Rebuilding { progress, .. } if lacks_space => {
                let percent = progress.percent();
                let what = format!("the rebuild has stopped at {percent} % for lack of disk space");
                Some((Code::IndexRebuilding, what))
            }
            StoreState::Rebuilding { progress, .. } => Some((
                Code::IndexRebuilding,
                format!("rebuilding from the log, {progress}"),
            )),
            StoreState::Closed => Some((
                Code::IndexRebuilding,
                "closed; the node is stopping".to_owned(),
            )),
        });
        facts.noticed.extend(
            self.state
                .clock_trouble()
                .map(|trouble| (Code::ClockWrong, trouble)),
        );
        let records = self.reader.counts().records();
        (facts.noticed).extend(outgrown(self.reader.engine(), records));
        facts
    }

    /// The records that cannot be read.
    pub(crate) fn damaged(&self) -> &DamagedParts {
        &self.state.damaged
    }

    /// Schedules the missing log segments to be forgotten, provided that no indexed record is in
    /// them.
    pub(crate) fn give_up_missing_segments(&self) {
        self.state.damaged.restored();
        self.state.compaction_due.notify_one();
    }

    pub(crate) fn metrics(&self) -> &NodeMetrics {
        &self.state.metrics
    }

    /// Counts assertions that are new to the cluster.
    pub(crate) fn count_created(&self, assertions: u64) {
        self.state.metrics.assertions.inc_by(assertions);
    }

    /// Signals whenever a record was stored here.
    pub(crate) fn stored(&self) -> watch::Receiver<LogPosition> {
        self.state.watch_stored()
    }

    /// Returns the store's reader, for reads that do little or no disk I/O.
    pub(crate) fn reader(&self) -> &StoreReader {
        &self.reader
    }

    /// Whether the index is complete. Until it is, the node issues no stamps and serves no reads.
    pub(crate) fn is_indexed(&self) -> bool {
        matches!(self.reader.state(), StoreState::Ready)
    }

    async fn pass(&self, envelopes: Vec<Envelope>, then: Continuation) -> Result<(), SubmitError> {
        self.verifier
            .send(Submission { envelopes, then })
            .await
            .ok()
            .ok_or_else(stopping)
    }

    async fn send(&self, job: WriterJob) -> Result<(), SubmitError> {
        self.writer.send(job).await.ok().ok_or_else(stopping)
    }
}

/// Returns the error that a write gets while the node is stopping.
pub(crate) fn stopping() -> SubmitError {
    SubmitError::NotReady {
        what: "the node is stopping".to_owned(),
    }
}

/// Returns a finding if the node has more records than its index engine is suited for.
fn outgrown(engine: IndexEngine, records: u64) -> Option<(Code, String)> {
    let max = engine.records_max().filter(|max| records > *max)?;
    let what =
        format!("the node has more than the {max} records recommended for the {engine} index");
    Some((Code::IndexOutgrown, what))
}

#[test]
fn only_sled_is_outgrown_and_only_beyond_ten_million_records() {
    let code = |engine, records| outgrown(engine, records).map(|(code, _)| code);
    assert_eq!(code(IndexEngine::Sled, 10_000_000), None);
    assert_eq!(
        code(IndexEngine::Sled, 10_000_001),
        Some(Code::IndexOutgrown)
    );
    assert_eq!(code(IndexEngine::Fjall, 100_000_000), None);
}
