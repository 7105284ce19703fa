//! Reading: by id, by question, by target, and everything.
//!
//! A reader never changes anything and never waits for a sync. A record is served only from a frame
//! whose checksum holds and which matches its index entry.

use super::lookup::IdLookup;
use crate::index::IndexEngine;
use crate::index::entry::IdEntry;
use crate::log::{self, Frame, LogDamage, LogPosition, ScanItem};
use crate::store::entries::summary::RecordCounts;
use crate::store::error::ReadError;
use crate::store::shared::state::{IndexNeeds, SharedStore, StoreState};
use crate::store::shared::watch::ReadWatch;
use crate::stored::StoredRecord;
use model::{RecordId, Stamp};
use std::ops::ControlFlow;
use std::sync::Arc;

/// What [`StoreReader::export`] went over.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ExportSummary {
    /// How many records were visited.
    pub records: u64,
    /// What of the log could not be read.
    pub damages: Vec<LogDamage>,
    /// Where records lie that were left out since they do not hash to their ids.
    pub misnamed: Vec<LogPosition>,
    /// Where the next export may go on: just behind the last record visited, or at the end of the
    /// log.
    pub next: LogPosition,
}

/// Reads a store. Cheap to clone; any number of threads.
#[derive(Debug, Clone)]
pub struct StoreReader {
    pub(crate) shared: Arc<SharedStore>,
    /// Who wants to know whether what is read here still stands.
    watches: Vec<Arc<ReadWatch>>,
}

impl StoreReader {
    pub(crate) fn new(shared: Arc<SharedStore>) -> Self {
        Self {
            shared,
            watches: Vec::new(),
        }
    }

    /// The same reader, and a watch over all that is read with it from now on by
    /// [`StoreReader::get`], [`StoreReader::claims`] and [`StoreReader::referring`]. The watches of
    /// this reader cover the new one, too.
    pub fn watched(&self) -> (Self, Arc<ReadWatch>) {
        let mut reader = self.clone();
        let watch = Arc::new(ReadWatch::new(Arc::clone(&self.shared)));
        reader.watches.push(Arc::clone(&watch));
        (reader, watch)
    }

    /// Has the watches of this reader see a change of a record, as if it had been read.
    pub fn watch_record(&self, id: &RecordId) {
        self.note(&IdEntry::key(id));
    }

    /// Whether a watch wants to know what is looked for, also in vain.
    pub fn is_watched(&self) -> bool {
        !self.watches.is_empty()
    }

    pub(crate) fn note(&self, prefix: &[u8]) {
        self.watches.iter().for_each(|watch| watch.note(prefix));
    }

    /// What is known of `id`. Goes on during most of a rebuild. A record that does not hash to its
    /// id counts as damaged. Cost: a read of the log, and the first time some 4 us for the hash of
    /// 1 KB.
    ///
    /// # Errors
    ///
    /// [`ReadError::Rebuilding`] while a rebuild does not know all ids yet, and the others but
    /// [`ReadError::TooMany`] and [`ReadError::TooLarge`].
    pub fn get(&self, id: &RecordId) -> Result<IdLookup, ReadError> {
        self.note(&IdEntry::key(id));
        self.shared.lookup(id)
    }

    /// How many records there are.
    pub fn counts(&self) -> RecordCounts {
        self.shared.counts()
    }

    /// The engine of the index.
    pub fn engine(&self) -> IndexEngine {
        self.shared.place.engine
    }

    /// What the store can do now.
    pub fn state(&self) -> StoreState {
        self.shared.state()
    }

    /// Whether the index is still being compared with the log after an unclean stop. Until that is
    /// done, a query may miss a claim that a damaged index lost, and [`StoreReader::get`] may not
    /// know its id; nothing wrong is served.
    pub fn checking(&self) -> bool {
        self.shared.checking()
    }

    /// Up to where the index reflects the log.
    pub fn applied(&self) -> LogPosition {
        self.shared.applied()
    }

    /// Which index is in use, counted from the start. Another number: it was made anew from the
    /// log, and records that the log cannot read any more are no longer in it.
    pub fn index_number(&self) -> u64 {
        self.shared.generation()
    }

    /// The id of the store.
    pub fn store_id(&self) -> [u8; 16] {
        self.shared.log.store_id()
    }

    /// The durable bytes of the log, segment by segment, for a copy of this store.
    pub fn extents(&self) -> Vec<log::SegmentExtent> {
        self.shared.log.extents()
    }

    /// The last stamp given.
    pub fn last_stamp(&self) -> Stamp {
        self.shared.stamp()
    }

    /// The time of a query made at `wall_ms`, milliseconds since the Unix epoch: everything stamped
    /// at or before it that this store has taken can be found now, and nothing that
    /// [`crate::store::StoreWriter::append`] stores later, not even after a restart, will be
    /// stamped so. Never before one returned earlier, nor before the stamp of an append that
    /// returned, nor before one of a merge that returned and was not ahead of the wall clock then.
    /// On an idle node it stands still about a second after the last stamp. An erasure takes from
    /// what is found under it; healing a damaged record adds to it.
    ///
    /// A record that [`crate::store::StoreWriter::merge`] stores later may be stamped at or before
    /// it: a record from elsewhere comes under the stamp it was given there, and a known one may
    /// get a smaller stamp. A [`crate::store::Stamper`] stamps above every moment handed out
    /// before, but the records that it stamped are stored only later.
    pub fn now(&self, wall_ms: u64) -> Stamp {
        let mut clock = self.shared.clock();
        let now = self.shared.moment().now(wall_ms);
        clock.raise(now);
        now
    }

    /// Visits every record from `from` on that is neither erased nor superseded, in log order,
    /// until `visit` breaks. Records appended meanwhile may or may not be among them.
    ///
    /// # Errors
    ///
    /// [`ReadError::Rebuilding`] while a rebuild does not know all ids yet, also if it begins while
    /// this runs: nothing is left out silently. The others too; damage to the log is no error, it
    /// is reported in the answer.
    pub fn export(
        &self,
        from: LogPosition,
        visit: &mut dyn FnMut(StoredRecord) -> ControlFlow<()>,
    ) -> Result<ExportSummary, ReadError> {
        let mut exported = ExportSummary::default();
        let mut failed = None;
        // Later records have no entry yet: the next export finds them.
        let (generation, known) = self.shared.index_with(IndexNeeds::Ids, |_, generation| {
            Ok((generation, self.shared.ids()))
        })?;
        let next = self.shared.log.scan(from, &mut |item| {
            let record = match item {
                ScanItem::Frame(position, _) if position >= known => return ControlFlow::Break(()),
                ScanItem::Frame(position, Frame::Record(record)) => {
                    let live = self.shared.live(position, &record, generation);
                    let is_misnamed =
                        |record: &StoredRecord| !self.shared.is_named_right(position, record);
                    if matches!(&live, Ok(Some(record)) if is_misnamed(record)) {
                        exported.misnamed.push(position);
                        return ControlFlow::Continue(());
                    }
                    live
                }
                ScanItem::Frame(..) => Ok(None),
                ScanItem::Damage(damage) => {
                    exported.damages.push(damage);
                    Ok(None)
                }
            };
            match record {
                Ok(None) => ControlFlow::Continue(()),
                Ok(Some(record)) => {
                    exported.records += 1;
                    visit(record)
                }
                Err(error) => {
                    failed = Some(error);
                    ControlFlow::Break(())
                }
            }
        })?;
        exported.next = next.min(known.max(from));
        failed.map_or(Ok(exported), Err)
    }
}
