//! The writer: the only task that changes the store, so that writes that arrive together share one
//! `fdatasync`.
//!
//! It takes all waiting jobs, up to [`COMMIT_RECORDS_MAX`] records, and acknowledges them only
//! after the store has made them durable and visible. It never verifies signatures.

use crate::store::clock_watch::ClockWatch;
use crate::store::state::{ClockReport, NodeState};
use crate::store::tally::TallyFile;
use crate::store::verifier::SubmitResults;
use ::cluster::TableEpoch;
use ::cluster::control::ControlState;
use ::cluster::placement::PlacementTable;
use api::database::{
    DurableRecord, EraseError, ErasureReceipt, SubmitError, SubmitOutcome, SubmitTerms,
    WriteReceipt,
};
use host::chain;
use model::set::SetSum;
use model::{
    AgentId, ErasedRecord, Home, InputRefusal, Record, RecordId, RefusalCode, Stamp, Timestamp,
};
use node_world::BlockingWorkers;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;
use storage::log::{LogError, SpareJob};
use storage::space::SpaceShortage;
use storage::store::{
    self, AppendError, AppendOutcome, CompactionScope, IdLookup, IncomingRecord, MergeOutcome,
    StoreError, StoreReader, StoreWriter,
};
use tokio::sync::{mpsc, oneshot, watch};

/// A commit takes no more jobs once it has this many records: about 1 MiB of ordinary claims.
pub(crate) const COMMIT_RECORDS_MAX: usize = 2048;
/// Maximum number of jobs taken from the queue for one commit.
const COMMIT_JOBS_MAX: usize = 1024;

/// A request to the writer, the only task that changes the store.
#[derive(Debug)]
pub(crate) enum WriterJob {
    /// Store verified records.
    Write(VerifiedSubmission),
    /// Store records under their existing stamps.
    Merge {
        incoming: Vec<IncomingRecord>,
        reply: oneshot::Sender<Result<Vec<MergeOutcome>, SubmitError>>,
    },
    /// Delete hints for records that every owner has.
    Discharge {
        hints: Vec<(Home, RecordId)>,
        reply: oneshot::Sender<Result<(), SubmitError>>,
    },
    /// Drop a partition's records, if their checksum equals `held` and the placement is still
    /// `epoch`.
    DropHome {
        home: Home,
        held: SetSum,
        epoch: TableEpoch,
        newest: watch::Receiver<Arc<ControlState>>,
        reply: oneshot::Sender<Result<bool, SubmitError>>,
    },
    /// Raise the clock ceiling (the durable upper bound on this node's stamps), so that more stamps
    /// can be issued.
    Reserve {
        reply: oneshot::Sender<Result<(), SubmitError>>,
    },
    /// Raise the clock ceiling, so that the store's closed time can advance to `until`.
    RaiseCeiling {
        until: Stamp,
        reply: oneshot::Sender<()>,
    },
    /// Raise the log's format version.
    RaiseVersion {
        version: u16,
        reply: oneshot::Sender<Result<(), SubmitError>>,
    },
    /// Erase the body of a record.
    Erase {
        id: RecordId,
        reply: oneshot::Sender<Result<ErasureReceipt, EraseError>>,
    },
    /// Store the tombstones of records erased elsewhere, if this store does not know those records.
    TakeErasures {
        erasures: Vec<ErasedRecord>,
        reply: oneshot::Sender<Result<(), SubmitError>>,
    },
    /// Apply cluster-wide erasures to this store.
    CarryOutErasures {
        orders: Vec<(ErasedRecord, bool)>,
        reply: oneshot::Sender<Result<(), SubmitError>>,
    },
    /// Do one step of erasing what the store's rules cover, and say whether another can follow.
    Sweep { reply: oneshot::Sender<bool> },
    /// Begin a new segment, if the open one is due for compaction in `scope`.
    Roll {
        scope: CompactionScope,
        reply: oneshot::Sender<Option<SpaceShortage>>,
    },
    /// Check the clock, so that problems show even without writes.
    CheckClock,
    /// Reply without doing any work, as a liveness check.
    Answer { reply: oneshot::Sender<()> },
}

/// A verified submission: a verdict on each envelope, in its order.
#[derive(Debug)]
pub(crate) struct VerifiedSubmission {
    pub(crate) records: Vec<Result<Record, InputRefusal>>,
    pub(crate) terms: SubmitTerms,
    pub(crate) reply: oneshot::Sender<SubmitResults>,
}

