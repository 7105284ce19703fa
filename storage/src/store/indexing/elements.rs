//! Derives the elements of the partitions' record sets from frames: a part of [`IndexChanges`].
//!
//! This module does not decide which frame of a record is current. Invariant: every `i` entry,
//! erased or not, has exactly one `s` entry with the same partition and stamp, unless its segment
//! is missing ([`crate::store::maintenance::missing`]). The leaf uses the signatures in the frame
//! that the `i` entry points to.
//!
//! If a frame was damaged before this index read it, the record's signatures are unknown. Its leaf
//! then uses [`UNREADABLE`], which no intact record has, so the set differs from a replica's and
//! the replica resends the record.

use super::change::IndexChanges;
use crate::index::IndexError;
use crate::index::entry::IdEntry;
use crate::index::entry::set::ElementEntry;
use crate::store::entries::element::UNREADABLE;
use crate::store::error::{ReadError, unreadable};
use crate::store::sums::set_sums::ElementChange;
use model::set::SetLeaf;
use model::{Home, RecordId, Stamp};

impl IndexChanges<'_> {
    /// Adds the set element of a record that has none yet, without reading the index.
    pub(super) fn add_element(&mut self, id: &RecordId, entry: &IdEntry, signatures: &[u8; 32]) {
        let element = ElementEntry {
            leaf: SetLeaf::of(id, entry.stamp, signatures),
            erased: entry.erased,
        };
        self.put_element(id, (entry.home, entry.stamp), element);
    }

    /// Adds or replaces the set element of a record.
    pub(super) fn set_element(
        &mut self,
        id: &RecordId,
        entry: &IdEntry,
        signatures: &[u8; 32],
    ) -> Result<(), ReadError> {
        let place = (entry.home, entry.stamp);
        let element = ElementEntry {
            leaf: SetLeaf::of(id, entry.stamp, signatures),
            erased: entry.erased,
        };
        match self.element(id, place)? {
            Some(there) if there == element => {}
            Some(there) => {
                self.drop_element(id, place, there);
                self.put_element(id, place, element);
            }
            None => self.put_element(id, place, element),
        }
        Ok(())
    }

    /// Adds a placeholder set element for an unreadable record, unless it already has an element.
    pub(super) fn add_unread_element(
        &mut self,
        id: &RecordId,
        entry: &IdEntry,
    ) -> Result<(), ReadError> {
        if self.element(id, (entry.home, entry.stamp))?.is_none() {
            self.add_element(id, entry, &UNREADABLE);
        }
        Ok(())
    }

    /// Removes the record's set element at the partition and stamp of `entry`, if it exists.
    pub(crate) fn take_element(&mut self, id: &RecordId, entry: &IdEntry) -> Result<(), ReadError> {
        let place = (entry.home, entry.stamp);
        if let Some(there) = self.element(id, place)? {
            self.drop_element(id, place, there);
        }
        Ok(())
    }

    /// The set element of `id` at a partition and stamp, including pending changes.
    fn element(
        &self,
        id: &RecordId,
        (home, stamp): (Home, Stamp),
    ) -> Result<Option<ElementEntry>, ReadError> {
        let value = self.get(&ElementEntry::key(home, stamp, id))?;
        let broken = || -> IndexError { unreadable("s", id) };
        value
            .map(|value| ElementEntry::decode(&value).ok_or_else(|| broken().into()))
            .transpose()
    }

    fn put_element(&mut self, id: &RecordId, (home, stamp): (Home, Stamp), element: ElementEntry) {
        self.set.note(
            &self.set_key,
            ElementChange {
                home,
                place: (stamp, *id),
                leaf: element.leaf,
                comes: true,
            },
        );
        self.batch
            .put(ElementEntry::key(home, stamp, id), element.encode());
    }

    /// Removes a known set element, and subtracts it from the sums.
    pub(super) fn drop_element(
        &mut self,
        id: &RecordId,
        (home, stamp): (Home, Stamp),
        element: ElementEntry,
    ) {
        self.set.note(
            &self.set_key,
            ElementChange {
                home,
                place: (stamp, *id),
                leaf: element.leaf,
                comes: false,
            },
        );
        self.batch.delete(ElementEntry::key(home, stamp, id));
    }
}
