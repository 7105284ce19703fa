//! Handles the records of missing log segments: they leave their partitions' sets, but their ids
//! stay known.
//!
//! A set tells other nodes which records this store holds. If a lost record kept its element, no
//! node would send it back. Its `s` entry and its postings stay, so a read reports it as damaged
//! and no answer silently omits it. Once the record is written again, it is like any other.

use crate::index::Index;
use crate::index::entry::{IndexTable, RecordEntry};
use crate::store::entries::id::scan_records;
use crate::store::error::ReadError;
use crate::store::indexing::change::IndexChanges;
use crate::store::shared::state::SharedStore;
use model::Stamp;
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// Number of set elements removed per batch.
const TAKEN_AT_ONCE: usize = if cfg!(test) { 3 } else { 1_024 };

/// A summary of the indexed records that were in missing segments.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct MissingSegments {
    /// Number of records lost with the segments.
    pub(crate) records: u64,
    /// The greatest stamp of an erased id in the missing segments. Erased ids stay in the sets.
    newest_erased: Stamp,
}

impl SharedStore {
    /// Removes the records of `missing` log segments from their partitions' anti-entropy sets, by
    /// scanning all `s` entries. Requires the writer lock and an open index. `newest` is the
    /// greatest stamp in the log.
    pub(crate) fn leave_out(
        &self,
        missing: &BTreeSet<u32>,
        newest: Stamp,
    ) -> Result<MissingSegments, ReadError> {
        let mut known = MissingSegments::default();
        let mut from = Vec::new();
        self.with_index(|index| {
            loop {
                let page = page(index, missing, &mut from, &mut known)?;
                let mut changes =
                    IndexChanges::new(index, &self.log, self.counts(), self.place.set_key);
                page.iter()
                    .for_each(|record| changes.set_leaf(*record, None));
                let (batch, set) = changes.into_batch(self.sums())?;
                index.apply(batch)?;
                self.sums().publish(set);
                if page.len() < TAKEN_AT_ONCE {
                    // Reload the sums: the per-second sums were set up without the stamps of the
                    // missing segments.
                    return Ok(self.load_sums(index, newest.max(known.newest_erased))?);
                }
            }
        })?;
        Ok(known)
    }
}

/// Reads the next page of records that were in missing segments, and advances the key `from` past
/// them.
fn page(
    index: &dyn Index,
    missing: &BTreeSet<u32>,
    from: &mut Vec<u8>,
    known: &mut MissingSegments,
) -> Result<Vec<RecordEntry>, ReadError> {
    let mut page = Vec::with_capacity(TAKEN_AT_ONCE);
    let begin = std::mem::take(from);
    scan_records(
        index,
        &IndexTable::Element.prefix(),
        &begin,
        &mut |record| {
            let entry = record.entry;
            if !missing.contains(&entry.position.segment) {
                return ControlFlow::Continue(());
            }
            if entry.erased {
                known.newest_erased = known.newest_erased.max(entry.stamp);
                return ControlFlow::Continue(());
            }
            page.push(record);
            known.records += 1;
            *from = [record.key(), vec![0]].concat();
            if page.len() == TAKEN_AT_ONCE {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        },
    )?;
    Ok(page)
}
