//! The maintenance of a store: rebuilding, checking, compacting and scrubbing.
//!
//! This module decides which work is due, but not when to run it. The caller is a node's
//! maintenance thread, or a simulation.

use super::backlog::{CompactionBacklog, CompactionScope};
use super::read_ahead::IndexReadAhead;
use crate::index::entry::IdEntry;
use crate::log::{
    DamageKind, Frame, FrameReadError as LogReadError, LogDamage, LogPosition, LogScrubber,
    ScanItem, SegmentCompaction,
};
use crate::store::error::{ReadError, RebuildProgress, StoreError};
use crate::store::shared::check_progress::CheckProgress;
use crate::store::shared::state::{SharedStore, StoreState};
use crate::stored::StoredRecord;
use model::{Home, RecordId};
use std::sync::Arc;

/// The handle for a store's background work. Several may be used at once.
#[derive(Debug)]
pub struct StoreMaintenance {
    shared: Arc<SharedStore>,
    scrubber: LogScrubber,
    /// The progress of warming the index cache; `None` once it is done.
    ahead: Option<IndexReadAhead>,
}

/// The findings of one step of re-reading the log to detect damage.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ScrubResult {
    /// The number of log bytes that this step checked.
    pub bytes: u64,
    /// The damaged ranges found in the log.
    pub damages: Vec<LogDamage>,
    /// Records whose frame is intact but whose content does not hash to their id. They are never
    /// served.
    pub misnamed: Vec<(LogPosition, Home, RecordId)>,
    /// Whether this step reached the end of the log. The next step then starts a new pass.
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

    /// Runs one step of pending index work: rebuilding, building sketches after a start, warming
    /// the cache, checking against the log, or removing dropped partitions. Returns whether work
    /// remains.
    ///
    /// A rebuild step takes about 20 ms, and the others a few. All but cache warming block appends.
    ///
    /// # Errors
    ///
    /// Returns a [`StoreError`] for a problem that a rebuild cannot fix, such as
    /// [`StoreError::Space`]. Retry later.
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

    /// Schedules a check of the index, trees and sums against the log, unless one is running. Any
    /// mismatch causes a rebuild of the index.
    pub fn check_again(&mut self) {
        let mut writer = self.shared.writer();
        if writer.check.is_none() && self.shared.state() == StoreState::Ready {
            writer.check = Some(CheckProgress::new(&writer));
        }
    }

    /// Number of complete index checks that have passed since the store was opened.
    pub fn checks(&self) -> u64 {
        self.shared.writer().checks
    }

    /// The progress of indexing the log.
    pub fn progress(&self) -> RebuildProgress {
        self.shared.progress()
    }

    /// Sets the remaining seconds of a rebuild, which are reported to the callers that it refuses.
    pub fn expect_rebuilt_in(&mut self, seconds: Option<u64>) {
        self.shared.expect_rebuilt_in(seconds);
    }

    /// Whether the index is being rebuilt, so that queries and appends depend on the remaining
    /// steps.
    pub fn is_urgent(&self) -> bool {
        matches!(self.shared.state(), StoreState::Rebuilding { .. })
    }

    /// Schedules a damaged segment for [`StoreMaintenance::compact`] once it is sealed. Call this
    /// after all its unreadable records are restored. Until the compaction, exports and scans still
    /// report the damage.
    pub fn mend(&self, damage: &LogDamage) {
        if damage.kind != DamageKind::SegmentMissing {
            self.shared.mended().insert(damage.segment);
        }
    }

    /// Replaces each missing segment whose records are all restored with an empty one, so that
    /// later starts stop reporting it. Call this once other nodes have sent everything they have.
    /// Returns whether no segment is missing any more.
    ///
    /// # Errors
    ///
    /// Returns a [`StoreError`] if the index or the disk fails. The remaining segments stay
    /// missing.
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

    /// Compacts a log segment like [`StoreMaintenance::compact_gently`], in the routine scope and
    /// without pauses.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as `compact_gently`.
    pub fn compact(&mut self) -> Result<Option<SegmentCompaction>, StoreError> {
        self.compact_gently(CompactionScope::Routine, &mut || {})
    }

    /// Compacts the sealed segment in `scope` that needs it most, among those for which there is
    /// disk space. Returns `None` if no segment is due.
    ///
    /// Reads and appends continue; `rest` is called every few milliseconds to yield CPU and disk
    /// time to them.
    ///
    /// # Errors
    ///
    /// Returns [`StoreError::Space`] if there is space for none of the segments that are due, or
    /// another [`StoreError`] if the index or the disk fails. The segment stays readable.
    pub fn compact_gently(
        &mut self,
        scope: CompactionScope,
        rest: &mut dyn FnMut(),
    ) -> Result<Option<SegmentCompaction>, StoreError> {
        self.shared.compact_next(scope, rest)
    }

    /// Sums up the work that is left for compaction. Reads the start of each segment with garbage,
    /// once while the store is open.
    ///
    /// # Errors
    ///
    /// Returns a [`ReadError`] if the index is unavailable.
    pub fn backlog(&self) -> Result<CompactionBacklog, ReadError> {
        self.shared.backlog()
    }

    /// Removes the index that was set aside at the last rebuild, if there is one, to free its
    /// space.
    pub fn remove_unused_index(&self) {
        self.shared.remove_unused_index();
    }

    /// Removes the traces of erased records outside the log: subjects and predicates in the index
    /// files, and copies of damaged bytes. Returns whether a purge was due.
    ///
    /// One purge copies the whole index and covers all erasures so far. Reads and appends continue;
    /// `rest` is called every few milliseconds.
    ///
    /// # Errors
    ///
    /// Returns a [`StoreError`] if the index or the disk fails. The purge then remains due.
    pub fn purge(&mut self, rest: &mut dyn FnMut()) -> Result<bool, StoreError> {
        self.shared.purge(rest)
    }

    /// Scrubs about the next `bytes_max` bytes of the log, verifying every checksum. Each record's
    /// id is verified only once while the store is open, since an unchanged checksum implies
    /// unchanged content.
    ///
    /// # Errors
    ///
    /// Returns [`ReadError::Log`] if a read fails. Damage is reported in the result instead.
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

    /// Lists the unreadable records in a damaged range, excluding erased ones.
    ///
    /// Scans all `s` entries and reads the records in the range, using 90 bytes of memory for each.
    /// In a compacted segment it reads all records, because positions there are not file offsets.
    ///
    /// # Errors
    ///
    /// Returns a [`ReadError`] if the index or the disk fails. Damage is not an error.
    pub fn unreadable_in(&self, damage: &LogDamage) -> Result<Vec<(Home, RecordId)>, ReadError> {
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
        let records = self
            .shared
            .records_where(|entry| is_there(entry) && is_wanted(entry))?;
        let mut unreadable = Vec::new();
        for (id, entry) in records {
            let home = entry.home;
            match self.shared.log.read(entry.position, entry.length) {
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
}
