//! Writes the `s` and `i` entries of records, and with them the elements of the partitions' sets:
//! a part of [`IndexChanges`].
//!
//! This module does not decide which frame of a record is current. Invariants: an id has at most
//! one `s` entry, whose place its `i` entry lists. After a rebuild, every `s` entry, erased or not,
//! has a leaf, unless its segment is missing ([`crate::store::maintenance::missing`]). The leaf
//! uses the signatures in the frame that the entry points to.
//!
//! If a frame was damaged before this index read it, the record's signatures are unknown. Its leaf
//! then uses [`UNREADABLE`], which no intact record has, so the set differs from a replica's and
//! the replica resends the record.

use super::change::IndexChanges;
use crate::index::entry::{IdBucket, IdEntry, RecordEntry};
use crate::store::entries::element::UNREADABLE;
use crate::store::entries::id::{IdSearch, bucket_of};
use crate::store::error::ReadError;
use crate::store::sums::set_sums::ElementChange;
use model::RecordId;
use model::set::SetLeaf;

impl IndexChanges<'_> {
    /// Looks up the `s` entry of `id`, including pending changes.
    pub(super) fn record(&self, id: &RecordId) -> Result<Option<RecordEntry>, ReadError> {
        Ok(IdSearch::of(id, &|key| self.get(key))?.found())
    }

    /// Adds a record with its set element, without reading the index. The caller has checked that
    /// the index has no `i` entry for the start of its id.
    pub(super) fn add_record(
        &mut self,
        id: RecordId,
        entry: IdEntry,
        signatures: &[u8; 32],
    ) -> Result<(), ReadError> {
        let pending = |key: &[u8]| Ok(self.batch.change(key).flatten().map(<[u8]>::to_vec));
        let mut bucket = bucket_of(&id, &pending)?;
        bucket.insert(entry.place());
        self.batch.put(IdBucket::key(&id), bucket.value());
        let leaf = None;
        self.set_element(RecordEntry { id, entry, leaf }, signatures);
        Ok(())
    }

    /// Gives `id` a new entry in place of its `old` one. Under another stamp, the record leaves its
    /// set until it gets a new element.
    pub(super) fn put_record(
        &mut self,
        id: RecordId,
        old: Option<RecordEntry>,
        entry: IdEntry,
    ) -> Result<RecordEntry, ReadError> {
        let staying = old.filter(|old| old.entry.place() == entry.place());
        if staying.is_none() {
            self.restamped |= old.is_some();
            old.map_or(Ok(()), |moving| self.remove_record(moving))?;
            let mut bucket = bucket_of(&id, &|key| self.get(key))?;
            bucket.insert(entry.place());
            self.batch.put(IdBucket::key(&id), bucket.value());
        }
        let leaf = staying.and_then(|old| old.leaf);
        let record = RecordEntry { id, entry, leaf };
        self.batch.put(record.key(), record.value());
        Ok(record)
    }

    /// Forgets a record's id, and subtracts its element from the sums.
    pub(super) fn remove_record(&mut self, record: RecordEntry) -> Result<(), ReadError> {
        self.set_leaf(record, None);
        self.batch.delete(record.key());
        let mut bucket = bucket_of(&record.id, &|key| self.get(key))?;
        bucket.remove(record.entry.place());
        match bucket.places() {
            [] => self.batch.delete(IdBucket::key(&record.id)),
            _ => self.batch.put(IdBucket::key(&record.id), bucket.value()),
        }
        Ok(())
    }

    /// Adds or replaces the set element of a record.
    pub(super) fn set_element(&mut self, record: RecordEntry, signatures: &[u8; 32]) {
        let leaf = SetLeaf::of(&record.id, record.entry.stamp, signatures);
        self.set_leaf(record, Some(leaf));
    }

    /// Adds a placeholder set element for an unreadable record, unless it already has an element.
    pub(super) fn add_unread_element(&mut self, record: RecordEntry) {
        if record.leaf.is_none() {
            self.set_element(record, &UNREADABLE);
        }
    }

    /// Replaces the leaf in a record's current entry, and in the sums.
    pub(crate) fn set_leaf(&mut self, record: RecordEntry, leaf: Option<SetLeaf>) {
        if record.leaf == leaf {
            return;
        }
        for (leaf, comes) in [(record.leaf, false), (leaf, true)] {
            let Some(leaf) = leaf else { continue };
            let change = ElementChange {
                home: record.entry.home,
                place: (record.entry.stamp, record.id),
                leaf,
                comes,
            };
            self.set.note(&self.set_key, change);
        }
        let record = RecordEntry { leaf, ..record };
        self.batch.put(record.key(), record.value());
    }
}