/// The queue of jobs for the writer.
pub(crate) type WriterQueue = mpsc::Sender<WriterJob>;

/// The task that changes the store.
#[derive(Debug)]
pub(crate) struct StoreWriterTask {
    pub(crate) appender: StoreWriter,
    pub(crate) reader: StoreReader,
    pub(crate) state: Arc<NodeState>,
    pub(crate) tally: Arc<TallyFile>,
    /// The results of the clock checks.
    pub(crate) clock: ClockWatch,
    /// The key under which erasures are recorded: the node's own, since its operator asked for
    /// them.
    pub(crate) eraser: AgentId,
    /// Asks maintenance to prepare the next segment. A full queue means that one is in progress.
    pub(crate) spares: mpsc::Sender<SpareJob>,
    pub(crate) workers: BlockingWorkers,
    /// Counts commits, so that the disk watch can tell a busy writer from a blocked one.
    pub(crate) commits: u64,
}

impl StoreWriterTask {
    /// Runs jobs until all senders are dropped, then closes the store cleanly.
    pub(crate) async fn work(mut self, mut queue: mpsc::Receiver<WriterJob>) {
        let mut jobs = Vec::new();
        while queue.recv_many(&mut jobs, COMMIT_JOBS_MAX).await > 0 {
            self.note_progress();
            self.perform(&mut jobs).await;
            self.state.note_stored(self.reader.applied());
            self.tally
                .note(&self.reader, self.appender.greatest_stamp());
            if let Some(job) = self.appender.spare_job() {
                self.spares.try_send(job).ok(); // if the queue is full, one is in progress
            }
            self.workers.settle().await;
            self.state.set_pending_commit(None);
        }
        if self.state.fatal().is_none()
            && let Err(error) = self.appender.seal()
        {
            tracing::error!(
                error = &error as &dyn Error,
                "the store was not closed cleanly; the next start checks it"
            );
        }
    }

    /// Does the jobs in order; successive writes share a commit.
    async fn perform(&mut self, jobs: &mut Vec<WriterJob>) {
        let mut waiting = WaitingCommit::default();
        for job in jobs.drain(..) {
            match job {
                WriterJob::Write(verified) => {
                    waiting.records += verified.records.len();
                    waiting.writes.push(verified);
                }
                WriterJob::Merge { incoming, reply } => {
                    waiting.records += incoming.len();
                    waiting.merges.push((incoming, reply));
                }
                WriterJob::Discharge { hints, reply } => waiting.discharges.push((hints, reply)),
                WriterJob::Reserve { reply } => waiting.reserves.push(reply),
                WriterJob::DropHome {
                    home,
                    held,
                    epoch,
                    newest,
                    reply,
                } => {
                    self.commit(&mut waiting).await;
                    let dropped = self.drop_home((home, held), epoch, &newest);
                    self.workers.settle().await;
                    reply.send(dropped).ok(); // the caller may be gone
                }
                WriterJob::RaiseCeiling { until, reply } => {
                    self.raise_ceiling(until);
                    self.workers.settle().await;
                    reply.send(()).ok(); // the caller will retry
                }
                WriterJob::RaiseVersion { version, reply } => {
                    self.commit(&mut waiting).await;
                    let raised = self.appender.raise_version(version);
                    self.note(raised.as_ref().err());
                    self.workers.settle().await;
                    // If the reply is lost, the request is repeated.
                    reply.send(raised.map_err(|error| refused(&error))).ok();
                }
                WriterJob::Erase { id, reply } => {
                    self.commit(&mut waiting).await;
                    let erased = self.erase(id);
                    self.workers.settle().await;
                    reply.send(erased).ok(); // the caller may be gone
                }
                WriterJob::TakeErasures { erasures, reply } => {
                    self.commit(&mut waiting).await;
                    let taken = self.take_erasures(erasures);
                    self.workers.settle().await;
                    reply.send(taken).ok(); // the caller may be gone
                }
                WriterJob::CarryOutErasures { orders, reply } => {
                    self.commit(&mut waiting).await;
                    let carried_out = self.appender.carry_out_erasures(&orders);
                    self.note(carried_out.as_ref().err());
                    self.begin_sweep_if_due();
                    self.workers.settle().await;
                    reply
                        .send(carried_out.map_err(|error| refused(&error)))
                        .ok(); // the orders will be resent
                }
                WriterJob::Sweep { reply } => {
                    self.commit(&mut waiting).await;
                    let swept = self.appender.sweep();
                    self.note(swept.as_ref().err());
                    self.workers.settle().await;
                    reply.send(swept.unwrap_or(false)).ok(); // the next round resumes the sweep
                }
                WriterJob::Roll { scope, reply } => {
                    self.commit(&mut waiting).await;
                    let shortage = self.roll(scope);
                    self.workers.settle().await;
                    reply.send(shortage).ok(); // the caller may be gone
                }
                WriterJob::CheckClock => self.keep_time(),
                WriterJob::Answer { reply } => {
                    reply.send(()).ok(); // the caller may be gone
                }
            }
            if waiting.records >= COMMIT_RECORDS_MAX {
                self.commit(&mut waiting).await;
            }
        }
        self.commit(&mut waiting).await;
    }

