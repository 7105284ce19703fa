//! Looks a record up by its id, and reads the frame that its entry names.
//!
//! An erasure is written twice, in two batches, one after the other. If the first copy is damaged,
//! the search for the other is short: only a seal and a few of the log's own frames can lie in
//! between.

use crate::index::entry::IdEntry;
use crate::log::{self, Frame, LogPosition, ScanItem};
use crate::store::entries::id::id_entry_in;
use crate::store::error::{ReadError, disagrees};
use crate::store::shared::state::{IndexNeeds, SharedStore};
use crate::stored::StoredRecord;
use model::{ErasedRecord, RecordId};
use std::ops::ControlFlow;

/// Maximum attempts of a read that races with concurrent changes.
pub(super) const ATTEMPTS: usize = 8;

/// Number of log items to scan for the second copy of an erasure whose first copy is damaged.
const COPY_WITHIN: usize = 64;

/// The result of looking up a record by id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IdLookup {
    /// The record was found.
    Found(StoredRecord),
    /// The record was erased; this is its tombstone.
    Erased(ErasedRecord),
    /// The store has no record with this id.
    Absent,
    /// The id is known, but its frame is damaged. Fetch the record from a replica, or append it
    /// again.
    Damaged(LogPosition),
}

impl SharedStore {
    /// The `s` entry of `id`, unless the record was dropped with its partition.
    ///
    /// # Errors
    ///
    /// Returns [`ReadError::Rebuilding`] until a rebuild has indexed all ids, or another error if
    /// the index is unavailable.
    pub(crate) fn id_entry(&self, id: &RecordId) -> Result<Option<IdEntry>, ReadError> {
        Ok(self
            .id_entry_left(id)?
            .filter(|entry| !self.dropped(entry.home).takes(entry)))
    }

    /// The `s` entry of `id`, even if the record was dropped and is awaiting removal.
    pub(crate) fn id_entry_left(&self, id: &RecordId) -> Result<Option<IdEntry>, ReadError> {
        self.index_with(IndexNeeds::Ids, |index, _| id_entry_in(index, id))
    }

    /// Looks up an id. A record that a rule covers is erased, even before it is swept.
    pub(crate) fn lookup(&self, id: &RecordId) -> Result<IdLookup, ReadError> {
        let found = self.lookup_stored(id)?;
        if let IdLookup::Found(record) = &found
            && let Some(tombstone) = self.notes.unswept_tombstone(record)
        {
            return Ok(IdLookup::Erased(tombstone));
        }
        Ok(found)
    }

    /// Looks up what the log holds for an id.
    pub(crate) fn lookup_stored(&self, id: &RecordId) -> Result<IdLookup, ReadError> {
        match self.id_entry(id)? {
            None => Ok(IdLookup::Absent),
            Some(entry) => self.lookup_at(id, &entry),
        }
    }

    /// Reads the record or erasure that an `s` entry points to. If the record was erased or
    /// rewritten meanwhile, follows the newer entry.
    pub(crate) fn lookup_at(&self, id: &RecordId, entry: &IdEntry) -> Result<IdLookup, ReadError> {
        let mut entry = *entry;
        for _ in 0..ATTEMPTS {
            if let Some(found) = self.read_entry(id, &entry)? {
                return Ok(found);
            }
            match self.id_entry(id)? {
                Some(newer) if newer != entry => entry = newer,
                _ => break,
            }
        }
        let error = disagrees("something else is", entry.position);
        self.give_up(&error);
        Err(error.into())
    }

    /// Reads the frame that `entry` points to. Returns `None` if it is gone or holds something
    /// else.
    pub(super) fn read_entry(
        &self,
        id: &RecordId,
        entry: &IdEntry,
    ) -> Result<Option<IdLookup>, ReadError> {
        let position = entry.position;
        let owned = match self.log.read(position, entry.length) {
            Err(log::FrameReadError::Gone(_)) => return Ok(None),
            Err(log::FrameReadError::Damaged(_)) => {
                return self.lookup_damaged(id, entry).map(Some);
            }
            read => read?,
        };
        let frame = owned.frame();
        if let Frame::Record(record) = frame
            && (record.id, entry.erased) == (*id, false)
        {
            let stored =
                StoredRecord::new(&record, entry.stamp).ok_or(ReadError::Archive(position))?;
            if !self.is_named_right(position, &stored) {
                return Ok(Some(IdLookup::Damaged(position)));
            }
            return Ok(Some(IdLookup::Found(stored)));
        }
        if let Some(erased) = frame.erasure()
            && (erased.id, entry.erased) == (*id, true)
        {
            return Ok(Some(IdLookup::Erased(erased)));
        }
        // An intact but unexpected frame means that the index is wrong, unless the disk misplaced
        // the frame.
        if self.log.vouches_for(position)? {
            Ok(None)
        } else {
            self.lookup_damaged(id, entry).map(Some)
        }
    }

    /// Returns a frame's record, unless it is superseded, erased or dropped. Fails if the index was
    /// rebuilt since `generation`.
    pub(super) fn live(
        &self,
        position: LogPosition,
        record: &log::RecordFrame<'_>,
        generation: u64,
    ) -> Result<Option<StoredRecord>, ReadError> {
        let entry = self.index_with(IndexNeeds::Ids, |index, current| {
            if current == generation {
                id_entry_in(index, &record.id)
            } else {
                Err(ReadError::Rebuilding(self.progress()))
            }
        });
        match entry? {
            Some(entry)
                if entry.position == position
                    && !entry.erased
                    && !self.dropped(entry.home).takes(&entry) =>
            {
                StoredRecord::new(record, entry.stamp)
                    .ok_or(ReadError::Archive(position))
                    .map(|record| Some(record).filter(|it| !self.notes.hides(it)))
            }
            _ => Ok(None),
        }
    }

    pub(crate) fn must_have_postings(&self) -> Result<(), ReadError> {
        self.must_have(IndexNeeds::Postings)
    }

    /// Resolves an id whose frame is damaged. For an erasure, searches for its second copy.
    ///
    /// # Errors
    ///
    /// Returns [`ReadError::Log`] if a read fails.
    fn lookup_damaged(&self, id: &RecordId, entry: &IdEntry) -> Result<IdLookup, ReadError> {
        let mut found = IdLookup::Damaged(entry.position);
        if !entry.erased {
            return Ok(found);
        }
        let mut left = COPY_WITHIN;
        self.log.scan(entry.position, &mut |item| {
            left -= 1;
            if let ScanItem::Frame(_, frame) = item
                && let Some(erased) = frame.erasure().filter(|erased| erased.id == *id)
            {
                found = IdLookup::Erased(erased);
                left = 0;
            }
            if left == 0 {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })?;
        Ok(found)
    }
}
