//! Lists the records of the global partition, and tells a cache which of them have changed.
//!
//! It serves kinds that have no list in the index, such as aliases, and reads only the index.

use crate::log::ArchiveKind;
use crate::store::entries::element::{HomeElement, behind, from_stamp};
use crate::store::error::ReadError;
use crate::store::read::reader::StoreReader;
use model::{Home, RecordId, Stamp};
use std::ops::RangeInclusive;

/// How many elements are held in memory at a time.
const ELEMENTS_AT_ONCE: usize = 128;

/// A checkpoint of the global partition. Reads that begin after it see every change before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GlobalMark {
    /// The generation of the index.
    index: u64,
    batch: u64,
}

impl StoreReader {
    /// Returns a checkpoint of the global partition. Never waits for the disk.
    pub fn global_mark(&self) -> GlobalMark {
        GlobalMark {
            index: self.index_number(),
            batch: self.shared.watches.global().applied,
        }
    }

    /// Whether the global partition is as it was at `mark`. Never waits for the disk.
    pub fn is_global_unchanged(&self, mark: GlobalMark) -> bool {
        mark.index == self.index_number() && mark.batch == self.shared.watches.global().begun
    }

    /// Returns spans of stamps that hold every global record that was added, restamped or erased
    /// since `mark`, and perhaps others. `None` if records may have vanished, as in a rebuild.
    pub fn global_changes(&self, mark: GlobalMark) -> Option<Vec<RangeInclusive<Stamp>>> {
        let spans = self.shared.watches.global().after(mark.batch);
        spans.filter(|_| mark.index == self.index_number())
    }

    /// Iterates in order over the global partition's elements with these stamps. Ends after an
    /// error, which occurs in the same cases as for [`StoreReader::root`].
    pub fn global_elements(
        &self,
        stamps: RangeInclusive<Stamp>,
    ) -> impl Iterator<Item = Result<HomeElement, ReadError>> {
        let (first, last) = stamps.into_inner();
        let mut from = Some(from_stamp(Home::GLOBAL, first));
        let mut page = Vec::new().into_iter();
        std::iter::from_fn(move || {
            if let Some(key) = from.take_if(|_| page.len() == 0) {
                match (self.shared).elements_held(Home::GLOBAL, key, last, ELEMENTS_AT_ONCE) {
                    Ok(elements) => {
                        let end = elements.get(ELEMENTS_AT_ONCE - 1);
                        from = end.map(|end| behind(Home::GLOBAL, Some((end.stamp, end.id))));
                        page = elements.into_iter();
                    }
                    Err(error) => return Some(Err(error)),
                }
            }
            page.next().map(Ok)
        })
    }

    /// Returns the kind of a global record from the index, even if the record is erased or damaged.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::get`].
    pub fn global_kind(&self, id: &RecordId) -> Result<Option<ArchiveKind>, ReadError> {
        Ok(self.shared.id_entry(id)?.map(|entry| entry.kind))
    }
}
