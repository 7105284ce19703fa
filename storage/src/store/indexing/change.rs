//! Derives index changes from a sequence of log frames.
//!
//! Appends, erasures, crash replay and rebuilds all use this module, so they produce the same
//! index. It writes nothing: it reads the index and collects a batch on top of it. Postings, set
//! elements and hints are handled in [`super::postings`], [`super::elements`] and
//! [`super::hint_entries`].
//!
//! A rebuild makes two passes over the log. [`IndexChanges::note`] determines each id's position
//! and which ids are erased; [`IndexChanges::post`] then adds the postings of the remaining
//! records. [`IndexChanges::take`] does both for one frame, and removes the entries of the frame
//! that it replaces. Invariant: a record has postings for a position if and only if its `s` entry
//! points there.

use crate::index::entry::{IdEntry, Posting, RecordEntry};
use crate::index::{Index, IndexBatch, IndexError};
use crate::log::{self, ArchiveKind, Frame, LogPosition, LogReader, LostRecord};
use crate::store::entries::element::{UNREADABLE, digest_of};
use crate::store::entries::posting_keys::{RecordFiling, read_posting};
use crate::store::entries::summary::{
    RecordCounts, SegmentGarbage, superseded, superseded_key, superseded_position,
};
use crate::store::error::ReadError;
use crate::store::sums::set_sums::{SetChange, SetSums};
use crate::stored::StoredRecord;
use model::set::SetKey;
use model::{ErasedRecord, RecordId, Stamp};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::MutexGuard;

/// Changes of the index that are not applied yet.
#[derive(Debug)]
pub(crate) struct IndexChanges<'a> {
    index: &'a dyn Index,
    pub(crate) log: &'a LogReader,
    pub(crate) batch: IndexBatch,
    /// The record counts after these changes.
    pub(crate) counts: RecordCounts,
    /// The secret key for computing set sums.
    pub(crate) set_key: SetKey,
    /// The changes to the partitions' record sets.
    pub(crate) set: SetChange,
    /// The garbage that these changes create, by segment.
    garbage: BTreeMap<u32, SegmentGarbage>,
    /// Whether these changes make a record frame in the log obsolete.
    pub(crate) rewrote: bool,
    /// Whether these changes remove a hint.
    pub(crate) discharged: bool,
    /// Whether these changes give a record another stamp.
    pub(crate) restamped: bool,
}

impl<'a> IndexChanges<'a> {
    /// Starts an empty set of changes on top of `index`.
    pub(crate) fn new(
        index: &'a dyn Index,
        log: &'a LogReader,
        counts: RecordCounts,
        set_key: SetKey,
    ) -> Self {
        let batch = IndexBatch::default();
        let set = SetChange::default();
        let garbage = BTreeMap::new();
        let rewrote = false;
        let discharged = false;
        Self {
            index,
            log,
            batch,
            counts,
            set_key,
            set,
            garbage,
            rewrote,
            discharged,
            restamped: false,
        }
    }

    /// Returns the index batch, and the set changes to publish to `sums` once the batch is applied.
    pub(crate) fn into_batch(
        mut self,
        mut sums: MutexGuard<'_, SetSums>,
    ) -> Result<(IndexBatch, SetChange), ReadError> {
        sums.prepare(&mut self.set);
        drop(sums); // the index reads below may wait for the disk
        for (segment, more) in std::mem::take(&mut self.garbage) {
            let before = self
                .get(&SegmentGarbage::key(segment))?
                .as_deref()
                .and_then(SegmentGarbage::decode)
                .unwrap_or_default();
            let bytes = before.bytes + more.bytes;
            self.batch.put(
                SegmentGarbage::key(segment),
                SegmentGarbage {
                    bytes,
                    erased: before.erased + more.erased,
                }
                .encode(),
            );
        }
        self.set.add_sum_entries(self.index, &mut self.batch)?;
        Ok((self.batch, self.set))
    }

    /// Looks up the index entry that locates record `id` in the log, including pending changes.
    pub(crate) fn id_entry(&self, id: &RecordId) -> Result<Option<IdEntry>, ReadError> {
        Ok(self.record(id)?.map(|record| record.entry))
    }

    /// Indexes a new frame completely: its `s` entry, postings and set element.
    pub(crate) fn take(
        &mut self,
        position: LogPosition,
        frame: &Frame<'_>,
    ) -> Result<(), ReadError> {
        self.note_and(position, frame, true)?;
        self.post(position, frame)
    }

    /// Indexes a new record without a lookup. The caller has checked that these changes lack its
    /// id, and that the index has no id that begins like it.
    pub(crate) fn take_unknown(
        &mut self,
        position: LogPosition,
        record: &log::RecordFrame<'_>,
    ) -> Result<(), ReadError> {
        *self.counts.count(record.kind) += 1;
        let entry = entry_of(position, record);
        let digest = self.file(position, record, &entry)?;
        self.add_record(record.id, entry, &digest)
    }

