//! Writes the short tombstones that rules leave: those of a [sweep](super::sweep), and those of
//! other stores.

use super::append::StoreWriter;
use super::sweep::Sweep;
use crate::log::Frame;
use crate::store::error::AppendError;
use crate::store::read::lookup::IdLookup;
use crate::store::shared::state::IndexWriter;
use model::ErasedRecord;
use model::erasure::ErasureNote;
use std::collections::BTreeSet;
use std::sync::Arc;

impl StoreWriter {
    /// Does one step of erasing the records that the store's rules cover. Returns whether another
    /// step can follow at once. Costs at most one sync.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreWriter::merge`]. The next call starts the sweep again.
    pub fn sweep(&mut self) -> Result<bool, AppendError> {
        let shared = Arc::clone(self.shared());
        let mut writer = shared.writer();
        shared.must_be_ready()?;
        let Some(mut sweep) = Sweep::due(self.sweep.take(), &shared) else {
            return Ok(false);
        };
        if sweep.is_held_up(&shared) {
            self.sweep = Some(sweep);
            return Ok(false);
        }
        let found = sweep.step(&self.reader()).map_err(AppendError::Index)?;
        self.write_short(&mut writer, &found)?;
        self.sweep = sweep.unless_done(&shared).map_err(AppendError::Index)?;
        Ok(shared.notes.has_unswept())
    }

    /// Stores short tombstones from other stores. One erases a stored record only if a rule covers
    /// that record at the tombstone's stamp.
    ///
    /// Two owners may have swept a record before they agreed on its stamp and signatures. Both then
    /// keep the tombstone with the smaller stamp and leaf.
    pub(super) fn take_short(
        &mut self,
        writer: &mut IndexWriter,
        tombstones: &[ErasedRecord],
    ) -> Result<(), AppendError> {
        let shared = Arc::clone(self.shared());
        let rank = |it: &ErasedRecord| (it.stamp, it.leaf());
        let mut seen = BTreeSet::new();
        let mut new = Vec::new();
        for tombstone in tombstones.iter().filter(|it| seen.insert(it.id)) {
            let is_new = match (shared.lookup_left(&tombstone.id)).map_err(AppendError::Index)? {
                IdLookup::Absent | IdLookup::Damaged(_) => true,
                IdLookup::Found(record) => shared.notes.covers(&record.with_stamp(tombstone.stamp)),
                IdLookup::Erased(known) => {
                    ErasureNote::of(&known).is_none() && rank(tombstone) < rank(&known)
                }
            };
            new.extend(is_new.then_some(*tombstone));
        }
        self.write_short(writer, &new)
    }

    /// Logs short tombstones. One copy is enough, since the rule erases the record again.
    fn write_short(
        &mut self,
        writer: &mut IndexWriter,
        tombstones: &[ErasedRecord],
    ) -> Result<(), AppendError> {
        let frames = Vec::from_iter(tombstones.iter().map(Frame::from));
        match frames.is_empty() {
            true => Ok(()),
            false => self.write(writer, &frames, &BTreeSet::new()),
        }
    }
}
