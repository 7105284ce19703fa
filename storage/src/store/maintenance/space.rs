//! Estimates the disk space that a rebuild, a compaction or a purge needs, and asks the
//! [reserve](crate::space) for it. An index that was set aside gives way to any such work.

use super::backlog::{CompactionReason, DueSegment};
use crate::disk::is_full;
use crate::index::folder;
use crate::log::{Frame, LogPosition, LogWriter, ScanItem};
use crate::space::{
    DiskReserve, DiskWork, INDEX_BYTES_PER_RECORD, INDEX_BYTES_PER_SUBJECT_BYTE, ReserveLoan,
    SpaceShortage,
};
use crate::store::error::{ReadError, StoreError};
use crate::store::read::reader::StoreReader;
use crate::store::shared::state::{IndexWriter, SharedStore, StorePlace};
use crate::stored::StoredRecord;
use std::error::Error;
use std::ops::ControlFlow;

/// An index is at most this many times as large as its log, even with the longest subjects. With
/// so much space, the log need not be sampled.
const INDEX_BYTES_PER_LOG_BYTE_MAX: u64 = 8;
/// The number of segments from whose records the index's size is estimated.
const SAMPLED_SEGMENTS: usize = 8;
/// The share of a segment that is added to the estimate of its compacted size, for the offset table
/// and for errors.
const MARGIN_PERCENT: u64 = 6;

impl StoreReader {
    /// The reserve of this store's disks, which knows what maintenance has borrowed from it.
    pub fn reserve(&self) -> &DiskReserve {
        &self.shared.place.reserve
    }

    /// Whether writes must be refused, because the disk of the log or the index is below its
    /// reserve.
    pub fn is_short_of_space(&self) -> bool {
        let place = &self.shared.place;
        place.reserve.is_short(&place.wal_dir) || place.reserve.is_short(&place.db_dir)
    }

    /// Whether the reserve is nearly gone on the disk of the log or the index.
    pub fn is_reserve_used_up(&self) -> bool {
        let place = &self.shared.place;
        place.reserve.is_used_up(&place.wal_dir) || place.reserve.is_used_up(&place.db_dir)
    }

    /// The length of the log in bytes, without the space that is preallocated.
    pub fn log_bytes(&self) -> u64 {
        self.shared.log.bytes_before(self.shared.log.end())
    }
}

impl SharedStore {
    /// Fails unless the rest of the index fits above the reserve. Each step of a rebuild checks
    /// this, since the estimate may be too low, and other programs may fill the disk.
    pub(super) fn must_have_space_to_rebuild(
        &self,
        writer: &mut IndexWriter,
    ) -> Result<(), StoreError> {
        let place = &self.place;
        let check = |bytes| (place.reserve).check(DiskWork::IndexRebuild, &place.db_dir, bytes);
        let log_bytes = self.log.bytes_before(self.log.end());
        let upper_bound = log_bytes.saturating_mul(INDEX_BYTES_PER_LOG_BYTE_MAX);
        if !place.engine.has_folder() || check(upper_bound).is_ok() {
            return Ok(());
        }
        let index_bytes = match writer.expected_bytes {
            Some(bytes) => bytes,
            None => *writer.expected_bytes.insert(self.sample_index_bytes()?),
        };
        let passes = [writer.summary.ids, writer.summary.postings];
        let unread = passes.map(|done| log_bytes.saturating_sub(self.log.bytes_before(done)));
        let needed_bytes = share_of(index_bytes, unread.into_iter().sum(), 2 * log_bytes);
        Ok(self.making_space(|| check(needed_bytes))?)
    }

    /// Runs `rewrite` if there is space for the segment's new file.
    pub(super) fn with_space_to_compact<T>(
        &self,
        segment: &DueSegment,
        rewrite: impl FnOnce() -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let StorePlace {
            reserve, wal_dir, ..
        } = &self.place;
        let length = u64::from(self.log.segment_bytes(segment.number));
        let kept_bytes = length.saturating_sub(segment.reclaimable_bytes);
        let needed_bytes = kept_bytes + length * MARGIN_PERCENT / 100;
        let work = match segment.reason == CompactionReason::Conversion {
            true => DiskWork::Conversion,
            false => DiskWork::Compaction,
        };
        let _loan = self.making_space(|| match segment.reason {
            CompactionReason::Erasure | CompactionReason::Garbage => {
                reserve.borrow(work, wal_dir, needed_bytes).map(Some)
            }
            CompactionReason::Damage | CompactionReason::Conversion => {
                reserve.check(work, wal_dir, needed_bytes).map(|()| None)
            }
        })?;
        rewrite().map_err(|error| match is_full(&error) {
            true => reserve.after_failure(work, wal_dir, needed_bytes).into(),
            false => error,
        })
    }

