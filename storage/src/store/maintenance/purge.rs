//! Purging removes the traces of erased records from files outside the log.
//!
//! An engine may keep deleted keys in its files indefinitely, and keys contain subjects and
//! predicates. So the live index is [copied](crate::index::mirror) into a new folder, and all other
//! index folders are removed. Copies of damaged bytes that contain an erased id are removed too.
//!
//! The `m` `purged` entry holds the number of erased ids at the start of the last purge, and is
//! written last. So a purge is due again after an interruption, a rebuild or another erasure.

use crate::index::{Index, IndexBatch, folder};
use crate::store::entries::summary::{SegmentGarbage, meta_key};
use crate::store::error::{ReadError, StoreError};
use crate::store::read::reader::StoreReader;
use crate::store::shared::index_state_file::IndexCondition;
use crate::store::shared::state::{IndexNeeds, SharedStore};
use model::RecordId;
use std::io;
use std::ops::ControlFlow;
use std::sync::PoisonError;

/// Maximum number of steps in which the index frees memory before it is copied. A step takes about
/// a millisecond.
const FREEING_STEPS_MAX: usize = 2_000;

impl StoreReader {
    /// Whether all traces of erased records, except their tombstones, are gone from the store's
    /// files.
    ///
    /// # Errors
    ///
    /// Returns a [`ReadError`] if the index is unavailable.
    pub fn is_purged(&self) -> Result<bool, ReadError> {
        Ok(!self.has_erased_bodies()? && self.shared.due_purge()?.is_none())
    }

    /// Whether erased bodies may be left in the log: a sweep has yet to find them, or compaction to
    /// rewrite their segments.
    ///
    /// # Errors
    ///
    /// Returns a [`ReadError`] if the index is unavailable.
    pub fn has_erased_bodies(&self) -> Result<bool, ReadError> {
        if self.has_unswept_rules() {
            return Ok(true);
        }
        self.shared.index_with(IndexNeeds::Postings, |index, _| {
            let mut found = false;
            index.scan(&SegmentGarbage::prefix(), &[], &mut |_, value| {
                found = SegmentGarbage::decode(value).is_none_or(|garbage| garbage.erased > 0);
                if found {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            })?;
            Ok(found)
        })
    }
}

/// The state of the store when a purge begins.
#[derive(Clone, Copy, Debug)]
struct DuePurge {
    /// How many ids are erased.
    erased: u64,
    /// The generation of the index in which `erased` was counted.
    generation: u64,
}

impl SharedStore {
    /// Removes the traces of erased records from files outside the log. See
    /// [`crate::store::StoreMaintenance::purge`].
    pub(crate) fn purge(&self, rest: &mut dyn FnMut()) -> Result<bool, StoreError> {
        let _only_one = self.purging.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(due) = self.due_purge()? else {
            return Ok(false);
        };
        // A copy would keep the keys that a sweep, or the drop of a partition, has yet to remove.
        if self.notes.has_unswept() || self.sums().going().is_some() {
            return Ok(false);
        }
        if self.place.engine.has_folder() {
            self.with_space_to_purge(|| {
                let number = self.rewrite_index(due, rest)?;
                folder::remove_before(&self.place.db_dir, number)
                    .map_err(failed("remove the earlier folders of the index"))
            })?;
        }
        self.remove_damaged_copies()?;
        let mut batch = IndexBatch::default();
        batch.put(purged_key(), due.erased.to_le_bytes().to_vec());
        self.with_same_index(due, |index| Ok(index.apply(batch)?))?;
        Ok(true)
    }

    fn due_purge(&self) -> Result<Option<DuePurge>, ReadError> {
        self.index_with(IndexNeeds::Postings, |index, generation| {
            let erased = self.counts().erased;
            let purged = index.get(&purged_key())?;
            let is_done = erased == 0 || purged.is_some_and(|it| it == erased.to_le_bytes());
            Ok((!is_done).then_some(DuePurge { erased, generation }))
        })
    }

