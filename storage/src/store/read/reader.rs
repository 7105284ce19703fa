//! The store's read handle, with lookups by id and the export of all records.
//!
//! A reader never changes anything and never waits for a sync. A record is served only from a frame
//! whose checksum holds and which matches its index entry.

use super::lookup::IdLookup;
use crate::index::IndexEngine;
use crate::log::{self, Frame, LogDamage, LogPosition, ScanItem};
use crate::store::entries::summary::RecordCounts;
use crate::store::error::ReadError;
use crate::store::shared::state::{IndexNeeds, SharedStore, StoreState};
use crate::store::shared::watch::ReadWatch;
use crate::stored::StoredRecord;
use model::{RecordId, Stamp};
use std::ops::ControlFlow;
use std::sync::Arc;

/// The result of [`StoreReader::export`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ExportSummary {
    /// The number of records that the export visited.
    pub records: u64,
    /// The damaged ranges found in the log.
    pub damages: Vec<LogDamage>,
    /// The positions of records that were skipped because they do not hash to their ids.
    pub misnamed: Vec<LogPosition>,
    /// The number of `lost` frames that stand in the place of damaged records.
    pub lost: u64,
    /// The position at which to resume the export: just after the last record visited, or the end
    /// of the log.
    pub next: LogPosition,
}

/// A handle for reading a store. Cheap to clone, and usable from any number of threads.
#[derive(Debug, Clone)]
pub struct StoreReader {
    pub(crate) shared: Arc<SharedStore>,
    /// The watches that track this reader's reads, to detect when their results become stale.
    watches: Vec<Arc<ReadWatch>>,
}

impl StoreReader {
    pub(crate) fn new(shared: Arc<SharedStore>) -> Self {
        Self {
            shared,
            watches: Vec::new(),
        }
    }

    /// Returns a clone of this reader, and a watch that detects changes to everything the clone
    /// reads through [`StoreReader::get`], [`StoreReader::claims`] and [`StoreReader::referring`].
    /// The clone also keeps this reader's watches.
    pub fn watched(&self) -> (Self, Arc<ReadWatch>) {
        let mut reader = self.clone();
        let watch = Arc::new(ReadWatch::new(Arc::clone(&self.shared)));
        reader.watches.push(Arc::clone(&watch));
        (reader, watch)
    }

    /// Makes this reader's watches depend on all that `watch` covers, as if it had been read again.
    /// The reads under `watch` must be over.
    pub fn depend_on(&self, watch: &Arc<ReadWatch>) {
        self.watches.iter().for_each(|own| own.inherit(watch));
    }

    /// Whether this reader has a watch, so that even lookups with no result must be tracked.
    pub(crate) fn is_watched(&self) -> bool {
        !self.watches.is_empty()
    }

    pub(crate) fn note(&self, prefix: &[u8]) {
        self.watches.iter().for_each(|watch| watch.note(prefix));
    }

    /// Looks up a record by id. Works during most of a rebuild. A record that does not hash to its
    /// id counts as damaged.
    ///
    /// Costs one log read, plus about 4 us per KB of hashing on the first read.
    ///
    /// # Errors
    ///
    /// Returns [`ReadError::Rebuilding`] until a rebuild has indexed all ids, or another error if
    /// the index or the log is unavailable. Never returns [`ReadError::TooMany`] or
    /// [`ReadError::TooLarge`].
    pub fn get(&self, id: &RecordId) -> Result<IdLookup, ReadError> {
        self.note(&id.0);
        self.shared.lookup(id)
    }

    /// Returns the numbers of records, erased ids and hints in the store.
    pub fn counts(&self) -> RecordCounts {
        self.shared.counts()
    }

    /// The storage engine that holds this store's index.
    pub fn engine(&self) -> IndexEngine {
        self.shared.place.engine
    }

    /// Whether the store is ready, rebuilding its index, or closed.
    pub fn state(&self) -> StoreState {
        self.shared.state()
    }

    /// Whether the index is still being compared with the log after an unclean stop. Until that is
    /// done, a query may miss a claim that a damaged index lost, and [`StoreReader::get`] may not
    /// know its id; nothing wrong is served.
    pub fn checking(&self) -> bool {
        self.shared.checking()
    }

    /// The log position up to which the index is complete.
    pub fn applied(&self) -> LogPosition {
        self.shared.applied()
    }

    /// A counter that increases whenever the index is rebuilt. A rebuilt index may lack records
    /// whose frames are damaged.
    pub fn index_number(&self) -> u64 {
        self.shared.generation()
    }

    /// The id that marks log segments and the index as belonging to this store.
    pub fn store_id(&self) -> [u8; 16] {
        self.shared.log.store_id()
    }

    /// The durable bytes of the log, segment by segment, for a copy of this store.
    pub fn extents(&self) -> Vec<log::SegmentExtent> {
        self.shared.log.extents()
    }

    /// The last stamp that the store issued.
    pub fn last_stamp(&self) -> Stamp {
        self.shared.stamp()
    }

    /// Returns the read timestamp for a query made at `wall_ms` (Unix milliseconds). Every accepted
    /// record stamped at or before it is visible, and [`crate::store::StoreWriter::append`] will
    /// only issue later stamps, even after a restart.
    ///
    /// The timestamp never decreases. It is at least the stamp of every completed append, and of
    /// every completed merge that was not ahead of the wall clock. On an idle node it stops
    /// advancing about a second after the last stamp. Erasures and repairs of damaged records can
    /// still change the results at this timestamp.
    ///
    /// So can a later [`crate::store::StoreWriter::merge`]: a record from another node keeps its
    /// stamp, and a stored record may get a smaller one. A [`crate::store::Stamper`] issues stamps
    /// above all earlier read timestamps, but its records are stored only later.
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
    /// Returns [`ReadError::Rebuilding`] until a rebuild has indexed all ids, even if it starts
    /// during the export, so no record is silently omitted. Also fails if the index or the disk
    /// fails. Log damage is reported in the summary instead.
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
                ScanItem::Frame(position, Frame::Lost(lost)) => {
                    exported.lost += u64::from(lost.position == position);
                    Ok(None)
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
