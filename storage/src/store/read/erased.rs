//! Reads what a store knows of erasures: its notes, and the records that its rules cover.

use super::lookup::IdLookup;
use super::reader::StoreReader;
use crate::index::Index;
use crate::index::entry::set::elements_of;
use crate::log::{ArchiveKind, Frame, LogPosition, RecordFrame, ScanItem};
use crate::store::entries::id::scan_records;
use crate::store::error::ReadError;
use crate::store::shared::notes::swept_key;
use crate::store::shared::state::SharedStore;
use crate::stored::StoredRecord;
use model::erasure::{ErasureNotes, ErasureRule};
use model::{ErasedRecord, Home, RecordId};
use std::collections::BTreeSet;
use std::ops::ControlFlow;

impl StoreReader {
    /// Returns the result of calling `read` on the store's notes. `read` must not use the store.
    /// A new note makes every watch stale, unless it is a mere hash.
    pub fn erasure_notes<T>(&self, read: impl FnOnce(&ErasureNotes) -> T) -> T {
        read(&self.shared.notes.known())
    }

    /// The rules whose records are hidden from reads, but may not have their tombstones yet.
    pub fn unswept_rules(&self) -> BTreeSet<ErasureRule> {
        self.shared.notes.unswept()
    }

    /// Whether there are [`Self::unswept_rules`].
    pub fn has_unswept_rules(&self) -> bool {
        self.shared.notes.has_unswept()
    }

    /// The tombstone of a record in a copy of any node's log; `None` if it is not known to be
    /// erased.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::get`].
    pub fn tombstone_of(&self, copy: &RecordFrame<'_>) -> Result<Option<ErasedRecord>, ReadError> {
        Ok(match self.get(&copy.id)? {
            IdLookup::Erased(tombstone) => Some(tombstone),
            IdLookup::Found(_) | IdLookup::Absent | IdLookup::Damaged(_) => {
                let record = StoredRecord::new(copy, copy.stamp);
                record.and_then(|it| self.shared.notes.tombstone_for(&it))
            }
        })
    }

    /// Visits the ids of the records in the log that a rule covers. Reads the whole log, and not
    /// the index, so it is much faster than a sweep.
    ///
    /// # Errors
    ///
    /// Returns a [`ReadError`] if the log is unavailable.
    pub fn visit_covered(&self, visit: &mut dyn FnMut(RecordId)) -> Result<(), ReadError> {
        self.shared.log.scan(LogPosition::START, &mut |item| {
            if let ScanItem::Frame(_, Frame::Record(frame)) = item
                && StoredRecord::new(&frame, frame.stamp)
                    .is_some_and(|it| self.shared.notes.covers(&it))
            {
                visit(frame.id);
            }
            ControlFlow::Continue(())
        })?;
        Ok(())
    }
}

impl SharedStore {
    /// Reads the notes of an index that was kept. Scans the global partition's `s` entries.
    pub(crate) fn load_notes(&self, index: &dyn Index) -> Result<(), ReadError> {
        let mut erased = Vec::new();
        scan_records(index, &elements_of(Home::GLOBAL), &[], &mut |record| {
            let entry = record.entry;
            if entry.erased && entry.kind == ArchiveKind::Opaque {
                erased.push((record.id, entry));
            }
            ControlFlow::Continue(())
        })?;
        for (id, entry) in erased {
            // If the tombstone is unreadable, the check of the index reports it.
            if let Ok(Some(IdLookup::Erased(tombstone))) = self.read_entry(&id, &entry) {
                self.take_note(&tombstone);
            }
        }
        for rule in self.notes.unswept() {
            if index.get(&swept_key(rule))?.is_some() {
                self.notes.note_swept(rule);
            }
        }
        Ok(())
    }
}
