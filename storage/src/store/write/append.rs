//! The store's single writer.
//!
//! A call writes and syncs one log batch, applies one index batch, and only then returns, so
//! acknowledged records are durable and visible. It never stores a duplicate, and never restores an
//! erased record.

use super::merge_terms::MergeTerms;
use super::plan::{MergePlan, RecordVerdict};
use super::sweep::Sweep;
use crate::log::{Frame, LogError, LogWriter, SpareJob};
use crate::store::entries::summary::IndexSummary;
use crate::store::error::{AppendError, ReadError, StoreError};
use crate::store::indexing::change::IndexChanges;
use crate::store::maintenance::backlog::CompactionScope;
use crate::store::maintenance::tasks::StoreMaintenance;
use crate::store::read::reader::StoreReader;
use crate::store::shared::state::{IndexWriter, SharedStore, StoreState};
use model::clock::{ClockError, HybridClock};
use model::erasure::CoveredRecord;
use model::{ErasedRecord, Record, RecordId, Stamp, StoreRole};
use std::collections::BTreeSet;
use std::sync::{Arc, MutexGuard};

/// The result of appending one record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AppendOutcome {
    /// The record was new and is now durable.
    Created {
        /// The acceptance time that the store assigned to the new record.
        stamp: Stamp,
    },
    /// The record was already stored, and is durable.
    Exists {
        /// The acceptance time of the copy that was already stored.
        stamp: Stamp,
    },
    /// The record was erased earlier, and cannot be stored again.
    Erased,
    /// The record does not fit in a log segment, and was not stored.
    TooLarge,
}

/// The only writer of a store.
#[derive(Debug)]
pub struct StoreWriter {
    log: LogWriter,
    shared: Arc<SharedStore>,
    pub(super) sweep: Option<Sweep>,
}

impl StoreWriter {
    pub(crate) fn new(log: LogWriter, shared: Arc<SharedStore>) -> Self {
        let sweep = None;
        Self { log, shared, sweep }
    }

    /// Stamps and stores the records that are new. `wall_ms` is milliseconds since the Unix epoch.
    ///
    /// Returns one outcome per record, in order. If an id has two valid envelopes, the bytewise
    /// smaller signatures are kept with the original stamp, unless that stamp is closed
    /// ([`StoreReader::close`]). All accepted records are durable and visible on return. Costs one
    /// sync, unless nothing changes.
    ///
    /// # Errors
    ///
    /// Returns an [`AppendError`] if the log, the index or the clock is unavailable. Nothing is
    /// then acknowledged, though the records may become durable. Retrying is safe.
    pub fn append(
        &mut self,
        records: Vec<Record>,
        wall_ms: u64,
    ) -> Result<Vec<AppendOutcome>, AppendError> {
        let shared = Arc::clone(&self.shared);
        let mut writer = shared.writer();
        shared.must_be_ready()?;
        shared.close_what_was(wall_ms);
        let mut plan = MergePlan::new(self.frame_bytes_max());
        let terms = MergeTerms::new(shared.closed());
        let verdicts = records
            .iter()
            .map(|record| match shared.rule_for(record, Stamp::MAX) {
                Some(_) => Ok(RecordVerdict::Erased),
                None => plan.admit(&shared, (record, None), StoreRole::Owned, terms),
            });
        let verdicts = verdicts.collect::<Result<Vec<_>, _>>()?;
        if !plan.is_empty() {
            let ceiling = self.stamp(&mut plan, wall_ms)?;
            let ceiling_frame = ceiling.map(|ceiling| Frame::Ceiling { ceiling });
            let frames: Vec<_> = ceiling_frame.into_iter().chain(plan.frames()).collect();
            self.write(&mut writer, &frames, &plan.unknown)?;
            ceiling
                .into_iter()
                .for_each(|ceiling| shared.clock().reserved(ceiling));
            shared.publish_stamp(shared.clock().last());
        }
        let answer = |verdict| match verdict {
            RecordVerdict::Created(place) => AppendOutcome::Created {
                stamp: plan.stamp_at(place),
            },
            RecordVerdict::Exists(place) => AppendOutcome::Exists {
                stamp: plan.stamp_at(place),
            },
            RecordVerdict::Erased => AppendOutcome::Erased,
            RecordVerdict::TooLarge => AppendOutcome::TooLarge,
        };
        Ok(verdicts.into_iter().map(answer).collect())
    }

