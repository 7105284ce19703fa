//! The maintenance of a store: rebuilding, checking, compacting and scrubbing.
//!
//! It decides which work is due, but not when to run it. A thread of the node calls it, or the test
//! in a simulation.

use super::compaction::CompactionKnowledge;
use super::read_ahead::IndexReadAhead;
use crate::index::IndexBatch;
use crate::index::entry::{IdEntry, IndexTable, entry_id};
use crate::log::{
    DamageKind, Frame, FrameReadError as LogReadError, LogDamage, LogError, LogPosition,
    LogScrubber, ScanItem, SegmentCompaction,
};
use crate::store::entries::summary::SegmentGarbage;
use crate::store::error::{ReadError, RebuildProgress, StoreError};
use crate::store::shared::check_progress::CheckProgress;
use crate::store::shared::state::{SharedStore, StoreState};
use crate::stored::StoredRecord;
use model::{Home, RecordId};
use std::ops::ControlFlow;
use std::sync::Arc;

/// Maintains a store. More than one does no harm.
#[derive(Debug)]
pub struct StoreMaintenance {
    shared: Arc<SharedStore>,
    scrubber: LogScrubber,
    /// How far the index was read ahead; `None` once that is done.
    ahead: Option<IndexReadAhead>,
}

/// What a stretch of scrubbing found.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ScrubResult {
    /// Bytes that were read.
    pub bytes: u64,
    /// Stretches of the log that are not what was written.
    pub damages: Vec<LogDamage>,
    /// Records whose frame is sound and whose content does not hash to their id. They are never
    /// served.
    pub misnamed: Vec<(LogPosition, Home, RecordId)>,
    /// Whether this stretch ended at the end of the log; the next one begins at its start.
    pub finished: bool,
}

impl StoreMaintenance {
    pub(crate) fn new(shared: Arc<SharedStore>) -> Self {
        let scrubber = shared.log.scrubber();
        Self {
            shared,
            scrubber,
            ahead: Some(IndexReadAhead::default()),
        }
    }

