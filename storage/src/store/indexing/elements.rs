//! From frames to the elements of the homes' sets: a part of [`IndexChanges`].
//!
//! Nothing here decides which frame of a record counts. Invariant: every `i` entry has exactly one
//! `s` entry, of its home and stamp, erased or not, unless its segment is missing
//! ([`crate::store::maintenance::missing`]); the leaf is that of the signatures in the frame that
//! the `i` entry names.
//!
//! Of a record whose frame is damaged, and which this index never read, the signatures are unknown.
//! Its leaf is made with [`UNREADABLE`] then, which no sound record has: the set differs from that
//! of a replica, which then sends it.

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
    /// Adds the element of a record that has none. Reads nothing.
    pub(super) fn add_element(&mut self, id: &RecordId, entry: &IdEntry, signatures: &[u8; 32]) {
        let element = ElementEntry {
            leaf: SetLeaf::of(id, entry.stamp, signatures),
            erased: entry.erased,
        };
        self.put_element(id, (entry.home, entry.stamp), element);
    }

    /// Sees to it that the element of a record is this one.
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

    /// Adds the element of a record of which nothing can be read, unless it has one.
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

    /// Takes the element of a record out of its place, from which it is about to go.
    pub(crate) fn take_element(&mut self, id: &RecordId, entry: &IdEntry) -> Result<(), ReadError> {
        let place = (entry.home, entry.stamp);
        if let Some(there) = self.element(id, place)? {
            self.drop_element(id, place, there);
        }
        Ok(())
    }

    /// The element of `id` in a home, under a stamp, as these changes leave it.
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

    /// Takes an element out of its place.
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