    /// Runs `copy` if there is space for a copy of the index: twice its size, since an engine
    /// writes each entry to a journal first.
    pub(super) fn with_space_to_purge<T>(
        &self,
        copy: impl FnOnce() -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let StorePlace {
            disk,
            reserve,
            db_dir,
            ..
        } = &self.place;
        let path = folder::folder(db_dir, self.writer().number);
        let needed_bytes = disk.used_bytes(&path).unwrap_or(0).saturating_mul(2);
        let work = DiskWork::Purge;
        let _loan = self.making_space(|| reserve.borrow(work, db_dir, needed_bytes))?;
        copy().map_err(|error| match is_full(&error) {
            true => reserve.after_failure(work, db_dir, needed_bytes).into(),
            false => error,
        })
    }

    /// Asks for the space of the segment that follows `open`. It may come from the reserve if
    /// sealing and compacting `open` gives as much back, or completes an erasure.
    pub(crate) fn space_to_roll(
        &self,
        open: &DueSegment,
        log: &LogWriter,
    ) -> Result<Option<ReserveLoan>, SpaceShortage> {
        let StorePlace {
            reserve, wal_dir, ..
        } = &self.place;
        let needed_bytes = u64::from(log.bytes_to_roll());
        let freed_bytes = u64::from(log.unused_bytes()) + open.reclaimable_bytes;
        let may_borrow = needed_bytes <= freed_bytes || open.reason == CompactionReason::Erasure;
        let work = DiskWork::Compaction;
        self.making_space(|| match may_borrow {
            true => reserve.borrow(work, wal_dir, needed_bytes).map(Some),
            false => reserve.check(work, wal_dir, needed_bytes).map(|()| None),
        })
    }

    /// Calls `ask`, and calls it again if it fails and an unused index could be removed.
    pub(super) fn making_space<T>(
        &self,
        ask: impl Fn() -> Result<T, SpaceShortage>,
    ) -> Result<T, SpaceShortage> {
        match ask() {
            Err(_) if self.remove_unused_index() => ask(),
            answer => answer,
        }
    }

    /// Removes the index that was set aside. Returns whether there was one.
    pub(super) fn remove_unused_index(&self) -> bool {
        if !self.place.engine.has_folder() {
            return false;
        }
        let removed = folder::remove_set_aside(&self.place.db_dir);
        match &removed {
            Ok(true) => tracing::info!("removed the index that was set aside, to free its space"),
            Ok(false) => {}
            Err(error) => tracing::debug!(
                error = error as &dyn Error,
                "cannot remove the index that was set aside"
            ),
        }
        removed.unwrap_or(false)
    }

    /// Estimates the size of the whole index from a few segments that are spread over the log.
    fn sample_index_bytes(&self) -> Result<u64, ReadError> {
        let end = self.log.end();
        let segments =
            Vec::from_iter((1..=end.segment).filter(|it| self.log.segment_bytes(*it) > 0));
        let stride = segments.len().div_ceil(SAMPLED_SEGMENTS).max(1);
        let mut index_bytes = 0;
        let mut sampled_bytes = 0;
        for segment in segments.into_iter().step_by(stride) {
            index_bytes += self.index_bytes_of(segment)?;
            sampled_bytes += u64::from(self.log.segment_bytes(segment));
        }
        Ok(share_of(
            index_bytes,
            self.log.bytes_before(end),
            sampled_bytes,
        ))
    }

    /// Estimates the size of the entries of a segment's records. Successive claims on one subject
    /// share its bytes.
    fn index_bytes_of(&self, segment: u32) -> Result<u64, ReadError> {
        let mut bytes = 0;
        let mut last_subject = String::new();
        self.log.scan(LogPosition { segment, at: 0 }, &mut |item| {
            match item {
                ScanItem::Frame(position, _) if position.segment > segment => {
                    return ControlFlow::Break(());
                }
                ScanItem::Frame(_, Frame::Record(frame) | Frame::Hint(frame)) => {
                    bytes += INDEX_BYTES_PER_RECORD;
                    let record = StoredRecord::new(&frame, frame.stamp);
                    let claim = record.as_ref().and_then(StoredRecord::assertion);
                    let subject = claim.map(|claim| claim.body.subject.as_str());
                    if let Some(subject) = subject.filter(|it| *it != last_subject) {
                        bytes += INDEX_BYTES_PER_SUBJECT_BYTE * subject.len() as u64;
                        subject.clone_into(&mut last_subject);
                    }
                }
                ScanItem::Frame(..) | ScanItem::Damage(_) => {}
            }
            ControlFlow::Continue(())
        })?;
        Ok(bytes)
    }
}

/// Multiplies `bytes` by `part / whole`, and rounds up.
fn share_of(bytes: u64, part: u64, whole: u64) -> u64 {
    let share = (u128::from(bytes) * u128::from(part)).div_ceil(whole.max(1).into());
    u64::try_from(share).unwrap_or(u64::MAX)
}
