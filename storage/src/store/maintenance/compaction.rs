//! Compacts a segment: decides which of its frames to keep, and removes the entries of the others.

use super::backlog::{CompactionScope, DueSegment};
use crate::index::IndexBatch;
use crate::index::entry::IdEntry;
use crate::log::{Frame, FrameKnowledge, LogError, LogPosition, LostRecord, SegmentCompaction};
use crate::store::entries::summary::{
    SegmentGarbage, all_superseded, superseded, superseded_position,
};
use crate::store::error::{ReadError, StoreError};
use crate::store::shared::state::SharedStore;
use model::{Home, RecordId};
use std::collections::BTreeMap;
use std::io;
use std::ops::ControlFlow;

/// Number of obsolete index entries deleted per batch.
const FORGOTTEN_AT_ONCE: usize = 64;
/// Number of frames that compaction examines between pauses: a millisecond or two of work.
const FRAMES_A_REST: usize = 64;

/// Uses the index to tell compaction which frames of a segment to keep.
struct CompactionKnowledge<'s> {
    shared: &'s SharedStore,
    /// For each dropped partition, the position before which its records are durably removed from
    /// the index.
    dropped: &'s BTreeMap<Home, LogPosition>,
    erases: bool,
    /// Whether a frame was kept only because its index lookup failed.
    in_doubt: bool,
    /// Number of frames examined since the last pause.
    looked_at: usize,
    rest: &'s mut dyn FnMut(),
}

impl FrameKnowledge for CompactionKnowledge<'_> {
    fn needs(&mut self, position: LogPosition, frame: &Frame<'_>) -> bool {
        self.looked_at += 1;
        if self.looked_at == FRAMES_A_REST {
            self.looked_at = 0;
            (self.rest)();
        }
        self.shared
            .is_needed(position, frame, self.dropped)
            .unwrap_or_else(|_| {
                self.in_doubt = true;
                true
            })
    }

    /// Scans all `s` entries. Called only if the segment is damaged.
    fn lost(&mut self, from: LogPosition, to: LogPosition) -> io::Result<Vec<LostRecord>> {
        let is_there = |entry: &IdEntry| (from..to).contains(&entry.position);
        let records = self
            .shared
            .records_where(is_there)
            .map_err(io::Error::other)?;
        let lost = records.into_iter().map(|(id, entry)| LostRecord {
            home: entry.home,
            stamp: entry.stamp,
            position: entry.position,
            length: entry.length,
            kind: (!entry.erased).then_some(entry.kind),
            id,
        });
        Ok(lost.collect())
    }

    fn erases(&self) -> bool {
        self.erases
    }
}

impl SharedStore {
    /// See [`crate::store::StoreMaintenance::compact_gently`].
    pub(super) fn compact_next(
        &self,
        scope: CompactionScope,
        rest: &mut dyn FnMut(),
    ) -> Result<Option<SegmentCompaction>, StoreError> {
        self.must_have_postings()?;
        let due = self.due_segments(scope)?;
        // While a partition is being dropped, its garbage frames cannot be removed yet.
        let Some(dropped) = self.dropped_for_good() else {
            return Ok(None);
        };
        let mut first_shortage = None;
        for segment in due {
            let rewrite = || self.compact_segment(&segment, &dropped, rest);
            match self.with_space_to_compact(&segment, rewrite) {
                Ok(None) => {}
                Err(StoreError::Space(shortage)) => {
                    first_shortage.get_or_insert(shortage);
                }
                done => return done,
            }
        }
        first_shortage.map_or(Ok(None), |shortage| Err(shortage.into()))
    }

