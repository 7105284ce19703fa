//! This node's own store, as its tasks use it: the verifier checks signatures, the writer makes all
//! changes, and the read pool runs reads.
//!
//! It knows no other node. Every call waits until the work is done, or the node stops.

use crate::metrics::NodeMetrics;
use crate::store::blocking_pool::BlockingPool;
use crate::store::damaged::DamagedParts;
pub(crate) use crate::store::state::ClockReport;
use crate::store::state::NodeState;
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
use storage::index::IndexEngine;
use storage::log::LogPosition;
use storage::store::{IncomingRecord, MergeOutcome, StampError, Stamper, StoreReader, StoreState};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};

/// The most attempts to get a stamp, each with a higher ceiling; more than one attempt means a race
/// with other writes.
const STAMP_ATTEMPTS_MAX: usize = 16;

/// The right to have records on their way to disks. Dropping it makes room for others.
pub(crate) type WritePermit = OwnedSemaphorePermit;

/// A handle on this node's store. Clones are the same store.
#[derive(Clone, Debug)]
pub(crate) struct LocalStore {
    pub(crate) reader: StoreReader,
    pub(crate) verifier: mpsc::Sender<Submission>,
    /// A permit for each record that is on its way to a disk; a batch of more than all of them
    /// takes all.
    pub(crate) queued: Arc<Semaphore>,
    pub(crate) queued_max: usize,
    pub(crate) writer: WriterQueue,
    pub(crate) blocking_pool: BlockingPool,
    pub(crate) stamper: Stamper,
    pub(crate) state: Arc<NodeState>,
    /// What searches ask.
    pub(crate) text: Arc<TextIndex>,
}

impl LocalStore {
    /// Waits for room for so many records.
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

    /// Verifies envelopes and stores nothing.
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

    /// Stores records under the stamps that they have. One answer each, in their order, once all
    /// are durable.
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

    /// Takes over what is left of records that were erased elsewhere, if this node has nothing of
    /// them.
    pub(crate) async fn take_erasures(
        &self,
        erasures: Vec<ErasedRecord>,
    ) -> Result<(), SubmitError> {
        let (reply, done) = oneshot::channel();
        self.send(WriterJob::TakeErasures { erasures, reply })
            .await?;
        done.await.ok().ok_or_else(stopping)?
    }

    /// Carries out erasures that were ordered for the whole cluster; each with whether this node
    /// owns the home.
    pub(crate) async fn carry_out_erasures(
        &self,
        orders: Vec<(ErasedRecord, bool)>,
    ) -> Result<(), SubmitError> {
        let (reply, done) = oneshot::channel();
        self.send(WriterJob::CarryOutErasures { orders, reply })
            .await?;
        done.await.ok().ok_or_else(stopping)?
    }

    /// Forgets hints, durably.
    pub(crate) async fn discharge(&self, hints: Vec<(Home, RecordId)>) -> Result<(), SubmitError> {
        let (reply, done) = oneshot::channel();
        self.send(WriterJob::Discharge { hints, reply }).await?;
        done.await.ok().ok_or_else(stopping)?
    }

    /// Durably gives up the records that this node holds of a home as an owner. The condition is
    /// that their sum is exactly `held`, and that `newest` has the table of `epoch` all the while.
    /// Returns whether they were given up.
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

    /// Lets [`StoreReader::close`] go up to `until`. If this fails, the caller will ask again.
    pub(crate) async fn raise_ceiling(&self, until: Stamp) {
        let (reply, done) = oneshot::channel();
        if self
            .send(WriterJob::RaiseCeiling { until, reply })
            .await
            .is_ok()
        {
            done.await.ok(); // the node stops
        }
    }

    /// Raises the log to a version of the formats, durably; asking again is harmless.
    pub(crate) async fn raise_version(&self, version: u16) -> Result<(), SubmitError> {
        let (reply, done) = oneshot::channel();
        self.send(WriterJob::RaiseVersion { version, reply })
            .await?;
        done.await.ok().ok_or_else(stopping)?
    }

