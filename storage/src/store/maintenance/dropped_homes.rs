//! Removes the records of dropped partitions from the index, in bounded steps.
//!
//! Once the `HomeDropped` frame is written, the partition's earlier records no longer belong to
//! this store, even before a step removes them. Reads by id, sets and writes therefore check
//! [`DroppedHome::before`]. A record appended later is new and stays. Hints stay, since they must
//! still be delivered. Erased ids keep their `s` entry and their element, so that no sum changes if
//! the partition returns.
//!
//! Only the index records the progress of the steps. A rebuild starts them again and ends with the
//! same entries.

use crate::index::IndexBatch;
use crate::store::entries::dropped_home::{DroppedHome, STEP};
use crate::store::entries::element::{behind, page};
use crate::store::entries::summary::IndexSummary;
use crate::store::error::ReadError;
use crate::store::indexing::change::IndexChanges;
use crate::store::shared::state::{IndexWriter, SharedStore};
use model::Stamp;

impl SharedStore {
    /// Runs one step of removing dropped partitions. Returns the step size, or 0 if no drop is in
    /// progress.
    pub(super) fn drop_on(&self, writer: &mut IndexWriter) -> Result<u64, ReadError> {
        let Some((home, dropped)) = self.sums().going() else {
            return Ok(0);
        };
        let (summary, rewrote, concerned) = self.with_index(|index| {
            let (stamp, id) = dropped.after;
            let page = page(
                index,
                home,
                &behind(home, Some((stamp, id))),
                Stamp::MAX,
                STEP,
            )?;
            let mut changes =
                IndexChanges::new(index, &self.log, writer.summary.counts, self.place.set_key);
            changes.take_out(home, &page, dropped.before)?;
            let last = page.last().filter(|_| page.len() == STEP);
            let next = last.map(|last| DroppedHome {
                after: (last.stamp, last.id),
                ..dropped
            });
            changes.put_dropped(
                home,
                next.unwrap_or(DroppedHome {
                    out: dropped.before,
                    ..dropped
                }),
            );
            let summary = IndexSummary {
                counts: changes.counts,
                ..writer.summary
            };
            let rewrote = changes.rewrote;
            let (mut batch, set): (IndexBatch, _) = changes.into_batch(self.sums())?;
            batch.put(IndexSummary::key(), summary.encode());
            let concerned = self.watches.concerned(&batch, writer.summary.postings);
            index.apply(batch)?;
            self.sums().publish(set);
            Ok((summary, rewrote, concerned))
        })?;
        writer.summary = summary;
        writer.rewrites += u64::from(rewrote);
        self.publish(&summary);
        self.watches.touch(concerned);
        Ok(STEP as u64)
    }
}