    /// Makes the waiting jobs durable, batched by kind, and replies to each.
    async fn commit(&mut self, waiting: &mut WaitingCommit) {
        let WaitingCommit {
            writes,
            merges,
            discharges,
            reserves,
            ..
        } = std::mem::take(waiting);
        self.reserve_stamps(reserves).await;
        self.write(writes).await;
        self.merge(merges).await;
        self.discharge(discharges).await;
        self.note_progress();
    }

    fn note_progress(&mut self) {
        self.commits += 1;
        self.state.set_pending_commit(Some(self.commits));
    }

    /// Raises the clock ceiling, if any caller has requested it.
    async fn reserve_stamps(&mut self, replies: Vec<oneshot::Sender<Result<(), SubmitError>>>) {
        if replies.is_empty() {
            return;
        }
        let began = self.state.clock.monotonic();
        // This also works on a full disk: the node stamps records that go to other nodes with room,
        // and a ceiling takes only a few bytes of the reserve.
        let reserved = match self.time() {
            Err(trouble) => Err(trouble),
            Ok(wall_ms) => self.appender.reserve(wall_ms).map_err(|error| {
                self.note(Some(&error));
                refused(&error)
            }),
        };
        self.synced_since(began).await;
        for reply in replies {
            reply.send(reserved.clone()).ok(); // the caller may be gone
        }
    }

    /// Stores records that other nodes, or this one as coordinator, have stamped.
    async fn merge(&mut self, merges: Vec<MergeJob>) {
        if merges.is_empty() {
            return;
        }
        let counts: Vec<_> = merges.iter().map(|(incoming, _)| incoming.len()).collect();
        let (incoming, replies): (Vec<_>, Vec<_>) = merges.into_iter().unzip();
        let incoming: Vec<_> = incoming.into_iter().flatten().collect();
        let written = f64::from(u32::try_from(incoming.len()).unwrap_or(u32::MAX));
        let began = self.state.clock.monotonic();
        let merged = match self.time_to_write() {
            Err(trouble) => Err(trouble),
            Ok(wall_ms) => {
                let merged = self.appender.merge(incoming, wall_ms);
                self.note(merged.as_ref().err());
                merged.map_err(|error| refused(&error))
            }
        };
        if merged.is_ok() {
            self.state.metrics.commit_records.observe(written);
        }
        self.synced_since(began).await;
        let mut merged = merged.map(Vec::into_iter);
        for (count, reply) in counts.into_iter().zip(replies) {
            let answer = match &mut merged {
                Ok(merged) => Ok(merged.by_ref().take(count).collect()),
                Err(error) => Err(error.clone()),
            };
            reply.send(answer).ok(); // the caller may be gone
        }
    }

    /// Reports a commit's duration to the clock, which reserves stamps further ahead when commits
    /// are slow.
    async fn synced_since(&mut self, began: Duration) {
        self.workers.settle().await;
        let took = self.state.clock.monotonic().saturating_sub(began);
        self.appender.clock().synced_in(millis(took));
    }

    async fn discharge(&mut self, discharges: Vec<DischargeJob>) {
        if discharges.is_empty() {
            return;
        }
        let (hints, replies): (Vec<_>, Vec<_>) = discharges.into_iter().unzip();
        // An index that runs out of disk space can no longer serve queries.
        let discharged = if self.reader.is_reserve_used_up() {
            Err(SubmitError::DiskFull)
        } else {
            let discharged = self.appender.discharge(hints.concat());
            self.note(discharged.as_ref().err());
            discharged.map(drop).map_err(|error| refused(&error))
        };
        self.workers.settle().await;
        for reply in replies {
            reply.send(discharged.clone()).ok(); // the caller may be gone
        }
    }

