//! Comparing the index with the log: after an unclean stop, and from time to time.
//!
//! This module checks that every record in the log has its entries. [`super::check_entries`] checks
//! that every entry matches its frame, and that the sums of the sets match their elements. The
//! check repairs nothing: one disagreement is reason enough to rebuild. It works in steps, each of
//! which keeps writes out while it runs.

use crate::index::entry::hint::{HintEntry, hint_home_key, hint_home_value};
use crate::index::entry::{IdEntry, Posting};
use crate::index::{Index, IndexError};
use crate::log::{self, Frame, LogPosition, LogReader, ScanItem};
use crate::store::entries::dropped_home::{DroppedHome, dropped_in};
use crate::store::entries::element::digest_of;
use crate::store::entries::hint::{hint_entry, hint_in};
use crate::store::entries::id::{id_entry_in, record_at};
use crate::store::entries::posting_keys::RecordFiling;
use crate::store::entries::summary::{RecordCounts, SegmentGarbage, superseded_key};
use crate::store::error::{ReadError, disagrees};
use crate::store::indexing::change::frame_length;
use crate::store::shared::check_progress::{CheckProgress, FrameCounts};
use crate::store::shared::state::{IndexWriter, SharedStore};
use crate::stored::StoredRecord;
use model::set::{SetKey, SetLeaf};
use model::{Home, RecordId};
use std::ops::ControlFlow;

/// Number of frames or entries checked per step. A step blocks writes for a millisecond or two.
pub(super) const STEP: usize = 64;

impl CheckProgress {
    /// Starts a check at the beginning of the log.
    pub(crate) fn new(writer: &IndexWriter) -> Self {
        let IndexWriter {
            rewrites,
            discharges,
            ..
        } = *writer;
        Self::Log(
            LogPosition::START,
            FrameCounts {
                rewrites,
                discharges,
                ..FrameCounts::default()
            },
        )
    }
}

impl SharedStore {
    /// Runs one step of the index check. Returns the number of items compared, or 0 if no check is
    /// in progress.
    pub(super) fn check_on(&self, writer: &mut IndexWriter) -> Result<u64, ReadError> {
        let Some(check) = writer.check.take() else {
            return Ok(0);
        };
        let compared = self.compare(writer, check);
        match &compared {
            Ok((_, Some(next))) => writer.check = Some(next.clone()),
            Ok((_, None)) => (writer.is_doubted, writer.checks) = (false, writer.checks + 1),
            Err(_) => writer.is_doubted = false, // the index is abandoned
        }
        self.publish_check(writer);
        let (compared, _) = compared?;
        Ok(compared.max(1))
    }

    /// Runs a complete index check, for `verify`. Calls `progress` with the number of items
    /// compared so far.
    pub(crate) fn check_all(&self, progress: &mut dyn FnMut(u64)) -> Result<(), ReadError> {
        let mut check = Some(CheckProgress::new(&self.writer()));
        let mut compared = 0;
        while let Some(now) = check {
            let (more, next) = self.compare(&self.writer(), now)?;
            compared += more;
            check = next;
            progress(compared);
        }
        Ok(())
    }

    /// Runs one step of comparing the index with the log, resuming at `check`. The caller holds the
    /// writer lock, so the index cannot change.
    fn compare(
        &self,
        writer: &IndexWriter,
        check: CheckProgress,
    ) -> Result<(u64, Option<CheckProgress>), ReadError> {
        self.with_index(|index| {
            let comparison = IndexCheck {
                index,
                log: &self.log,
                set_key: &self.place.set_key,
            };
            match check {
                CheckProgress::Index(from) => comparison.index_step(&from),
                CheckProgress::Sums(number) => {
                    comparison.sum_step(number, |home| self.sums().hours(home))
                }
                CheckProgress::Log(from, seen) => comparison.log_step(from, seen, writer),
            }
        })
    }
}

/// An index and the log that it should reflect.
pub(super) struct IndexCheck<'a> {
    pub(crate) index: &'a dyn Index,
    pub(crate) log: &'a LogReader,
    pub(crate) set_key: &'a SetKey,
}