    /// Stamps the plan's new records, above all earlier read timestamps and stamps. The stamps are
    /// used up even if the write fails. Returns a new ceiling if one must be logged before the
    /// records; it takes effect only once it is durable.
    fn stamp(&self, plan: &mut MergePlan, wall_ms: u64) -> Result<Option<Stamp>, AppendError> {
        let mut clock = self.shared.clock();
        let mut moment = self.shared.moment();
        let floor = moment.begin(clock.last(), wall_ms);
        clock.raise(floor);
        let mut ahead = clock.clone();
        let mut ceiling = None;
        let mut last = Stamp::ZERO;
        let stamped = plan.stamp(|| {
            let tick = ahead.now(wall_ms)?;
            ceiling = tick.ceiling.or(ceiling);
            last = tick.stamp;
            Ok::<_, ClockError>(tick.stamp)
        });
        clock.raise(ahead.last());
        match stamped {
            Ok(()) => moment.stamped(last, ahead.ceiling()),
            Err(_) => moment.publish(),
        }
        Ok(stamped.map(|()| ceiling)?)
    }

    /// Shuts the store down cleanly, so that the next start need not check the index. Readers then
    /// get [`ReadError::Closed`]. Reads the whole index folder once.
    ///
    /// # Errors
    ///
    /// Returns a [`StoreError`] if sealing the log or recording the index's state fails. No data is
    /// lost; the next start checks or rebuilds the index.
    pub fn seal(mut self) -> Result<(), StoreError> {
        let shared = Arc::clone(&self.shared);
        let ready = shared.state() == StoreState::Ready;
        self.log.seal(shared.stamp())?;
        while ready && shared.step_to_the_end()? {}
        shared.close_index()
    }

    /// Seals the open segment early if it is due for compaction in `scope`, so that
    /// [`StoreMaintenance::compact_gently`] can rewrite it.
    ///
    /// # Errors
    ///
    /// Returns [`StoreError::Space`] if there is no space for the next segment, or another
    /// [`StoreError`] if the index or the log fails. Nothing changes, unless the log has stopped.
    pub fn roll(&mut self, scope: CompactionScope) -> Result<(), StoreError> {
        let shared = Arc::clone(&self.shared);
        let mut writer = shared.writer();
        if let Some(open) = shared.due_open_segment(scope)? {
            let _loan = shared.space_to_roll(&open, &self.log)?;
            self.end_segment(&mut writer)?;
        }
        Ok(())
    }

    /// Returns a handle for the store's background work, to run on its own thread.
    pub fn maintenance(&self) -> StoreMaintenance {
        StoreMaintenance::new(Arc::clone(&self.shared))
    }

    /// Returns a job that preallocates the next segment, if one is due. Run it on another thread,
    /// so that no write waits for it.
    pub fn spare_job(&self) -> Option<SpareJob> {
        self.log.wants_spare()
    }

    /// Returns a new read handle for this store.
    pub fn reader(&self) -> StoreReader {
        StoreReader::new(Arc::clone(&self.shared))
    }

    /// The greatest stamp of a record in the log.
    pub fn greatest_stamp(&self) -> Stamp {
        self.log.greatest_stamp()
    }

