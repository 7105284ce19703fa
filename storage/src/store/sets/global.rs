//! Lists the records of the global partition with their kinds, and lets a cache fetch only the new
//! ones.
//!
//! It serves kinds that have no list in the index, such as aliases, and reads only the index.

use crate::log::ArchiveKind;
use crate::store::entries::element::HomeElement;
use crate::store::error::ReadError;
use crate::store::read::reader::StoreReader;
use model::set::SetSum;
use model::{Home, RecordId, Stamp};

/// How many elements are held in memory at a time.
const ELEMENTS_AT_ONCE: usize = 1_024;

/// A checkpoint of how much of the global partition a reader has seen. The default has seen
/// nothing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct GlobalMark {
    /// The index generation and the count of erased records at this checkpoint. A change in either
    /// invalidates the checkpoint.
    version: (u64, u64),
    sum: SetSum,
    last: Option<(Stamp, RecordId)>,
}

impl StoreReader {
    /// Visits the global partition's elements after `after` and up to the stamp `until`, in order,
    /// each with its record's kind. Costs two index reads per element.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::root`].
    pub fn visit_global(
        &self,
        mut after: Option<(Stamp, RecordId)>,
        until: Stamp,
        visit: &mut dyn FnMut(&HomeElement, ArchiveKind),
    ) -> Result<(), ReadError> {
        loop {
            let page = self.elements(Home::GLOBAL, after, until, ELEMENTS_AT_ONCE)?;
            for element in &page {
                let entry = self.shared.id_entry(&element.id)?;
                visit(
                    element,
                    entry.map_or(ArchiveKind::Opaque, |entry| entry.kind),
                );
            }
            match page.last().filter(|_| page.len() == ELEMENTS_AT_ONCE) {
                Some(last) => after = Some((last.stamp, last.id)),
                None => return Ok(()),
            }
        }
    }

    /// Visits the global partition's elements added since `mark`, or all of them if anything else
    /// has changed. Returns the new mark, and whether all elements were visited.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::root`].
    pub fn follow_global(
        &self,
        mark: GlobalMark,
        visit: &mut dyn FnMut(&HomeElement, ArchiveKind),
    ) -> Result<(GlobalMark, bool), ReadError> {
        let version = (self.index_number(), self.counts().erased);
        let total = self.root(Home::GLOBAL, Stamp::MAX)?;
        // More may arrive meanwhile, so the sum can reach the total before the last element.
        let mut advance = |mut mark: GlobalMark| {
            let mut adds_up = mark.sum == total;
            if !adds_up {
                self.visit_global(mark.last, Stamp::MAX, &mut |element, kind| {
                    mark.sum.add(&self.shared.place.set_key, element.leaf);
                    mark.last = Some((element.stamp, element.id));
                    adds_up |= mark.sum == total;
                    visit(element, kind);
                })?;
            }
            Ok::<_, ReadError>((mark, adds_up))
        };
        if mark.version == version
            && let (mark, true) = advance(mark)?
        {
            return Ok((mark, false));
        }
        let (mark, _) = advance(GlobalMark {
            version,
            ..GlobalMark::default()
        })?;
        Ok((mark, true))
    }
}