    /// Rewrites a segment, and updates its entries in the index. Returns `None` if it is missing.
    fn compact_segment(
        &self,
        due: &DueSegment,
        dropped: &BTreeMap<Home, LogPosition>,
        rest: &mut dyn FnMut(),
    ) -> Result<Option<SegmentCompaction>, StoreError> {
        let segment = due.number;
        let before = due.garbage;
        // Flush first: after a crash, a stale index would point to frames that compaction
        // drops.
        self.with_index(|index| Ok(index.flush()?))?;
        let superseded = self.superseded_in(segment)?;
        let mut known = CompactionKnowledge {
            shared: self,
            dropped,
            erases: before.erased > 0,
            in_doubt: false,
            looked_at: 0,
            rest: &mut *rest,
        };
        let compacted = match self
            .compactor
            .compact_knowing(segment, self.stamp(), &mut known)
        {
            Err(LogError::NotSealed(_)) => return Ok(None),
            compacted => compacted?,
        };
        self.mended().remove(&segment);
        let is_clean = !known.in_doubt && compacted.damages.is_empty();
        // Damaged bytes that were copied aside may belong to any frame.
        let is_gone = is_clean && self.compactor.has_copies(segment).is_ok_and(|has| !has);
        if is_gone {
            self.forget(superseded, rest)?;
        }
        let _writer = self.writer();
        self.with_index(|index| {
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
        Ok(Some(compacted))
    }

    /// For each dropped partition, the position before which only its erased ids remain. Returns
    /// `None` while any drop is in progress.
    fn dropped_for_good(&self) -> Option<BTreeMap<Home, LogPosition>> {
        let sums = self.sums();
        sums.going().is_none().then(|| {
            sums.all_dropped()
                .map(|(home, dropped)| (home, dropped.out))
                .collect()
        })
    }

    /// Whether compaction must keep a frame. `dropped` gives the position before which each
    /// partition was dropped.
    fn is_needed(
        &self,
        position: LogPosition,
        frame: &Frame<'_>,
        dropped: &BTreeMap<Home, LogPosition>,
    ) -> Result<bool, ReadError> {
        let unless = |home: &Home, id: &RecordId, obsolete: &dyn Fn(IdEntry) -> bool| {
            let went = || dropped.get(home).is_some_and(|before| position < *before);
            Ok::<_, ReadError>(
                self.id_entry_left(id)?
                    .map_or_else(|| !went(), |entry| !obsolete(entry)),
            )
        };
        match frame {
            Frame::Record(record) => unless(&record.home, &record.id, &|entry| {
                entry.erased || entry.position > position
            }),
            // Keep both copies of an erasure.
            Frame::Erased { .. } => Ok(true),
            // A `lost` frame that describes another position tells a rebuild where an erased body
            // is.
            Frame::Lost(lost) if lost.position != position => Ok(true),
            Frame::Lost(lost) => unless(&lost.home, &lost.id, &|entry| entry.position != position),
            #[cfg(feature = "planted")]
            Frame::Stamp { .. } if planted::is(planted::PlantedBug::StampsLostInCompaction) => {
                Ok(false)
            }
            Frame::Stamp { home, id, stamp } => {
                unless(home, id, &|entry| entry.erased || entry.stamp != *stamp)
            }
            Frame::Hint(record) => {
                let entry = self.hint_entry(record.home, &record.id)?;
                Ok(entry.is_some_and(|entry| entry.position == position))
            }
            // Keep `HintDone` while the log still holds the hint that it cancels.
            Frame::HintDone { id, .. } => self.has_superseded_before(position, id),
            // A partition's last `HomeDropped` frame supersedes the earlier ones.
            Frame::HomeDropped { home, .. } => {
                Ok(dropped.get(home).is_none_or(|before| position >= *before))
            }
            Frame::Close { .. }
            | Frame::Ceiling { .. }
            | Frame::Seal { .. }
            | Frame::Offsets { .. }
            | Frame::Version { .. } => Ok(true),
        }
    }

    /// Whether the log may hold an obsolete copy of record `id` before `position`.
    fn has_superseded_before(
        &self,
        position: LogPosition,
        id: &RecordId,
    ) -> Result<bool, ReadError> {
        self.with_index(|index| {
            let mut found = false;
            index.scan(&superseded(id), &[], &mut |key, _| {
                found = superseded_position(key).is_none_or(|before| before < position);
                if found {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            })?;
            Ok(found)
        })
    }

    /// The keys of the `superseded` entries for a segment's frames. Scans all `superseded` entries.
    fn superseded_in(&self, segment: u32) -> Result<Vec<Vec<u8>>, ReadError> {
        self.with_index(|index| {
            let mut keys = Vec::new();
            index.scan(&all_superseded(), &[], &mut |key, _| {
                if superseded_position(key).is_some_and(|position| position.segment == segment) {
                    keys.push(key.to_vec());
                }
                ControlFlow::Continue(())
            })?;
            Ok(keys)
        })
    }

    /// Deletes the index entries of compacted frames in small batches, because each batch blocks
    /// readers and the writer. The writer lock is not needed, since no other thread uses these
    /// entries.
    pub(crate) fn forget(
        &self,
        keys: Vec<Vec<u8>>,
        rest: &mut dyn FnMut(),
    ) -> Result<(), ReadError> {
        let mut keys = keys.into_iter().peekable();
        while keys.peek().is_some() {
            let mut batch = IndexBatch::default();
            keys.by_ref()
                .take(FORGOTTEN_AT_ONCE)
                .for_each(|key| batch.delete(key));
            self.with_index(|index| Ok(index.apply(batch)?))?;
            rest();
        }
        Ok(())
    }
}