    /// First pass of a rebuild: applies a frame to the `s` entries, assuming that no postings exist
    /// yet.
    pub(crate) fn note(
        &mut self,
        position: LogPosition,
        frame: &Frame<'_>,
    ) -> Result<(), ReadError> {
        self.note_and(position, frame, false)
    }

    /// Second pass of a rebuild: adds the frame's postings and set element, if it is the current
    /// frame of its id.
    pub(crate) fn post(
        &mut self,
        position: LogPosition,
        frame: &Frame<'_>,
    ) -> Result<(), ReadError> {
        let known = frame.record_id().map(|id| self.record(&id));
        let Some(known) = known.transpose()?.flatten() else {
            return Ok(());
        };
        match (frame, known.entry) {
            (Frame::Record(record), entry) if entry.position == position && !entry.erased => {
                let digest = self.file(position, record, &entry)?;
                self.set_element(known, &digest);
            }
            // Both copies of an erasure hold the signatures digest.
            (Frame::Erased { signatures, .. }, entry)
                if entry.erased && entry.position <= position =>
            {
                self.set_element(known, signatures);
            }
            (Frame::Lost(lost), entry) if entry.position == lost.position => {
                self.add_unread_element(known);
            }
            _ => {}
        }
        Ok(())
    }

    fn note_and(
        &mut self,
        position: LogPosition,
        frame: &Frame<'_>,
        filed: bool,
    ) -> Result<(), ReadError> {
        let length = frame_length(frame);
        match frame {
            Frame::Record(record) => self.note_record(position, length, record, filed),
            Frame::Stamp { id, stamp, .. } => self.note_stamp(id, *stamp, filed),
            Frame::Erased { .. } => frame.erasure().map_or(Ok(()), |tombstone| {
                self.note_erased(position, length, &tombstone, filed)
            }),
            Frame::Close { .. }
            | Frame::Ceiling { .. }
            | Frame::Seal { .. }
            | Frame::Offsets { .. }
            | Frame::Version { .. } => Ok(()),
            Frame::HomeDropped { home, .. } => self.note_home_dropped(position, frame, *home),
            Frame::Hint(record) => self.note_hint(position, length, record),
            Frame::HintDone { home, id, .. } => self.note_hint_done(position, length, (*home, id)),
            Frame::Lost(lost) => self.note_lost(lost),
        }
    }

    /// Indexes the id of a lost record from its `lost` frame. A readable frame of the same id takes
    /// precedence.
    fn note_lost(&mut self, lost: &LostRecord) -> Result<(), ReadError> {
        let LostRecord {
            home,
            stamp,
            position,
            length,
            kind,
            id,
        } = *lost;
        if self.id_entry(&id)?.is_none() {
            match kind {
                Some(kind) => *self.counts.count(kind) += 1,
                None => self.counts.erased += 1,
            }
            let erased = kind.is_none();
            let kind = kind.unwrap_or(ArchiveKind::Opaque);
            let entry = IdEntry {
                position,
                length,
                home,
                stamp,
                kind,
                erased,
            };
            self.put_record(id, None, entry)?;
        }
        Ok(())
    }

    /// Updates the `s` entry for a record frame. If the id is already stored, the later frame wins.
    fn note_record(
        &mut self,
        position: LogPosition,
        length: u32,
        record: &log::RecordFrame<'_>,
        filed: bool,
    ) -> Result<(), ReadError> {
        let known = self.record(&record.id)?;
        match known.map(|known| known.entry) {
            Some(old) if old.position == position => return Ok(()),
            Some(old) if old.erased => {
                self.garbage_at(position, length, 1);
                return Ok(());
            }
            Some(old) => {
                self.garbage_at(old.position, old.length, 0);
                self.batch
                    .put(superseded_key(&record.id, old.position), Vec::new());
                let again = StoredRecord::new(record, record.stamp).filter(|_| filed);
                if let Some(again) = again {
                    RecordFiling::of(&again)
                        .posting_keys(old.position)
                        .for_each(|key| self.batch.delete(key));
                }
            }
            None => *self.counts.count(record.kind) += 1,
        }
        self.put_record(record.id, known, entry_of(position, record))?;
        Ok(())
    }

