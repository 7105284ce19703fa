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

/// How often a read that met a change under its feet is begun again before it is an error.
pub(super) const ATTEMPTS: usize = 8;

/// Within how many frames and damages from the first copy the second is looked for.
const COPY_WITHIN: usize = 64;

/// What is known of an id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IdLookup {
    /// The record.
    Found(StoredRecord),
    /// It was erased.
    Erased(ErasedRecord),
    /// Nothing.
    Absent,
    /// It is known, and its frame is damaged: fetch it from a replica, or append it again.
    Damaged(LogPosition),
}

impl SharedStore {
    /// The `i` entry of `id`, unless it was dropped with its home.
    ///
    /// # Errors
    ///
    /// [`ReadError::Rebuilding`] unless it is known where every id is, and the others.
    pub(crate) fn id_entry(&self, id: &RecordId) -> Result<Option<IdEntry>, ReadError> {
        Ok(self
            .id_entry_left(id)?
            .filter(|entry| !self.dropped(entry.home).takes(entry)))
    }

    /// The same, also of what was dropped and is still in the index.
    pub(crate) fn id_entry_left(&self, id: &RecordId) -> Result<Option<IdEntry>, ReadError> {
        self.index_with(IndexNeeds::Ids, |index, _| id_entry_in(index, id))
    }

    pub(super) fn lookup(&self, id: &RecordId) -> Result<IdLookup, ReadError> {
        match self.id_entry(id)? {
            None => Ok(IdLookup::Absent),
            Some(entry) => self.lookup_at(id, &entry),
        }
    }

    /// What the log holds for an `i` entry. If the record was erased or written anew meanwhile, the
    /// newer entry counts.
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

    /// `None` if the frame that the entry names is not there.
    fn read_entry(&self, id: &RecordId, entry: &IdEntry) -> Result<Option<IdLookup>, ReadError> {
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
        if let Frame::Erased {
            home,
            stamp,
            id: erased,
            signatures,
            eraser,
            erased_at: at,
        } = frame
            && (erased, entry.erased) == (*id, true)
        {
            return Ok(Some(IdLookup::Erased(ErasedRecord {
                id: erased,
                home,
                stamp,
                signatures,
                eraser,
                at,
            })));
        }
        // A whole frame of something else: the index is wrong, unless the disk put it there.
        if self.log.vouches_for(position)? {
            Ok(None)
        } else {
            self.lookup_damaged(id, entry).map(Some)
        }
    }

    /// The record in a frame, if its `i` entry in the index of this generation names this frame.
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
                    .map(Some)
            }
            _ => Ok(None),
        }
    }

    pub(crate) fn must_have_postings(&self) -> Result<(), ReadError> {
        self.must_have(IndexNeeds::Postings)
    }

    /// What is known of an id whose frame, the one that `entry` names, is damaged.
    ///
    /// # Errors
    ///
    /// [`ReadError::Log`] if the disk refuses.
    fn lookup_damaged(&self, id: &RecordId, entry: &IdEntry) -> Result<IdLookup, ReadError> {
        let mut found = IdLookup::Damaged(entry.position);
        if !entry.erased {
            return Ok(found);
        }
        let mut left = COPY_WITHIN;
        self.log.scan(entry.position, &mut |item| {
            left -= 1;
            if let ScanItem::Frame(
                _,
                Frame::Erased {
                    home,
                    stamp,
                    id: erased,
                    signatures,
                    eraser,
                    erased_at: at,
                },
            ) = item
                && erased == *id
            {
                found = IdLookup::Erased(ErasedRecord {
                    id: erased,
                    home,
                    stamp,
                    signatures,
                    eraser,
                    at,
                });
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