    /// Runs `work` on the index, or fails if the index was rebuilt since the purge began.
    fn with_same_index<T>(
        &self,
        due: DuePurge,
        work: impl FnOnce(&dyn Index) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        self.index_with(IndexNeeds::Postings, |index, generation| {
            match generation == due.generation {
                true => work(index),
                false => Err(ReadError::Rebuilding(self.progress())),
            }
        })
    }

    /// Replaces the index with a fresh copy, and returns the new folder's number.
    fn rewrite_index(&self, due: DuePurge, rest: &mut dyn FnMut()) -> Result<u32, StoreError> {
        let db_dir = &self.place.db_dir;
        let writer = self.writer(); // keeps a rebuild from taking the same folder number
        let current = writer.number;
        let made = folder::make_next(db_dir, current);
        drop(writer);
        let number = made.map_err(failed("make a folder for the copy of the index"))?;
        let rewritten = self.copy_index(due, number, rest);
        if rewritten.is_err() {
            drop(self.mirror.end());
            // If this fails too, the next purge removes it.
            std::fs::remove_dir_all(folder::folder(db_dir, number)).ok();
        }
        rewritten.map(|()| number)
    }

    fn copy_index(
        &self,
        due: DuePurge,
        number: u32,
        rest: &mut dyn FnMut(),
    ) -> Result<(), StoreError> {
        let place = &self.place;
        let path = folder::folder(&place.db_dir, number);
        let unusable = |source| StoreError::NewIndex {
            folder: path.display().to_string(),
            source,
        };
        // The copy takes memory of its own. Writes may refill the buffer as fast as it empties.
        for _ in 0..FREEING_STEPS_MAX {
            if !self.with_same_index(due, |index| Ok(index.free_memory()?))? {
                break;
            }
            rest();
        }
        let empty = place.engine.open(&path, &place.settings.index);
        self.mirror.begin(empty.map_err(unusable)?);
        while self.with_same_index(due, |index| Ok(self.mirror.copy_page(index)?))? {
            rest();
        }
        let mut writer = self.writer();
        self.with_same_index(due, |_| Ok(()))?;
        // Flush the copy first: after a crash, a stale index would point to frames that compaction
        // dropped.
        self.mirror.flush();
        let original = self.exchange(|| {
            let copy = self.mirror.end().map_err(unusable)?;
            let copy = copy.unwrap_or_else(|| unreachable!("its last page is copied"));
            let note = self.note(number, IndexCondition::Open);
            note.write(&*place.disk, &place.wal_dir)
                .map_err(failed("record which folder holds the index"))?;
            Ok(copy)
        })?;
        writer.number = number;
        drop(writer);
        drop(original); // slow, so done outside the lock
        Ok(())
    }

    /// Deletes the files in `damaged/` that contain an erased id. Compaction only deletes copies
    /// from the erased body's own segment, which misses a torn write that was repeated in another
    /// segment.
    fn remove_damaged_copies(&self) -> Result<(), StoreError> {
        let unreadable = failed("read the copies of damaged bytes");
        let copies = self.compactor.all_copies().map_err(unreadable)?;
        if copies.is_empty() {
            return Ok(());
        }
        let erased = self.records_where(|entry| entry.erased)?;
        let disk = &self.place.disk;
        for path in copies {
            let bytes = disk.read_small(&path, u64::MAX).map_err(unreadable)?;
            let mut places = bytes.array_windows();
            if places.any(|place| erased.contains_key(&RecordId(*place))) {
                disk.remove(&path)
                    .and_then(|()| path.parent().map_or(Ok(()), |dir| disk.sync_dir(dir)))
                    .map_err(failed("remove a copy of damaged bytes"))?;
            }
        }
        Ok(())
    }
}

fn purged_key() -> Vec<u8> {
    meta_key(b"purged")
}

fn failed(doing: &'static str) -> impl Fn(io::Error) -> StoreError + Copy {
    move |source| StoreError::Folder { doing, source }
}