impl IndexCheck<'_> {
    fn log_step(
        &self,
        from: LogPosition,
        mut seen: FrameCounts,
        writer: &IndexWriter,
    ) -> Result<(u64, Option<CheckProgress>), ReadError> {
        let mut compared = 0;
        let mut failed = None;
        let mut in_doubt = LogPosition::START;
        let next = self.log.scan(from, &mut |item| {
            match item {
                // Skip frames in a damaged range: even one with a valid CRC may be misplaced.
                ScanItem::Frame(position, _) if position < in_doubt => compared += 1,
                ScanItem::Frame(position, frame) => {
                    compared += 1;
                    failed = self.frame(position, &frame, &mut seen).err();
                }
                ScanItem::Damage(damage) => {
                    seen.is_damaged = true;
                    // File offsets in a compacted segment are not log positions.
                    let at = if damage.generation == 0 { damage.to } else { 0 };
                    in_doubt = LogPosition {
                        segment: damage.segment,
                        at,
                    };
                }
            }
            if failed.is_some() || compared == STEP {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })?;
        let compared_in_all = compared as u64;
        match failed {
            Some(error) => Err(error),
            None if compared == STEP => Ok((compared_in_all, Some(CheckProgress::Log(next, seen)))),
            None if seen.rewrites != writer.rewrites => {
                // Records were superseded meanwhile, so the counts cannot be verified. Restart only
                // after an unclean stop; otherwise check just the entries, or the check might never
                // end.
                let next = if writer.is_doubted {
                    CheckProgress::new(writer)
                } else {
                    CheckProgress::Index(Vec::new())
                };
                Ok((compared_in_all, Some(next)))
            }
            None => {
                let mut counts = writer.summary.counts;
                if seen.discharges != writer.discharges {
                    counts.hints = seen.counts.hints;
                }
                self.counts_fit(&seen, counts)?;
                Ok((compared_in_all, Some(CheckProgress::Index(Vec::new()))))
            }
        }
    }

    /// Checks that the index's counts match the log, and that it knows every segment with erased
    /// bodies.
    fn counts_fit(&self, seen: &FrameCounts, counts: RecordCounts) -> Result<(), ReadError> {
        if !seen.is_damaged && seen.counts != counts {
            let found = seen.counts;
            let noted = counts;
            return Err(IndexError::Disagrees(format!(
                "the log holds {found:?}, the index counts {noted:?}"
            ))
            .into());
        }
        for segment in &seen.erased_in {
            let garbage = self
                .index
                .get(&SegmentGarbage::key(*segment))?
                .as_deref()
                .and_then(SegmentGarbage::decode);
            if garbage.is_none_or(|garbage| garbage.erased == 0) {
                let unknown = format!(
                    "segment {segment} holds an erased body that the index does not know of"
                );
                return Err(IndexError::Disagrees(unknown).into());
            }
        }
        Ok(())
    }

    /// Checks that the index has the entries for one frame.
    fn frame(
        &self,
        position: LogPosition,
        frame: &Frame<'_>,
        seen: &mut FrameCounts,
    ) -> Result<(), ReadError> {
        match frame {
            Frame::Record(record) => self.record(position, frame, record, seen),
            Frame::Erased { id, signatures, .. } => match self.id_entry(id)? {
                // A short tombstone has taken the place of this one.
                Some(entry) if entry.erased && entry.position > position => Ok(()),
                Some(entry) if entry.erased => {
                    seen.counts.erased += u64::from(entry.position == position);
                    self.has_element(id, &entry, Some(signatures))
                }
                _ => Err(missing("erased i", position).into()),
            },
            Frame::Lost(lost) => match self.id_entry(&lost.id)? {
                Some(entry) => self.has_element(&lost.id, &entry, None),
                None if lost.position < self.dropped(lost.home)?.before => Ok(()),
                None => Err(missing("i", lost.position).into()),
            },
            Frame::Stamp { id, stamp, .. } => match self.id_entry(id)? {
                // A `Stamp` frame does not apply to a record stored after it.
                Some(entry) if entry.position < position && entry.stamp > *stamp => {
                    Err(missing("lower i", position).into())
                }
                _ => Ok(()),
            },
            Frame::HomeDropped { home, .. }
                if self.dropped(*home)?.before < position && *home != Home::GLOBAL =>
            {
                Err(missing("m dropped", position).into())
            }
            Frame::HomeDropped { .. }
            | Frame::Close { .. }
            | Frame::Ceiling { .. }
            | Frame::Seal { .. }
            | Frame::Offsets { .. }
            | Frame::Version { .. } => Ok(()),
            Frame::Hint(record) => self.hint(position, frame, record, seen),
            Frame::HintDone { home, id, .. } => match self.hint_entry(*home, id)? {
                Some(entry) if entry.position < position => {
                    Err(disagrees("a delivered hint is", entry.position).into())
                }
                _ => Ok(()),
            },
        }
    }

    /// Checks that a hint has its index entries, or is marked as superseded or erased.
    fn hint(
        &self,
        position: LogPosition,
        frame: &Frame<'_>,
        record: &log::RecordFrame<'_>,
        seen: &mut FrameCounts,
    ) -> Result<(), ReadError> {
        let id = &record.id;
        if self.id_entry(id)?.is_some_and(|entry| entry.erased) {
            seen.erased_in.insert(position.segment);
            return Ok(());
        }
        match self.hint_entry(record.home, id)? {
            Some(entry) if entry.position == position => {
                seen.counts.hints += 1;
                let fits = entry == hint_entry(position, frame_length(frame), record)
                    && self.index.get(&hint_home_key(id))? == Some(hint_home_value(record.home));
                if fits {
                    Ok(())
                } else {
                    Err(missing("h or j", position).into())
                }
            }
            _ if self.index.get(&superseded_key(id, position))?.is_some() => Ok(()),
            _ => Err(missing("h", position).into()),
        }
    }

    /// Checks that the index has the entries for a record frame.
    fn record(
        &self,
        position: LogPosition,
        frame: &Frame<'_>,
        record: &log::RecordFrame<'_>,
        seen: &mut FrameCounts,
    ) -> Result<(), ReadError> {
        match self.id_entry(&record.id)? {
            None if position < self.dropped(record.home)?.before => Ok(()),
            None => Err(missing("i", position).into()),
            Some(entry) if entry.erased => {
                seen.erased_in.insert(position.segment);
                Ok(())
            }
            Some(entry) if entry.position > position => Ok(()),
            Some(entry) if entry.position < position => Err(missing("newer i", position).into()),
            Some(entry)
                if (entry.length, entry.home, entry.kind)
                    != (frame_length(frame), record.home, record.kind)
                    || entry.stamp > record.stamp =>
            {
                Err(disagrees("another frame is", position).into())
            }
            Some(entry) => {
                *seen.counts.count(record.kind) += 1;
                // A record with a malformed archive has a set element but no postings.
                let stored = StoredRecord::new(record, entry.stamp);
                self.has_element(&record.id, &entry, Some(&digest_of(stored.as_ref())))?;
                stored.map_or(Ok(()), |stored| self.filed(&stored, &entry))
            }
        }
    }

    /// Checks that an id has its set element, and that the leaf matches `signatures` if given.
    fn has_element(
        &self,
        id: &RecordId,
        entry: &IdEntry,
        signatures: Option<&[u8; 32]>,
    ) -> Result<(), ReadError> {
        let found = record_at(entry.place(), id, &|key| self.index.get(key))?;
        let fits = found.and_then(|record| record.leaf).is_some_and(|leaf| {
            signatures.is_none_or(|signatures| leaf == SetLeaf::of(id, entry.stamp, signatures))
        });
        if fits {
            Ok(())
        } else {
            Err(missing("s", entry.position).into())
        }
    }

    /// Checks that a record has all its postings, and its `p` and `a` entries.
    fn filed(&self, record: &StoredRecord, entry: &IdEntry) -> Result<(), ReadError> {
        let filing = RecordFiling::of(record);
        let posting = Posting {
            position: entry.position,
            length: entry.length,
            stamp: entry.stamp,
        };
        for key in filing.posting_keys(entry.position) {
            if self.index.get(&key)? != Some(posting.value()) {
                return Err(missing("posting", entry.position).into());
            }
        }
        // While a partition is being dropped, its `p` and `a` entries may already be gone.
        let is_leaving = self.dropped(entry.home)?.takes(entry);
        for key in filing.shared_keys().filter(|_| !is_leaving) {
            if self.index.get(&key)?.is_none() {
                return Err(missing("p or a", entry.position).into());
            }
        }
        Ok(())
    }

    pub(crate) fn hint_entry(
        &self,
        home: Home,
        id: &RecordId,
    ) -> Result<Option<HintEntry>, ReadError> {
        hint_in(self.index, home, id)
    }

    pub(crate) fn dropped(&self, home: Home) -> Result<DroppedHome, ReadError> {
        dropped_in(self.index, home)
    }

    pub(crate) fn id_entry(&self, id: &RecordId) -> Result<Option<IdEntry>, ReadError> {
        id_entry_in(self.index, id)
    }
}

fn missing(what: &str, position: LogPosition) -> IndexError {
    IndexError::Disagrees(format!(
        "the {what} entry of the frame at {position} is missing"
    ))
}
