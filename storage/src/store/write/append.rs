//! Writing: the one appender of a store.
//!
//! A call is one batch in the log with one sync, then one batch in the index, and only then an
//! answer: acknowledged records are durable and visible. It never writes a known record again, and
//! never brings back an erased one.

use super::merge_terms::MergeTerms;
use super::plan::{MergePlan, RecordVerdict};
use crate::log::{Frame, LogError, LogWriter, SpareJob};
use crate::store::entries::summary::IndexSummary;
use crate::store::error::{AppendError, ReadError, StoreError};
use crate::store::indexing::change::IndexChanges;
use crate::store::maintenance::tasks::StoreMaintenance;
use crate::store::read::reader::StoreReader;
use crate::store::shared::state::{IndexWriter, SharedStore, StoreState};
use model::clock::{ClockError, HybridClock};
use model::{Record, RecordId, Stamp, StoreRole};
use std::collections::BTreeSet;
use std::sync::{Arc, MutexGuard};

/// What became of one record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AppendOutcome {
    /// It is new.
    Created {
        /// The stamp it was given.
        stamp: Stamp,
    },
    /// It was known, and is durable.
    Exists {
        /// The stamp it has.
        stamp: Stamp,
    },
    /// It was erased; it does not come back.
    Erased,
    /// It is longer than a segment of the log can hold, and was not stored.
    TooLarge,
}

/// The only writer of a store.
#[derive(Debug)]
pub struct StoreWriter {
    log: LogWriter,
    shared: Arc<SharedStore>,
}

impl StoreWriter {
    pub(crate) fn new(log: LogWriter, shared: Arc<SharedStore>) -> Self {
        Self { log, shared }
    }

    /// Stores records that are not known yet and stamps them. `wall_ms` is milliseconds since the
    /// Unix epoch.
    ///
    /// The answers stand in the order of `records`. Of two valid envelopes of one id the one with
    /// the bytewise smaller signatures is kept, under the stamp of the first, unless that is closed
    /// ([`StoreReader::close`]). When this returns, everything it names is durable and visible.
    /// Cost: one sync, unless everything is known.
    ///
    /// # Errors
    ///
    /// [`AppendError`]; then nothing is acknowledged, though the records may become durable.
    /// Sending them again is safe.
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
            .map(|record| plan.admit(&shared, (record, None), StoreRole::Owned, terms));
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

    /// Gives the records of a plan their stamps: above every time handed out to queries so far, and
    /// above every other stamp, whatever becomes of these. Returns the ceiling that has to go to
    /// the log ahead of them, if one has; it counts only once it is durable.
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

    /// Stops in order, so that the next start need not check the index. Readers get
    /// [`ReadError::Closed`] from now on. Cost: reads the index folder once.
    ///
    /// # Errors
    ///
    /// [`StoreError`]; the log is whole all the same, and the next start checks or rebuilds the
    /// index.
    pub fn seal(mut self) -> Result<(), StoreError> {
        let shared = Arc::clone(&self.shared);
        let ready = shared.state() == StoreState::Ready;
        self.log.seal(shared.stamp())?;
        while ready && shared.step_to_the_end()? {}
        shared.close_index()
    }

    /// Seals the open segment early if compacting it would gain something, so that
    /// [`StoreMaintenance::compact`] may.
    ///
    /// # Errors
    ///
    /// [`StoreError`]; nothing changed, unless the log stopped.
    pub fn roll(&mut self) -> Result<(), StoreError> {
        let shared = Arc::clone(&self.shared);
        let mut writer = shared.writer();
        if shared.has_garbage(self.log.end().segment)? {
            Ok(self.end_segment(&mut writer)?)
        } else {
            Ok(())
        }
    }

    /// What is to be done now and then beside the writing, on a thread of its own.
    pub fn maintenance(&self) -> StoreMaintenance {
        StoreMaintenance::new(Arc::clone(&self.shared))
    }

    /// Preparing the next segment, if that is due: run it on another thread, so that no write waits
    /// for it.
    pub fn spare_job(&self) -> Option<SpareJob> {
        self.log.wants_spare()
    }

    /// A reader.
    pub fn reader(&self) -> StoreReader {
        StoreReader::new(Arc::clone(&self.shared))
    }

    /// The greatest stamp of a record in the log.
    pub fn greatest_stamp(&self) -> Stamp {
        self.log.greatest_stamp()
    }

    /// The clock that gives the stamps, for its health and for accepting a jump.
    pub fn clock(&self) -> MutexGuard<'_, HybridClock> {
        self.shared.clock()
    }

    pub(super) fn log(&self) -> &LogWriter {
        &self.log
    }

    pub(crate) fn shared(&self) -> &Arc<SharedStore> {
        &self.shared
    }

    /// The longest frame that the log takes, in bytes.
    pub(super) fn frame_bytes_max(&self) -> usize {
        self.log.frame_bytes_max()
    }

    /// The segment that takes appends.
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

    /// One batch in the log, then one in the index, which does not know the ids in `unknown`: they
    /// need not be looked up.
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
                    // Of a long append the first batches are durable.
                    shared.moment().written();
                }
                shared.catch_up_behind(writer);
                return Err(error.into());
            }
        };
        let end = self.log.end();
        let applied_before = writer.summary.postings;
        // A ceiling changes no entry, and ceilings go on when the disk is full. To note only the
        // new position there would stop the engine, and all queries with it.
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
            let (mut batch, set) = changes.into_batch(&mut shared.sums())?;
            batch.put(IndexSummary::key(), summary.encode());
            concerned = shared.watches.concerned(&batch, applied_before);
            index.apply(batch)?;
            shared.sums().publish(set);
            Ok(summary)
        });
        writer.rewrites += rewrites;
        writer.discharges += discharges;
        // Frames that are in the log and not in the index are taken up by the next step of
        // maintenance.
        let applied = applied
            .map(|summary| writer.summary = summary)
            .map_err(AppendError::Index);
        shared.publish(&writer.summary);
        shared.watches.touch(concerned);
        applied
    }
}

impl SharedStore {
    pub(super) fn must_be_ready(&self) -> Result<(), AppendError> {
        match self.state() {
            StoreState::Ready => Ok(()),
            StoreState::Rebuilding { progress, .. } => Err(AppendError::Rebuilding(progress)),
            StoreState::Closed => Err(AppendError::Index(ReadError::Closed)),
        }
    }
}