    /// Drops a partition if the placement is still `epoch`. Blocks placement updates meanwhile: a
    /// newer table might make this node an owner again, of records that it is about to delete.
    fn drop_home(
        &mut self,
        (home, held): (Home, SetSum),
        epoch: TableEpoch,
        newest: &watch::Receiver<Arc<ControlState>>,
    ) -> Result<bool, SubmitError> {
        let newest = newest.borrow();
        if newest.table().map(PlacementTable::epoch) != Some(epoch) {
            return Ok(false);
        }
        let dropped = self.appender.drop_home(home, epoch.0, held);
        drop(newest);
        self.note(dropped.as_ref().err());
        dropped.map_err(|error| refused(&error))
    }

    /// Seals the open log segment if it is worth compacting. Returns what the next one lacks.
    fn roll(&mut self, scope: CompactionScope) -> Option<SpaceShortage> {
        match self.appender.roll(scope) {
            Ok(()) => {}
            Err(StoreError::Read(_)) => {} // the index is being rebuilt, or closed
            Err(StoreError::Space(shortage)) => return Some(shortage),
            Err(error @ StoreError::Log(LogError::Stopped(_))) => {
                self.state.stop_for_good(chain(&error))
            }
            Err(error) => {
                tracing::warn!(error = &error as &dyn Error, "cannot begin a new segment")
            }
        }
        None
    }

    /// Lets the time of queries advance without writes, also on a full disk. Otherwise queries here
    /// would not show new records of other nodes.
    fn keep_time(&mut self) {
        let wall_ms = self.check_clock();
        let is_trusted =
            self.state.clock_word().is_trusted() && self.state.clock_trouble().is_none();
        if is_trusted {
            let kept = self.appender.keep_time(wall_ms);
            if let Err(error @ AppendError::Log(LogError::Stopped(_))) = &kept {
                self.state.stop_for_good(chain(error));
            }
        }
    }

    /// Writes a higher clock ceiling to the log, if the clock is trusted and the disk has space.
    fn raise_ceiling(&mut self, until: Stamp) {
        if let Ok(wall_ms) = self.time_to_write() {
            let raised = self.appender.raise_ceiling(until, wall_ms);
            self.note(raised.as_ref().err());
        }
    }

    /// Checks the clock, and returns the wall time.
    fn check_clock(&mut self) -> u64 {
        let wall_ms = self.state.clock.wall_ms();
        let monotonic_ms = millis(self.state.clock.monotonic());
        let word = self.state.clock_word();
        let mut clock = self.appender.clock();
        let (health, needs_word) = self.clock.look(&mut clock, word, (wall_ms, monotonic_ms));
        clock.doubt_wall(!word.is_trusted() || health.is_err());
        drop(clock);
        if needs_word {
            self.state.set_clock_word(ClockReport::Pending);
        }
        self.state
            .set_clock_trouble(health.err().map(|error| error.to_string()));
        wall_ms
    }

    /// Commits the records of several submissions together, and replies to each.
    async fn write(&mut self, writes: Vec<VerifiedSubmission>) {
        if writes.is_empty() {
            return;
        }
        let mut records = Vec::new();
        let mut answers = Vec::with_capacity(writes.len());
        for VerifiedSubmission {
            records: verdicts,
            terms,
            reply,
        } in writes
        {
            let answer: Vec<_> = verdicts
                .into_iter()
                .map(|verdict| self.admit(verdict, terms, &mut records))
                .collect();
            answers.push((answer, reply));
        }
        let count = records.len();
        let mut appended = self.append(records).map(Vec::into_iter);
        if count > 0 && appended.is_ok() {
            self.state
                .metrics
                .commit_records
                .observe(f64::from(u32::try_from(count).unwrap_or(u32::MAX)));
        }
        self.workers.settle().await;
        for (answer, reply) in answers {
            let verdicts = answer
                .into_iter()
                .map(|admitted| match (admitted, &mut appended) {
                    (AdmittedEnvelope::Answered(answer), _) => answer,
                    (AdmittedEnvelope::Sent(sent), Ok(appended)) => {
                        appended.next().map_or(Err(SubmitError::Fault), |appended| {
                            self.receipt(sent, appended)
                        })
                    }
                    (AdmittedEnvelope::Sent(_), Err(error)) => Err(error.clone()),
                });
            reply.send(verdicts.collect()).ok(); // the caller may be gone
        }
    }

