//! Derives the index entries of hints from frames: a part of [`IndexChanges`].
//!
//! A hint is not one of the store's own records, so nothing here changes an `s` entry, a posting or
//! a set.
//!
//! Invariants: each id has at most one hint, whose `h` entry points to its latest frame. Every
//! replaced or delivered hint still in the log has a `superseded` entry, so that an erasure finds
//! its body. No hint outlives the erasure of its id.

use super::change::IndexChanges;
use crate::index::entry::hint::{HintEntry, hint_home_key, hint_home_value};
use crate::log::{self, LogPosition};
use crate::store::entries::hint::hint_entry;
use crate::store::entries::summary::{RetiredHint, superseded_key};
use crate::store::error::{ReadError, unreadable};
use model::{Home, RecordId};

impl IndexChanges<'_> {
    /// Indexes a hint, replacing any earlier hint with the same id.
    pub(super) fn note_hint(
        &mut self,
        position: LogPosition,
        length: u32,
        record: &log::RecordFrame<'_>,
    ) -> Result<(), ReadError> {
        let home = record.home;
        let id = &record.id;
        if self.id_entry(id)?.is_some_and(|entry| entry.erased) {
            self.count_garbage(position, length, 1);
            return Ok(());
        }
        match self.hint(home, id)? {
            Some(old) if old.position == position => return Ok(()),
            Some(old) => self.retire(home, id, &old),
            None => {
                self.counts.hints += 1;
                self.set.note_hint(home, true);
            }
        }
        let entry = hint_entry(position, length, record);
        self.batch.put(HintEntry::key(home, id), entry.encode());
        self.batch.put(hint_home_key(id), hint_home_value(home));
        Ok(())
    }

    /// Applies a `HintDone` frame: removes a hint that every owner has confirmed.
    pub(super) fn note_hint_done(
        &mut self,
        position: LogPosition,
        length: u32,
        (home, id): (Home, &RecordId),
    ) -> Result<(), ReadError> {
        if let Some(old) = self.hint(home, id)?.filter(|old| old.position < position) {
            self.retire(home, id, &old);
            self.forget(home, id);
            self.count_garbage(position, length, 0);
        }
        Ok(())
    }

    /// Removes the hint of an erased id, and counts its frame as an erased body.
    pub(super) fn erase_hint(&mut self, home: Home, id: &RecordId) -> Result<(), ReadError> {
        if let Some(old) = self.hint(home, id)? {
            self.count_garbage(old.position, old.length, 1);
            self.forget(home, id);
        }
        Ok(())
    }

    /// Marks a hint's frame as garbage, and records its position in case the id is erased later.
    fn retire(&mut self, home: Home, id: &RecordId, old: &HintEntry) {
        let HintEntry {
            position,
            length,
            stamp,
            ..
        } = *old;
        self.count_garbage(position, length, 0);
        self.batch.put(
            superseded_key(id, position),
            RetiredHint {
                home,
                stamp,
                length,
            }
            .encode(),
        );
    }

    fn forget(&mut self, home: Home, id: &RecordId) {
        self.discharged = true;
        self.counts.hints = self.counts.hints.saturating_sub(1);
        self.set.note_hint(home, false);
        self.batch.delete(HintEntry::key(home, id));
        self.batch.delete(hint_home_key(id));
    }

    fn hint(&self, home: Home, id: &RecordId) -> Result<Option<HintEntry>, ReadError> {
        let value = self.get(&HintEntry::key(home, id))?;
        value
            .map(|value| HintEntry::decode(&value).ok_or_else(|| unreadable("h", id).into()))
            .transpose()
    }
}
