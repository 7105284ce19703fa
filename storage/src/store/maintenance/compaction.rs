//! Decides which frames of a segment compaction keeps, and removes the entries of the others.

use crate::index::IndexBatch;
use crate::index::entry::{IdEntry, IndexTable, entry_id};
use crate::log::{Frame, FrameKnowledge, LogPosition, LostRecord};
use crate::store::entries::summary::{
    SegmentGarbage, all_superseded, superseded, superseded_position,
};
use crate::store::error::ReadError;
use crate::store::shared::state::SharedStore;
use model::{Home, RecordId};
use std::collections::BTreeMap;
use std::io;
use std::ops::ControlFlow;

/// How many entries are taken out in one batch.
const FORGOTTEN_AT_ONCE: usize = 64;
/// How many frames of a segment are looked at between two rests: a millisecond or two.
const FRAMES_A_REST: usize = 64;

/// What the store tells the log about a segment that is compacted.
pub(super) struct CompactionKnowledge<'s> {
    pub(super) shared: &'s SharedStore,
    /// By home, before which position nothing is left of it; the index has it on disk.
    pub(super) dropped: &'s BTreeMap<Home, LogPosition>,
    pub(super) erases: bool,
    /// Of some frame it could not be told whether it is needed.
    pub(super) in_doubt: bool,
    /// Frames since the last rest.
    pub(super) looked_at: usize,
    pub(crate) rest: &'s mut dyn FnMut(),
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

    /// Cost: a look at every `i` entry; only where something is damaged.
    fn lost(&mut self, from: LogPosition, to: LogPosition) -> io::Result<Vec<LostRecord>> {
        let mut lost = Vec::new();
        let asked = self.shared.with_index(|index| {
            index.scan(&IndexTable::Id.prefix(), &[], &mut |key, value| {
                if let Some((id, entry)) = entry_id(key).zip(IdEntry::decode(value))
                    && (from..to).contains(&entry.position)
                {
                    let IdEntry {
                        position,
                        length,
                        home,
                        stamp,
                        kind,
                        erased,
                    } = entry;
                    lost.push(LostRecord {
                        home,
                        stamp,
                        position,
                        length,
                        kind: (!erased).then_some(kind),
                        id,
                    });
                }
                ControlFlow::Continue(())
            })?;
            Ok(())
        });
        asked.map_err(io::Error::other)?;
        Ok(lost)
    }

    fn erases(&self) -> bool {
        self.erases
    }
}

impl SharedStore {
    /// Whether something in a segment is not needed any more.
    pub(crate) fn has_garbage(&self, segment: u32) -> Result<bool, ReadError> {
        self.with_index(|index| Ok(index.get(&SegmentGarbage::key(segment))?.is_some()))
    }

    /// By home, the position before which nothing is left of it but what was erased; `None` while
    /// one is being dropped.
    pub(super) fn dropped_for_good(&self) -> Option<BTreeMap<Home, LogPosition>> {
        let sums = self.sums();
        sums.going().is_none().then(|| {
            sums.all_dropped()
                .map(|(home, dropped)| (home, dropped.out))
                .collect()
        })
    }

    /// Whether the log still needs a frame; `dropped` says what went with its home.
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
            // Both copies of an erasure are.
            Frame::Erased { .. } => Ok(true),
            // A `lost` frame that stands elsewhere than the frame it describes tells a rebuild of
            // an erased body.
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
            // As long as the log holds a hint that it takes back.
            Frame::HintDone { id, .. } => self.has_superseded_before(position, id),
            // The last of a home says all that the others said.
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

    /// Whether the log may hold a body of `id` before `position` that is not needed any more.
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

    /// The keys of the `superseded` entries of frames in a segment. Cost: a look at all such
    /// entries.
    pub(super) fn superseded_in(&self, segment: u32) -> Result<Vec<Vec<u8>>, ReadError> {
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

    /// Takes out entries that no reader looks for any more, some at a time: readers and the writer
    /// wait while a batch is applied. The writer's lock is not needed: no other thread changes or
    /// reads entries of frames that are gone.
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