    /// Returns the final result for a refusal or dry run; otherwise adds the record to `records`.
    fn admit(
        &self,
        verdict: Result<Record, InputRefusal>,
        terms: SubmitTerms,
        records: &mut Vec<Record>,
    ) -> AdmittedEnvelope {
        let record = match verdict {
            Err(refusal) => return AdmittedEnvelope::Answered(Err(refusal.into())),
            Ok(record) => record,
        };
        let sent = SentRecord::of(&record);
        if terms.dry_run {
            return AdmittedEnvelope::Answered(self.would_be(sent));
        }
        records.push(record);
        AdmittedEnvelope::Sent(sent)
    }

    fn append(&mut self, records: Vec<Record>) -> Result<Vec<AppendOutcome>, SubmitError> {
        if records.is_empty() {
            return Ok(Vec::new());
        }
        let wall_ms = self.time_to_write()?;
        let appended = self.appender.append(records, wall_ms);
        self.note(appended.as_ref().err());
        appended.map_err(|error| refused(&error))
    }

    /// Returns the wall time for a write. Fails if the disk is full or the clock is not trusted.
    fn time_to_write(&mut self) -> Result<u64, SubmitError> {
        let time = self.time();
        if self.reader.is_short_of_space() {
            self.state.note_write(true);
            return Err(SubmitError::DiskFull);
        }
        time
    }

    /// Returns the wall time. Fails if the clock is not trusted.
    fn time(&mut self) -> Result<u64, SubmitError> {
        let wall_ms = self.check_clock();
        match self.state.clock_trouble() {
            Some(trouble) => Err(SubmitError::NotReady {
                what: format!("clock: {trouble}"),
            }),
            None => Ok(wall_ms),
        }
    }

    /// Updates the node's condition after an append.
    fn note(&self, error: Option<&AppendError>) {
        match error {
            Some(error @ AppendError::Log(LogError::Stopped(_))) => {
                self.state.stop_for_good(chain(error))
            }
            Some(AppendError::Log(LogError::DiskFull(_))) => self.state.note_write(true),
            // Not a fault: the sender retries, and a finding reports the rebuild.
            Some(AppendError::Rebuilding(_)) => {}
            Some(error) => tracing::error!(error = error as &dyn Error, "records were not stored"),
            None => self.state.note_write(false),
        }
    }

    fn receipt(
        &self,
        sent: SentRecord,
        appended: AppendOutcome,
    ) -> Result<WriteReceipt, SubmitError> {
        let durable = |stamp| DurableRecord {
            scope: None,
            copies: 1,
            received_at: stamp,
        };
        let outcome = match appended {
            AppendOutcome::Created { stamp } => {
                self.state
                    .metrics
                    .assertions
                    .inc_by(u64::from(sent.assertion));
                SubmitOutcome::Created(durable(stamp))
            }
            AppendOutcome::Exists { stamp } => SubmitOutcome::Exists(durable(stamp)),
            AppendOutcome::Erased => return Err(SubmitError::Erased),
            AppendOutcome::TooLarge => {
                let expected =
                    "a record that fits in a segment of this node's log (log.segment_bytes_max)";
                return Err(InputRefusal::new(RefusalCode::TooLarge, "body", expected).into());
            }
        };
        Ok(WriteReceipt {
            id: sent.id,
            outcome,
            target_known: self.target_known(&sent),
            token: None,
        })
    }

    /// Returns the receipt for a dry run: the outcome that writing the record would have.
    fn would_be(&self, sent: SentRecord) -> Result<WriteReceipt, SubmitError> {
        let outcome = match self.reader.get(&sent.id) {
            Ok(IdLookup::Absent | IdLookup::Damaged(_)) => SubmitOutcome::WouldCreate,
            Ok(IdLookup::Found(record)) => SubmitOutcome::Exists(DurableRecord {
                scope: None,
                copies: 1,
                received_at: record.stamp(),
            }),
            Ok(IdLookup::Erased(_)) => return Err(SubmitError::Erased),
            Err(error) => {
                return Err(SubmitError::NotReady {
                    what: format!("index: {error}"),
                });
            }
        };
        Ok(WriteReceipt {
            id: sent.id,
            outcome,
            target_known: self.target_known(&sent),
            token: None,
        })
    }