    /// Applies a `Stamp` frame. A stamp is only ever lowered, and an erased record keeps its stamp.
    fn note_stamp(&mut self, id: &RecordId, stamp: Stamp, filed: bool) -> Result<(), ReadError> {
        let is_later = |old: &RecordEntry| stamp < old.entry.stamp && !old.entry.erased;
        let Some(old) = self.record(id)?.filter(is_later) else {
            return Ok(());
        };
        let entry = IdEntry { stamp, ..old.entry };
        let restamped = self.put_record(*id, Some(old), entry)?;
        if !filed {
            return Ok(());
        }
        let posting = Posting {
            position: entry.position,
            length: entry.length,
            stamp,
        };
        match read_posting(self.log, &posting) {
            Ok(record) => {
                let filing = RecordFiling::of(&record);
                filing
                    .posting_keys(entry.position)
                    .for_each(|key| self.batch.put(key, posting.value()));
                self.set_element(restamped, &digest_of(Some(&record)));
            }
            Err(ReadError::Log(log::FrameReadError::Damaged(_)) | ReadError::Archive(_)) => {
                self.restamp_unread(&posting)?;
                self.set_element(restamped, &UNREADABLE);
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn note_erased(
        &mut self,
        position: LogPosition,
        length: u32,
        tombstone: &ErasedRecord,
        filed: bool,
    ) -> Result<(), ReadError> {
        let ErasedRecord {
            id, home, stamp, ..
        } = *tombstone;
        let known = self.record(&id)?;
        let old = known.map(|known| known.entry);
        match old {
            // A later short tombstone is written only to replace one on which the owners differed.
            Some(old) if old.erased && tombstone.is_short() && old.position < position => {
                self.counts.erased = self.counts.erased.saturating_sub(1);
            }
            Some(old) if old.erased => return Ok(()),
            Some(old) => {
                if filed {
                    self.take_back(&old)?;
                }
                self.garbage_at(old.position, old.length, 1);
                let count = self.counts.count(old.kind);
                *count = count.saturating_sub(1);
            }
            None => {}
        }
        self.erase_superseded(&id)?;
        self.erase_hint(home, &id)?;
        self.counts.erased += 1;
        let kind = old.map_or(ArchiveKind::Opaque, |old| old.kind);
        let entry = IdEntry {
            position,
            length,
            home,
            stamp,
            kind,
            erased: true,
        };
        self.put_record(id, known, entry)?;
        Ok(())
    }

    /// Counts the superseded frames of an erased id as erased bodies too. Their bytes already count
    /// as garbage.
    fn erase_superseded(&mut self, id: &RecordId) -> Result<(), ReadError> {
        for key in self.entries(&superseded(id), &|_| true)?.into_keys() {
            if let Some(position) = superseded_position(&key) {
                self.garbage.entry(position.segment).or_default().erased += 1;
                self.rewrote = true;
            }
            self.batch.delete(key);
        }
        Ok(())
    }

    /// The entries under `prefix` whose keys match `wanted`, including pending changes.
    pub(super) fn entries(
        &self,
        prefix: &[u8],
        wanted: &dyn Fn(&[u8]) -> bool,
    ) -> Result<BTreeMap<Vec<u8>, Vec<u8>>, ReadError> {
        let mut found = BTreeMap::new();
        self.index.scan(prefix, &[], &mut |key, value| {
            if wanted(key) {
                found.insert(key.to_vec(), value.to_vec());
            }
            ControlFlow::Continue(())
        })?;
        for (key, value) in self
            .batch
            .changes_under(prefix)
            .filter(|(key, _)| wanted(key))
        {
            match value {
                Some(value) => found.insert(key.to_vec(), value.to_vec()),
                None => found.remove(key),
            };
        }
        Ok(found)
    }

    /// The underlying index, without the pending changes.
    pub(crate) fn index(&self) -> &dyn Index {
        self.index
    }

    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        match self.batch.change(key) {
            Some(change) => Ok(change.map(<[u8]>::to_vec)),
            None => self.index.get(key),
        }
    }

    /// Counts a record's frame as garbage, and sets `rewrote`.
    pub(super) fn garbage_at(&mut self, position: LogPosition, length: u32, erased: u32) {
        self.rewrote = true;
        self.count_garbage(position, length, erased);
    }

    /// Adds an obsolete frame to the bytes that compaction can reclaim from its segment.
    pub(super) fn count_garbage(&mut self, position: LogPosition, length: u32, erased: u32) {
        let garbage = self.garbage.entry(position.segment).or_default();
        garbage.bytes += u64::from(length);
        garbage.erased += erased;
    }
}

/// The entry of a record whose frame is at `position`.
fn entry_of(position: LogPosition, record: &log::RecordFrame<'_>) -> IdEntry {
    IdEntry {
        position,
        length: frame_length(&Frame::Record(*record)),
        home: record.home,
        stamp: record.stamp,
        kind: record.kind,
        erased: false,
    }
}

/// The length of a whole frame in bytes.
pub(crate) fn frame_length(frame: &Frame<'_>) -> u32 {
    u32::try_from(frame.length()).unwrap_or(u32::MAX)
}