    /// Takes one step of what is due to the index: rebuilding it, making the sketches of the homes'
    /// sets after a start, reading it ahead, comparing it with the log, or taking out what moved
    /// away. Returns whether there is more to do. Some 20 ms of a rebuild and a few of the rest,
    /// during which no record is appended unless it is read ahead.
    ///
    /// # Errors
    ///
    /// [`StoreError`] if there is a reason that a rebuild does not remove, a full disk for one. Try
    /// again later.
    pub fn step(&mut self) -> Result<bool, StoreError> {
        if let Some(ahead) = self.ahead.take_if(|_| self.shared.may_read_ahead()) {
            // The next step handles any error that this one met.
            self.ahead = self.shared.read_ahead(ahead).unwrap_or_default();
            return Ok(true);
        }
        let mut writer = self.shared.writer();
        let stepped = match self.shared.sketch_on(&writer) {
            Ok(0) => self.shared.step(&mut writer),
            sketched => sketched.map_err(StoreError::from),
        };
        match stepped {
            Ok(done) => Ok(done > 0),
            Err(StoreError::Read(ReadError::Index(_) | ReadError::Rebuilding(_))) => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// Has the index, the trees and the sums compared with the log again by the next steps, unless
    /// they are being compared. Any mismatch causes a rebuild of the index.
    pub fn check_again(&mut self) {
        let mut writer = self.shared.writer();
        if writer.check.is_none() && self.shared.state() == StoreState::Ready {
            writer.check = Some(CheckProgress::new(&writer));
        }
    }

    /// How often the index was compared with the whole log since the start, and was right.
    pub fn checks(&self) -> u64 {
        self.shared.writer().checks
    }

    /// How far the index reflects the log.
    pub fn progress(&self) -> RebuildProgress {
        self.shared.progress()
    }

    /// Sets the remaining seconds of a rebuild, which are reported to the callers that it refuses.
    pub fn expect_rebuilt_in(&mut self, seconds: Option<u64>) {
        self.shared.expect_rebuilt_in(seconds);
    }

    /// Whether queries and appends wait for the steps that are left.
    pub fn is_urgent(&self) -> bool {
        matches!(self.shared.state(), StoreState::Rebuilding { .. })
    }

    /// Has the segment of a damage rewritten by [`StoreMaintenance::compact`] in which no record
    /// cannot be read any more, once it is sealed: until then exports and scans tell of the damage.
    pub fn mend(&self, damage: &LogDamage) {
        if damage.kind != DamageKind::SegmentMissing {
            self.shared.mended().insert(damage.segment);
        }
    }

    /// Has later starts know of missing segments no more, where no record that this store should
    /// have was last in one: to be called once other nodes have brought all that they had. Returns
    /// whether none is missing now.
    ///
    /// # Errors
    ///
    /// [`StoreError`]; those that are left are missing as before.
    pub fn close_gaps(&mut self) -> Result<bool, StoreError> {
        let mut all = true;
        for segment in self.shared.compactor.missing() {
            if self.unreadable_in(&LogDamage::missing(segment))?.is_empty() {
                self.shared
                    .compactor
                    .close_gap(segment, self.shared.stamp())?;
                tracing::info!(segment, "all records of a missing segment are restored");
            } else {
                all = false;
            }
        }
        Ok(all)
    }

    /// As [`StoreMaintenance::compact_gently`], without a rest.
    ///
    /// # Errors
    ///
    /// As there.
    pub fn compact(&mut self) -> Result<Option<SegmentCompaction>, StoreError> {
        self.compact_gently(&mut || {})
    }

    /// Rewrites the sealed segment that gains most from it, if one holds an erased body or more
    /// garbage than the setting allows, or was named to [`StoreMaintenance::mend`]. Reads and
    /// appends go on; `rest` is called every few milliseconds, so that they get at processors and
    /// disks. Returns what came of it; `None` if no segment is due.
    ///
    /// # Errors
    ///
    /// [`StoreError`]; the segment is as it was.
    pub fn compact_gently(
        &mut self,
        rest: &mut dyn FnMut(),
    ) -> Result<Option<SegmentCompaction>, StoreError> {
        let shared = &self.shared;
        shared.must_have_postings()?;
        let due = self.due()?;
        // While a home is being dropped, the frames counted as its garbage may not go yet.
        let Some(dropped) = shared.dropped_for_good() else {
            return Ok(None);
        };
        for (segment, before) in due {
            // The frames that compaction drops must not be missed by an index that a crash takes
            // back in time.
            shared.with_index(|index| Ok(index.flush()?))?;
            let superseded = shared.superseded_in(segment)?;
            let mut known = CompactionKnowledge {
                shared,
                dropped: &dropped,
                erases: before.erased > 0,
                in_doubt: false,
                looked_at: 0,
                rest: &mut *rest,
            };
            let compacted =
                match shared
                    .compactor
                    .compact_knowing(segment, shared.stamp(), &mut known)
                {
                    Err(LogError::NotSealed(_)) => continue,
                    compacted => compacted?,
                };
            shared.mended().remove(&segment);
            let is_clean = !known.in_doubt && compacted.damages.is_empty();
            // Damaged bytes that were copied aside may be of any frame.
            let is_gone = is_clean && shared.compactor.has_copies(segment).is_ok_and(|has| !has);
            if is_gone {
                shared.forget(superseded, rest)?;
            }
            let _writer = shared.writer();
            shared.with_index(|index| {
                let key = SegmentGarbage::key(segment);
                let now = index
                    .get(&key)?
                    .as_deref()
                    .and_then(SegmentGarbage::decode)
                    .unwrap_or_default();
                let mut batch = IndexBatch::default();
                match now.without(before) {
                    SegmentGarbage {
                        bytes: 0,
                        erased: 0,
                    } => batch.delete(key),
                    left => batch.put(key, left.encode()),
                }
                Ok(index.apply(batch)?)
            })?;
            return Ok(Some(compacted));
        }
        Ok(None)
    }

    /// Removes what erasures have left outside the log, if anything: subjects and predicates in the
    /// files of the index, and copies of damaged bytes. Reads and appends go on; `rest` is called
    /// every few milliseconds. Returns whether there was something to do. Cost: a copy of the whole
    /// index, for all erasures so far together.
    ///
    /// # Errors
    ///
    /// [`StoreError`]; the store works as before, and the purge is still due.
    pub fn purge(&mut self, rest: &mut dyn FnMut()) -> Result<bool, StoreError> {
        self.shared.purge(rest)
    }

    /// Reads on in the log for about `bytes_max` bytes, checking every checksum, and every id once
    /// in the life of the store: a record with an unchanged checksum has the content that was
    /// hashed then.
    ///
    /// # Errors
    ///
    /// [`ReadError::Log`] if the disk refuses; damage is no error, it is reported.
    pub fn scrub(&mut self, bytes_max: u64) -> Result<ScrubResult, ReadError> {
        let mut found = ScrubResult::default();
        let progress = self.scrubber.step(bytes_max, &mut |item| match item {
            ScanItem::Damage(damage) => found.damages.push(damage),
            ScanItem::Frame(position, Frame::Record(record) | Frame::Hint(record)) => {
                let stored = StoredRecord::new(&record, record.stamp);
                if !stored.is_some_and(|stored| self.shared.is_named_right(position, &stored)) {
                    found.misnamed.push((position, record.home, record.id));
                }
            }
            ScanItem::Frame(..) => {}
        })?;
        found.bytes = progress.bytes;
        found.finished = progress.complete;
        Ok(found)
    }

    /// The records that lie where there is damage and cannot be read; erased ones are none. Cost: a
    /// look at every `i` entry, and the records there are read: of a compacted segment all, for its
    /// positions are no offsets. Memory: 48 bytes for each of them.
    ///
    /// # Errors
    ///
    /// [`ReadError`] if the index or the disk refuses; damage is no error.
    pub fn unreadable_in(&self, damage: &LogDamage) -> Result<Vec<(Home, RecordId)>, ReadError> {
        let mut places = Vec::new();
        let is_there = |entry: &IdEntry| {
            let IdEntry {
                position, length, ..
            } = *entry;
            let overlaps =
                position.at < damage.to && damage.from < position.at.saturating_add(length);
            position.segment == damage.segment && (overlaps || damage.generation > 0)
        };
        let is_wanted =
            |entry: &IdEntry| !entry.erased && !self.shared.dropped(entry.home).takes(entry);
        self.shared.with_index(|index| {
            index.scan(&IndexTable::Id.prefix(), &[], &mut |key, value| {
                let here = entry_id(key).zip(IdEntry::decode(value));
                let here = here.filter(|(_, entry)| is_there(entry) && is_wanted(entry));
                places
                    .extend(here.map(|(id, entry)| (entry.position, entry.length, entry.home, id)));
                ControlFlow::Continue(())
            })?;
            Ok(())
        })?;
        let mut unreadable = Vec::new();
        for (position, length, home, id) in places {
            match self.shared.log.read(position, length) {
                Ok(read) if read.frame().record_id() == Some(id) => {}
                Ok(_) => unreadable.push((home, id)),
                Err(LogReadError::Damaged(_) | LogReadError::Gone(_)) => {
                    unreadable.push((home, id))
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(unreadable)
    }

    /// The segments that are due, those with erased bodies first, then by garbage.
    fn due(&self) -> Result<Vec<(u32, SegmentGarbage)>, ReadError> {
        let mut due = Vec::new();
        self.shared.with_index(|index| {
            index.scan(&SegmentGarbage::prefix(), &[], &mut |key, value| {
                due.extend(SegmentGarbage::segment(key).zip(SegmentGarbage::decode(value)));
                ControlFlow::Continue(())
            })?;
            Ok(())
        })?;
        let settings = &self.shared.place.settings;
        let bytes_max = u64::from(settings.log.segment_bytes_max)
            * u64::from(settings.garbage_percent_max)
            / 100;
        let open = self.shared.log.end().segment;
        let mended = self.shared.mended().clone();
        let is_due = |segment: &u32, garbage: &SegmentGarbage| {
            garbage.erased > 0 || garbage.bytes > bytes_max || mended.contains(segment)
        };
        let unnamed: Vec<_> = mended
            .iter()
            .filter(|segment| due.iter().all(|(other, _)| other != *segment))
            .collect();
        due.extend(
            unnamed
                .into_iter()
                .map(|segment| (*segment, SegmentGarbage::default())),
        );
        due.retain(|(segment, garbage)| *segment < open && is_due(segment, garbage));
        due.sort_by_key(|(segment, garbage)| {
            (garbage.erased == 0, u64::MAX - garbage.bytes, *segment)
        });
        Ok(due)
    }
}