    /// As many stamps as asked for, ascending.
    pub(crate) async fn stamps(&self, count: usize) -> Result<Vec<Stamp>, SubmitError> {
        let mut stamps = Vec::with_capacity(count);
        for _ in 0..count {
            stamps.push(self.stamp().await?);
        }
        Ok(stamps)
    }

    async fn stamp(&self) -> Result<Stamp, SubmitError> {
        for _ in 0..STAMP_ATTEMPTS_MAX {
            if let Some(trouble) = self
                .state
                .clock_trouble()
                .or_else(|| self.clock_unconfirmed())
            {
                return Err(SubmitError::NotReady {
                    what: format!("clock: {trouble}"),
                });
            }
            match self.stamper.stamp(self.state.clock.wall_ms()) {
                Ok(stamp) => return Ok(stamp),
                Err(StampError::NeedsCeiling) => {
                    let (reply, done) = oneshot::channel();
                    self.send(WriterJob::Reserve { reply }).await?;
                    done.await.ok().ok_or_else(stopping)??;
                }
                Err(StampError::Clock(error)) => {
                    return Err(SubmitError::NotReady {
                        what: format!("clock: {error}"),
                    });
                }
            }
        }
        Err(SubmitError::Overloaded)
    }

    /// The greatest stamp that this node gave or took over.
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
            // Check now: the report is about the clock that they saw, not about one that jumps a
            // moment later.
            // Full: the writer looks at the clock by itself.
            self.writer.try_send(WriterJob::CheckClock).ok();
        }
    }

    /// Why no stamps are given although the clock seems in order: other nodes last found it wrong,
    /// or have not reported on it yet.
    pub(crate) fn clock_unconfirmed(&self) -> Option<String> {
        let why = match self.state.clock_word() {
            ClockReport::Right | ClockReport::Alone => return None,
            ClockReport::Pending => {
                "no other node has confirmed it since this one started, or since it jumped"
            }
            ClockReport::Wrong => "most other nodes were too far from it; set this machine's clock",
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

    /// The same, but the read can see when its caller no longer waits.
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
        self.state.disk_full()
    }

    /// Notes a problem of this node, with the sentence that operators read; `None` means that it is
    /// over.
    pub(crate) fn notice(&self, code: Code, what: Option<String>) {
        self.state.notice(code, what);
    }

    /// The facts on this node itself.
    pub(crate) fn facts(&self) -> NodeFacts {
        let mut facts = self.state.facts();
        let state = self.reader.state();
        let is_checking = self.reader.checking();
        facts.noticed.extend(match state {
            StoreState::Ready if is_checking => {
                let what =
                    "the index is being compared with the log, since the last stop was not clean";
                Some((Code::IndexUnchecked, what.to_owned()))
            }
            StoreState::Ready => None,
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

    /// Has the missing segments of the log forgotten, if the index names no record in them.
    pub(crate) fn give_up_missing_segments(&self) {
        self.state.damaged.restored();
        self.state.compaction_due.notify_one();
    }

    /// The metrics of the node.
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

    /// The reader, for reads that need no disk, or hardly any.
    pub(crate) fn reader(&self) -> &StoreReader {
        &self.reader
    }

    /// Whether the index is whole. Until then there are neither stamps nor answers.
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

/// The answer to a write when the node is stopping.
pub(crate) fn stopping() -> SubmitError {
    SubmitError::NotReady {
        what: "the node is stopping".to_owned(),
    }
}

/// The finding for a node with more records than its index engine suits.
fn outgrown(engine: IndexEngine, records: u64) -> Option<(Code, String)> {
    let max = engine.records_max().filter(|max| records > *max)?;
    let what = format!("it has more than the {max} records that the {engine} index suits");
    Some((Code::IndexOutgrown, what))
}

#[test]
fn only_sled_is_outgrown_and_only_beyond_a_million_records() {
    let code = |engine, records| outgrown(engine, records).map(|(code, _)| code);
    assert_eq!(code(IndexEngine::Sled, 1_000_000), None);
    assert_eq!(
        code(IndexEngine::Sled, 1_000_001),
        Some(Code::IndexOutgrown)
    );
    assert_eq!(code(IndexEngine::Fjall, 10_000_000), None);
}
