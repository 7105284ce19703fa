//! Handles the records of missing log segments: they leave the sets of their homes, but their ids
//! stay known.
//!
//! A set tells other nodes which records this store holds. If a lost record kept its element, no
//! node would send it back. Its `i` entry and its postings stay, so a read reports it as damaged
//! and no answer silently omits it. Once the record is written again, it is like any other.

use crate::index::Index;
use crate::index::entry::{IdEntry, IndexTable, entry_id};
use crate::store::error::ReadError;
use crate::store::indexing::change::IndexChanges;
use crate::store::shared::state::SharedStore;
use model::{RecordId, Stamp};
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// How many elements are taken out in one batch.
const TAKEN_AT_ONCE: usize = if cfg!(test) { 3 } else { 1_024 };

/// What an index knows of the segments that are missing.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct MissingSegments {
    /// Records that were in them, and cannot be read.
    pub(crate) records: u64,
    /// The greatest stamp of an erased id among what was in them: those stay in the sets.
    newest_erased: Stamp,
}

impl SharedStore {
    /// Takes what was in the `missing` segments out of the sets; the writer is held, and the index
    /// in use. `newest` is the greatest stamp that the log knows of. Cost: a look at every `i`
    /// entry.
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
                    .try_for_each(|(id, entry)| changes.take_element(id, entry))?;
                let (batch, set) = changes.into_batch(&mut self.sums())?;
                index.apply(batch)?;
                self.sums().publish(set);
                if page.len() < TAKEN_AT_ONCE {
                    // The sums of the last seconds were loaded as if nothing of this had been
                    // there.
                    return Ok(self.load_sums(index, newest.max(known.newest_erased))?);
                }
            }
        })?;
        Ok(known)
    }
}

/// The next records that were in missing segments, from the key `from` on, which moves behind them.
fn page(
    index: &dyn Index,
    missing: &BTreeSet<u32>,
    from: &mut Vec<u8>,
    known: &mut MissingSegments,
) -> Result<Vec<(RecordId, IdEntry)>, ReadError> {
    let mut page = Vec::with_capacity(TAKEN_AT_ONCE);
    let begin = std::mem::take(from);
    index.scan(&IndexTable::Id.prefix(), &begin, &mut |key, value| {
        let Some((id, entry)) = entry_id(key).zip(IdEntry::decode(value)) else {
            return ControlFlow::Continue(());
        };
        if !missing.contains(&entry.position.segment) {
            return ControlFlow::Continue(());
        }
        if entry.erased {
            known.newest_erased = known.newest_erased.max(entry.stamp);
            return ControlFlow::Continue(());
        }
        page.push((id, entry));
        known.records += 1;
        *from = [key, &[0]].concat();
        if page.len() == TAKEN_AT_ONCE {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    })?;
    Ok(page)
}