    /// Whether a vote's target is in this store. `None` for other records, or if the index is
    /// unavailable.
    fn target_known(&self, sent: &SentRecord) -> Option<bool> {
        let target = sent.target?;
        self.reader
            .get(&target)
            .ok()
            .map(|lookup| !matches!(lookup, IdLookup::Absent))
    }

    fn take_erasures(&mut self, mut erasures: Vec<ErasedRecord>) -> Result<(), SubmitError> {
        // Only this node's own operators erase records that it holds. For a short tombstone, the
        // store checks that one of their rules does.
        erasures.retain(|erasure| {
            erasure.is_short()
                || (matches!(self.reader.get(&erasure.id), Ok(IdLookup::Absent))
                    && matches!(self.reader.hint(&erasure.id), Ok(None)))
        });
        let taken = self.appender.take_erasures(&erasures);
        self.note(taken.as_ref().err());
        self.begin_sweep_if_due();
        taken.map_err(|error| refused(&error))
    }

    fn begin_sweep_if_due(&self) {
        if self.reader.has_unswept_rules() {
            self.state.compaction_due.notify_one();
        }
    }

    fn erase(&mut self, id: RecordId) -> Result<ErasureReceipt, EraseError> {
        let known = matches!(self.reader.get(&id), Ok(IdLookup::Erased(_)));
        let at = Timestamp::from_ms(self.state.clock.wall_ms())
            .ok_or(EraseError::Submit(SubmitError::Fault))?;
        match self.appender.erase(id, self.eraser, at) {
            Ok(_) if known => Ok(ErasureReceipt::AlreadyErased),
            Ok(_) => Ok(ErasureReceipt::Erased),
            Err(store::EraseError::NotFound) => Err(EraseError::NotFound),
            Err(store::EraseError::Damaged(position)) => {
                tracing::error!(%position, %id, "both copies of an erasure entry are damaged");
                Err(EraseError::Submit(SubmitError::Fault))
            }
            Err(store::EraseError::Append(error)) => {
                self.note(Some(&error));
                Err(EraseError::Submit(refused(&error)))
            }
        }
    }
}

/// Records to merge, and the reply channel.
type MergeJob = (
    Vec<IncomingRecord>,
    oneshot::Sender<Result<Vec<MergeOutcome>, SubmitError>>,
);
/// Hints to delete, and the reply channel.
type DischargeJob = (
    Vec<(Home, RecordId)>,
    oneshot::Sender<Result<(), SubmitError>>,
);

/// The jobs that wait for the next commit.
#[derive(Default)]
struct WaitingCommit {
    /// Total number of records in `writes` and `merges`.
    records: usize,
    writes: Vec<VerifiedSubmission>,
    merges: Vec<MergeJob>,
    discharges: Vec<DischargeJob>,
    reserves: Vec<oneshot::Sender<Result<(), SubmitError>>>,
}

/// An envelope on its way through a commit.
enum AdmittedEnvelope {
    /// The result is already known, and nothing needs writing.
    Answered(Result<WriteReceipt, SubmitError>),
    /// The record is part of the batch to write.
    Sent(SentRecord),
}

/// The details needed for a record's receipt, copied before the record moves into the store.
struct SentRecord {
    id: RecordId,
    assertion: bool,
    target: Option<RecordId>,
}

impl SentRecord {
    fn of(record: &Record) -> Self {
        let body = record.body();
        Self {
            id: record.id(),
            assertion: body.assertion().is_some(),
            target: body.vote().map(|vote| vote.target),
        }
    }
}

/// Converts a failed append into an error for the client.
fn refused(error: &AppendError) -> SubmitError {
    match error {
        AppendError::Log(LogError::DiskFull(_)) => SubmitError::DiskFull,
        AppendError::Log(_) | AppendError::Archive(_) => SubmitError::Fault,
        AppendError::Rebuilding(progress) => SubmitError::NotReady {
            what: format!("index: rebuilding from the log, {progress}"),
        },
        AppendError::Index(error) => SubmitError::NotReady {
            what: format!("index: {error}"),
        },
        AppendError::Clock(error) => SubmitError::NotReady {
            what: format!("clock: {error}"),
        },
    }
}

/// Converts a duration to whole milliseconds, saturating at `u64::MAX`.
pub(crate) fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