    /// Locks the clock that issues stamps, to check its health or to accept a clock jump.
    pub fn clock(&self) -> MutexGuard<'_, HybridClock> {
        self.shared.clock()
    }

    pub(super) fn log(&self) -> &LogWriter {
        &self.log
    }

    pub(crate) fn shared(&self) -> &Arc<SharedStore> {
        &self.shared
    }

    /// The log's maximum frame length in bytes.
    pub(super) fn frame_bytes_max(&self) -> usize {
        self.log.frame_bytes_max()
    }

    /// The number of the open segment.
    pub(super) fn open_segment(&self) -> u32 {
        self.log.end().segment
    }

    /// The segments of the log that are sealed, ascending.
    pub fn sealed_segments(&self) -> Vec<u32> {
        self.log.sealed_segments()
    }

    /// Seals the open segment; the index then reflects the seal.
    pub(super) fn end_segment(&mut self, writer: &mut IndexWriter) -> Result<(), LogError> {
        let ended = self.log.roll_early();
        self.shared.catch_up_behind(writer);
        ended
    }

    /// Appends frames to the log, and then indexes them. `unknown` lists ids known to be absent
    /// from the index, which need no lookup.
    pub(crate) fn write(
        &mut self,
        writer: &mut IndexWriter,
        frames: &[Frame<'_>],
        unknown: &BTreeSet<RecordId>,
    ) -> Result<(), AppendError> {
        let shared = &self.shared;
        let before = self.log.end();
        let positions = match self.log.append(frames) {
            Ok(positions) => {
                shared.moment().written();
                positions
            }
            Err(error) => {
                if self.log.is_stopped() {
                    shared.moment().poison();
                } else if self.log.end() != before {
                    // The first batches of a long append are already durable.
                    shared.moment().written();
                }
                shared.catch_up_behind(writer);
                return Err(error.into());
            }
        };
        let end = self.log.end();
        let tombstones = frames.iter().filter_map(Frame::erasure);
        tombstones.for_each(|it| shared.take_note(&it));
        let changes_nothing_stored = |frame: &Frame<'_>| {
            matches!(frame, Frame::Record(record) if unknown.contains(&record.id))
                || matches!(frame, Frame::Ceiling { .. } | Frame::Close { .. })
        };
        (shared.fresh).note(before..end, !frames.iter().all(changes_nothing_stored));
        let applied_before = writer.summary.postings;
        // Skip the index write for a lone ceiling, which changes no entry. Ceilings continue on a
        // full disk, where even writing the new position would stop the engine and all queries.
        if matches!(frames, [Frame::Ceiling { .. }]) && end.segment == applied_before.segment {
            writer.summary.ids = end;
            writer.summary.postings = end;
            shared.publish(&writer.summary);
            return Ok(());
        }
        let mut rewrites = 0;
        let mut discharges = 0;
        let mut concerned = Vec::new();
        let applied = shared.with_index(|index| {
            let mut changes = IndexChanges::new(
                index,
                &shared.log,
                writer.summary.counts,
                shared.place.set_key,
            );
            for (position, frame) in positions.iter().zip(frames) {
                if let Frame::Record(record) = frame
                    && unknown.contains(&record.id)
                {
                    changes.take_unknown(*position, record)?;
                } else {
                    changes.take(*position, frame)?;
                }
            }
            #[cfg(feature = "planted")]
            if planted::is(planted::PlantedBug::TreeLagsItsLog) {
                changes.set = shared.sums().delay(std::mem::take(&mut changes.set));
            }
            (rewrites, discharges) = (u64::from(changes.rewrote), u64::from(changes.discharged));
            let summary = IndexSummary {
                ids: end,
                postings: end,
                counts: changes.counts,
            };
            let restamped = changes.restamped;
            let (mut batch, set) = changes.into_batch(shared.sums())?;
            batch.put(IndexSummary::key(), summary.encode());
            shared.arrivals.note(&batch);
            concerned = shared.watches.concerned(&batch, applied_before);
            shared.counting_restamps(restamped, || index.apply(batch))?;
            shared.sums().publish(set);
            Ok(summary)
        });
        writer.rewrites += rewrites;
        writer.discharges += discharges;
        // If indexing failed, the next maintenance step indexes the logged frames.
        let applied = applied
            .map(|summary| writer.summary = summary)
            .map_err(AppendError::Index);
        shared.publish(&writer.summary);
        shared.watches.touch(concerned);
        applied
    }
}

impl SharedStore {
    /// The tombstone of the rule that covers a record which arrives with `stamp`, if there is one.
    pub(super) fn rule_for(&self, record: &Record, stamp: Stamp) -> Option<ErasedRecord> {
        let parts = CoveredRecord::Body(record.body());
        self.notes.known().rule_for(parts, stamp).copied()
    }

    pub(super) fn must_be_ready(&self) -> Result<(), AppendError> {
        match self.state() {
            StoreState::Ready => Ok(()),
            StoreState::Rebuilding { progress, .. } => Err(AppendError::Rebuilding(progress)),
            StoreState::Closed => Err(AppendError::Index(ReadError::Closed)),
        }
    }
}
