//! Lists the records of the global home by kind, and tells a cache which are new.
//!
//! It serves kinds that have no list in the index, such as aliases. No record is read for it.

use crate::log::ArchiveKind;
use crate::store::entries::element::HomeElement;
use crate::store::error::ReadError;
use crate::store::read::reader::StoreReader;
use model::set::SetSum;
use model::{Home, RecordId, Stamp};

/// How many elements are held in memory at a time.
const ELEMENTS_AT_ONCE: usize = 1_024;

/// How much of the global home a reader has seen. By default nothing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct GlobalMark {
    /// The number of the index, and how many ids were erased.
    version: (u64, u64),
    sum: SetSum,
    last: Option<(Stamp, RecordId)>,
}

impl StoreReader {
    /// Visits the elements of the global home after one and up to a stamp, in their order, each
    /// with its kind. Cost: two looks at the index for each.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::root`].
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

    /// Visits the elements that came since `mark`, and returns the mark behind them. If anything
    /// else has changed, it visits all elements. The second value says whether it did.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::root`].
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
