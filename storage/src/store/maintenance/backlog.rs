//! Decides which segments are due for compaction, and sums up the work that is left.

use crate::store::entries::summary::SegmentGarbage;
use crate::store::error::ReadError;
use crate::store::shared::state::SharedStore;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

/// After a move, and on a full disk, a segment is compacted if its garbage exceeds this
/// percentage. It is below the share that the fortieth node takes from the others.
const SMALL_GARBAGE_PERCENT: u8 = 2;

/// Which segments are worth compacting. Each scope includes those before it.
///
/// If [`crate::store::StoreSettings::garbage_percent_max`] is 100, only [`Self::AllGarbage`]
/// compacts a segment for the sake of its garbage or its format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompactionScope {
    /// The segments that hold an erased body, exceed the garbage limit, predate rows, or were
    /// passed to [`crate::store::StoreMaintenance::mend`]. A full disk lowers the limit.
    Routine,
    /// Also the segments that were written before a partition was dropped, even with little
    /// garbage. While partitions are moving, this would rewrite them again and again.
    DroppedPartitions,
    /// Every segment that has garbage.
    AllGarbage,
}

/// The work that is left for compaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CompactionBacklog {
    /// An estimate of the bytes that compacting all segments with garbage would free.
    pub reclaimable_bytes: u64,
    /// The number of sealed segments that will be converted to rows.
    pub unconverted_segments: usize,
    /// The number of the log's segments.
    pub segments: usize,
}

/// Why a segment is due for compaction, the most urgent reason first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum CompactionReason {
    Erasure,
    Garbage,
    Damage,
    Conversion,
}

/// A segment that is due for compaction.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DueSegment {
    pub(crate) number: u32,
    pub(crate) reason: CompactionReason,
    /// The garbage as the index counts it, by the lengths of separate frames.
    pub(crate) garbage: SegmentGarbage,
    /// An estimate of the bytes that the garbage takes on disk.
    pub(crate) reclaimable_bytes: u64,
}

impl SharedStore {
    pub(super) fn backlog(&self) -> Result<CompactionBacklog, ReadError> {
        self.must_have_postings()?;
        let garbage = self.garbage_by_segment()?.into_iter();
        let reclaimable = garbage.map(|(number, it)| self.log.stored_bytes(number, it.bytes));
        Ok(CompactionBacklog {
            reclaimable_bytes: reclaimable.sum(),
            unconverted_segments: self.segments_to_convert().len(),
            segments: self.log.extents().len(),
        })
    }

    /// The sealed segments that are due, by their reason and then by most garbage.
    pub(super) fn due_segments(
        &self,
        scope: CompactionScope,
    ) -> Result<Vec<DueSegment>, ReadError> {
        let garbage = self.garbage_by_segment()?;
        let limits = self.garbage_limits(scope);
        let with_reason = |reason| move |number| (number, reason);
        let to_convert = self.segments_to_convert().into_iter();
        let mended = self.mended().clone().into_iter();
        let mut requested = BTreeMap::new();
        requested.extend(to_convert.map(with_reason(CompactionReason::Conversion)));
        requested.extend(mended.map(with_reason(CompactionReason::Damage)));

        let open = self.log.end().segment;
        let numbers = garbage.keys().chain(requested.keys()).copied();
        let sealed = BTreeSet::from_iter(numbers.filter(|number| *number < open));
        let mut due = Vec::from_iter(sealed.into_iter().filter_map(|number| {
            let garbage = garbage.get(&number).copied().unwrap_or_default();
            self.judge_segment(number, garbage, limits, requested.get(&number).copied())
        }));
        due.sort_by_key(|it| (it.reason, Reverse(it.reclaimable_bytes), it.number));
        Ok(due)
    }

    /// The open segment, if it should be sealed for the sake of its garbage. Routine garbage is no
    /// reason, since the segment will fill up anyway.
    pub(crate) fn due_open_segment(
        &self,
        scope: CompactionScope,
    ) -> Result<Option<DueSegment>, ReadError> {
        self.must_have_postings()?;
        let open = self.log.end().segment;
        let limits = self.garbage_limits(scope);
        let takes_any = scope == CompactionScope::AllGarbage || open <= limits.last_drop_segment;
        let garbage = self.garbage_by_segment()?.remove(&open);
        let garbage = garbage.filter(|it| takes_any || it.erased > 0);
        Ok(garbage.and_then(|garbage| self.judge_segment(open, garbage, limits, None)))
    }

    fn judge_segment(
        &self,
        number: u32,
        garbage: SegmentGarbage,
        limits: GarbageLimits,
        requested: Option<CompactionReason>,
    ) -> Option<DueSegment> {
        let reclaimable_bytes = match garbage.bytes {
            0 => 0,
            bytes => self.log.stored_bytes(number, bytes).max(1),
        };
        let length = self.log.segment_bytes(number);
        let reason = if garbage.erased > 0 {
            CompactionReason::Erasure
        } else if reclaimable_bytes > limits.allowed_bytes(number, length) {
            CompactionReason::Garbage
        } else {
            requested?
        };
        Some(DueSegment {
            number,
            reason,
            garbage,
            reclaimable_bytes,
        })
    }

    fn garbage_limits(&self, scope: CompactionScope) -> GarbageLimits {
        let settings = &self.place.settings;
        let is_automatic = settings.garbage_percent_max < 100;
        let is_full = self.place.reserve.is_short(&self.place.wal_dir);
        let percent = if scope == CompactionScope::AllGarbage {
            0
        } else if is_automatic && is_full {
            settings.garbage_percent_max.min(SMALL_GARBAGE_PERCENT)
        } else {
            settings.garbage_percent_max
        };
        let last_drop = self.sums().all_dropped().map(|(_, it)| it.before).max();
        let last_drop =
            last_drop.filter(|_| is_automatic && scope == CompactionScope::DroppedPartitions);
        GarbageLimits {
            percent,
            length_min: settings.log.segment_bytes_after(0),
            last_drop_segment: last_drop.map_or(0, |position| position.segment),
        }
    }

    fn segments_to_convert(&self) -> Vec<u32> {
        if self.place.settings.garbage_percent_max < 100 {
            self.compactor.to_convert()
        } else {
            Vec::new()
        }
    }

    fn garbage_by_segment(&self) -> Result<BTreeMap<u32, SegmentGarbage>, ReadError> {
        self.with_index(|index| {
            let mut all = BTreeMap::new();
            index.scan(&SegmentGarbage::prefix(), &[], &mut |key, value| {
                all.extend(SegmentGarbage::segment(key).zip(SegmentGarbage::decode(value)));
                ControlFlow::Continue(())
            })?;
            Ok(all)
        })
    }
}

/// How much garbage a segment may keep.
#[derive(Clone, Copy, Debug)]
struct GarbageLimits {
    percent: u8,
    /// `percent` refers to at least this length, so that a short segment is left alone for longer.
    length_min: u32,
    /// The segments up to this one may keep only [`SMALL_GARBAGE_PERCENT`]; 0 if there are none.
    last_drop_segment: u32,
}

impl GarbageLimits {
    fn allowed_bytes(self, segment: u32, length: u32) -> u64 {
        let share = |length, percent| u64::from(length) * u64::from(percent) / 100;
        let routine = share(length.max(self.length_min), self.percent);
        if segment <= self.last_drop_segment {
            routine.min(share(length, SMALL_GARBAGE_PERCENT))
        } else {
            routine
        }
    }
}
