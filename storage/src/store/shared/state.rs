//! The state that appender, readers and maintenance share: the log's reader, the index in use, and
//! its progress.
//!
//! The lock order is: writer, index, sums, published state, clock, read timestamp. No lock is held
//! while a caller's code runs. An index that fails is abandoned immediately, and is never called
//! again.
//!
//! Only the writer and index locks are held while the disk works. A read that is "served from
//! memory" takes neither, so it returns at once even if the disk hangs.

use super::check_progress::CheckProgress;
use super::claim_arrivals::ClaimArrivals;
use super::fresh_records::FreshRecords;
use super::index_state_file::{IndexCondition, IndexNote};
use super::notes::StoreNotes;
use super::read_timestamp::ReadTimestamp;
use super::settings::StoreSettings;
use super::verified_ids::NamedRecords;
use super::watch_list::WatchList;
use crate::disk::Disk;
use crate::index::mirror::IndexMirror;
use crate::index::{Index, IndexEngine, IndexError};
use crate::log::{LogCompactor, LogPosition, LogReader};
use crate::space::DiskReserve;
use crate::store::entries::dropped_home::DroppedHome;
use crate::store::entries::summary::{IndexSummary, RecordCounts};
use crate::store::error::{ReadError, RebuildProgress, StoreError};
use crate::store::sums::set_sums::SetSums;
use crate::stored::StoredRecord;
use model::clock::HybridClock;
use model::erasure::ErasureNote;
use model::set::SetKey;
use model::{ErasedRecord, Home, Stamp};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

/// The store's location and configuration.
#[derive(Debug)]
pub(crate) struct StorePlace {
    /// The file system that holds the claim log.
    pub(crate) disk: Arc<dyn Disk>,
    /// The log's folder, which also holds the index's state file.
    pub(crate) wal_dir: PathBuf,
    /// The parent folder of the index.
    pub(crate) db_dir: PathBuf,
    pub(crate) engine: IndexEngine,
    pub(crate) settings: StoreSettings,
    pub(crate) reserve: DiskReserve,
    /// The secret key for computing set sums.
    pub(crate) set_key: SetKey,
    /// The newest stamp of a record that the log held when it was opened.
    pub(crate) held_until: Stamp,
}

/// The state guarded by the writer lock, which a thread holds to change the index.
#[derive(Debug)]
pub(crate) struct IndexWriter {
    /// The index's log position and record counts.
    pub(crate) summary: IndexSummary,
    /// The number of the index folder.
    pub(crate) number: u32,
    /// Whether the index is being built from nothing, rather than catching up after a crash.
    pub(crate) is_rebuilding: bool,
    /// The estimated size of the index that is being built, once the log has been sampled.
    pub(crate) expected_bytes: Option<u64>,
    /// The progress of the running index check, if any.
    pub(crate) check: Option<CheckProgress>,
    /// Whether the index was left by an unclean stop, and may lack entries until its check
    /// completes.
    pub(crate) is_doubted: bool,
    /// Number of complete index checks that have passed.
    pub(crate) checks: u64,
    /// Number of index batches that made a record frame obsolete.
    pub(crate) rewrites: u64,
    /// Number of index batches that removed a hint.
    pub(crate) discharges: u64,
}

/// Whether a store is ready, rebuilding its index, or closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreState {
    /// The store serves all reads and writes.
    Ready,
    /// The index is being rebuilt. Writes and queries are refused; reads by id work once
    /// `ids_known` is set.
    Rebuilding {
        /// Whether all ids are indexed, so that reads by id work.
        ids_known: bool,
        /// The progress of the rebuild.
        progress: RebuildProgress,
    },
    /// The store is closed and serves no requests.
    Closed,
}

/// The part of the index that must be complete for an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IndexNeeds {
    /// No requirement: the caller checks the index's progress itself.
    Nothing,
    /// The operation needs only the index entries that map record ids to log positions.
    Ids,
    /// The operation needs the whole index, including the entries that queries use.
    Postings,
}

/// Holds the store's index while one is open.
#[derive(Debug)]
enum IndexSlot {
    Open(Box<dyn Index>),
    Broken,
    Closed,
}

#[derive(Debug, Clone, Copy)]
struct PublishedIndex {
    state: StoreState,
    counts: RecordCounts,
    ids: LogPosition,
    applied: LogPosition,
    stamp: Stamp,
    checking: bool,
}

/// The state shared by a store's writer, readers and maintenance.
#[derive(Debug)]
pub(crate) struct SharedStore {
    pub(crate) place: StorePlace,
    pub(crate) log: LogReader,
    pub(crate) compactor: LogCompactor,
    /// Counts the starts and the ends of the index writes that may give a record another stamp. So
    /// it is odd during such a write.
    pub(crate) restamps: AtomicU64,
    writer: Mutex<IndexWriter>,
    slot: RwLock<IndexSlot>,
    /// The copy of the index that a purge is making.
    pub(crate) mirror: IndexMirror,
    /// Held during a purge, and taken before all other locks.
    pub(crate) purging: Mutex<()>,
    /// Whether the index hit a full disk. Any thread may set it; only the holder of the writer lock
    /// clears it.
    no_room: AtomicBool,
    /// The estimated seconds left in a rebuild, plus one; 0 if unknown.
    seconds_left: AtomicU64,
    /// Incremented, under the `slot` lock, each time an index is opened or a rebuild starts.
    generation: AtomicU64,
    /// The in-memory set sums, updated with the index under the writer lock.
    sums: Mutex<SetSums>,
    published: RwLock<PublishedIndex>,
    /// The clock that issues all of this node's stamps. Its ceiling is durable.
    pub(crate) clock: Arc<Mutex<HybridClock>>,
    moment: Mutex<ReadTimestamp>,
    /// The closed time, as stamp bits. Changed only under the writer lock.
    pub(crate) closed: AtomicU64,
    /// Whether the log lost data, so that an earlier run may have had a later closed time.
    pub(crate) closed_is_lost: AtomicBool,
    /// The records already verified to hash to their ids.
    named: NamedRecords,
    /// The newest records, as far as they are known to be current without a lookup.
    pub(crate) fresh: FreshRecords,
    /// Damaged segments whose records are all restored, and which await compaction.
    mended: Mutex<BTreeSet<u32>>,
    /// The active read watches, which are notified of index changes.
    pub(crate) watches: WatchList,
    /// How late each question can have received a claim.
    pub(crate) arrivals: ClaimArrivals,
    /// What the store remembers of erasures. No other lock is taken under its own.
    pub(crate) notes: StoreNotes,
}

impl IndexWriter {
    /// The initial state, before any index is opened.
    fn new() -> Self {
        Self {
            summary: IndexSummary::EMPTY,
            number: 0,
            is_rebuilding: false,
            expected_bytes: None,
            check: None,
            is_doubted: false,
            checks: 0,
            rewrites: 0,
            discharges: 0,
        }
    }

    /// Notes that the index is complete.
    pub(crate) fn end_rebuild(&mut self) {
        self.is_rebuilding = false;
        self.expected_bytes = None;
    }
}

impl SharedStore {
    /// Creates the shared state without an index, which counts as broken until
    /// [`SharedStore::put`]. `stamp` is the current time.
    pub(crate) fn new(
        place: StorePlace,
        log: LogReader,
        compactor: LogCompactor,
        stamp: Stamp,
        clock: HybridClock,
    ) -> Self {
        let moment = ReadTimestamp::new(clock.ceiling());
        let sums = SetSums::new(place.set_key);
        let closed = AtomicU64::new(clock.ceiling().to_bits());
        let progress = RebuildProgress {
            done: 0,
            total: 0,
            seconds_left: None,
        };
        let published = PublishedIndex {
            state: StoreState::Rebuilding {
                ids_known: false,
                progress,
            },
            counts: RecordCounts::default(),
            ids: LogPosition::START,
            applied: LogPosition::START,
            stamp,
            checking: false,
        };
        Self {
            arrivals: ClaimArrivals::new(place.held_until.max(stamp)),
            place,
            log,
            compactor,
            restamps: AtomicU64::new(0),
            writer: Mutex::new(IndexWriter::new()),
            slot: RwLock::new(IndexSlot::Broken),
            mirror: IndexMirror::default(),
            purging: Mutex::default(),
            no_room: AtomicBool::new(false),
            seconds_left: AtomicU64::new(0),
            generation: AtomicU64::new(0),
            sums: Mutex::new(sums),
            published: RwLock::new(published),
            clock: Arc::new(Mutex::new(clock)),
            moment: Mutex::new(moment),
            closed,
            closed_is_lost: AtomicBool::new(false),
            named: NamedRecords::default(),
            fresh: FreshRecords::default(),
            mended: Mutex::default(),
            watches: WatchList::default(),
            notes: StoreNotes::default(),
        }
    }

    /// Takes the note that a tombstone of this store holds, if it holds one. The caller has the
    /// writer lock.
    pub(crate) fn take_note(&self, tombstone: &ErasedRecord) {
        let Some(note) = self.notes.add(tombstone) else {
            return;
        };
        if let ErasureNote::Rule(rule) = note {
            // A clock that lags must not give a new record a stamp that the rule covers.
            self.clock().raise(rule.until().unwrap_or_default());
        }
        self.watches.global().forget();
    }

    /// Takes the writer lock, which is required to change the index.
    pub(crate) fn writer(&self) -> MutexGuard<'_, IndexWriter> {
        self.writer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the in-memory sums and sketches of the partitions' sets.
    pub(crate) fn sums(&self) -> MutexGuard<'_, SetSums> {
        self.sums.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the set of damaged segments that are due for compaction even without garbage.
    pub(crate) fn mended(&self) -> MutexGuard<'_, BTreeSet<u32>> {
        self.mended.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the clock that issues stamps.
    pub(crate) fn clock(&self) -> MutexGuard<'_, HybridClock> {
        self.clock.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the read timestamp tracker.
    pub(crate) fn moment(&self) -> MutexGuard<'_, ReadTimestamp> {
        self.moment.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs `work` on the index. `work` must not call this again. An index error abandons the index
    /// for all callers, unless the disk is merely full.
    pub(crate) fn with_index<T>(
        &self,
        work: impl FnOnce(&dyn Index) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        self.index_with(IndexNeeds::Nothing, |index, _| work(index))
    }

    /// Like [`SharedStore::with_index`], but first checks `needs` under the same lock. `work` also
    /// receives the index's generation.
    pub(crate) fn index_with<T>(
        &self,
        needs: IndexNeeds,
        work: impl FnOnce(&dyn Index, u64) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        let slot = self.slot.read().unwrap_or_else(PoisonError::into_inner);
        let generation = self.generation();
        let result = match &*slot {
            IndexSlot::Open(index) => self
                .must_have(needs)
                .and_then(|()| work(&self.mirror.over(index.as_ref()), generation)),
            IndexSlot::Broken => Err(ReadError::Rebuilding(self.progress())),
            IndexSlot::Closed => Err(ReadError::Closed),
        };
        drop(slot);
        match &result {
            Err(ReadError::Index(error)) if error.is_no_room() => self.fall_behind(error),
            Err(ReadError::Index(error)) => self.give_up_on(error, Some(generation)),
            _ => {}
        }
        result
    }

    /// Suspends writes and queries because the index's disk is full. Reads by id continue, since
    /// any record missing from the index was never acknowledged. A rebuild would run out of space
    /// too.
    fn fall_behind(&self, error: &IndexError) {
        if !self.no_room.swap(true, Ordering::Relaxed) {
            let error = error as &dyn std::error::Error;
            tracing::error!(
                error,
                "no disk space for the index; writes and queries are refused until space is freed"
            );
        }
        let mut published = self
            .published
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        if published.state == StoreState::Ready {
            let progress = RebuildProgress {
                done: self.total(),
                total: self.total(),
                seconds_left: None,
            };
            published.state = StoreState::Rebuilding {
                ids_known: true,
                progress,
            };
        }
    }

    /// Whether the index hit a full disk and has not recovered yet.
    pub(crate) fn lacks_room(&self) -> bool {
        self.no_room.load(Ordering::Relaxed)
    }

    /// Clears the flag that the index's disk is full.
    pub(crate) fn room_found(&self) {
        self.no_room.store(false, Ordering::Relaxed);
    }

    /// Fails unless the index is complete enough for `needs`.
    pub(crate) fn must_have(&self, needs: IndexNeeds) -> Result<(), ReadError> {
        match (self.state(), needs) {
            (StoreState::Ready, _)
            | (_, IndexNeeds::Nothing)
            | (
                StoreState::Rebuilding {
                    ids_known: true, ..
                },
                IndexNeeds::Ids,
            ) => Ok(()),
            (StoreState::Rebuilding { progress, .. }, IndexNeeds::Ids | IndexNeeds::Postings) => {
                Err(ReadError::Rebuilding(progress))
            }
            (StoreState::Closed, IndexNeeds::Ids | IndexNeeds::Postings) => Err(ReadError::Closed),
        }
    }

    /// The index's generation, which increases with each rebuild.
    pub(crate) fn generation(&self) -> u64 {
        self.generation.load(Ordering::Relaxed)
    }

    /// Whether an index is in use.
    pub(crate) fn has_index(&self) -> bool {
        matches!(
            &*self.slot.read().unwrap_or_else(PoisonError::into_inner),
            IndexSlot::Open(_)
        )
    }

    /// Installs `index` as the current index, and increments the generation.
    pub(crate) fn put(&self, index: Box<dyn Index>) {
        let mut slot = self.slot.write().unwrap_or_else(PoisonError::into_inner);
        self.generation.fetch_add(1, Ordering::Relaxed);
        *slot = IndexSlot::Open(index);
    }

    /// Swaps in the identical copy that `equal` returns, and returns the old index. The generation
    /// is unchanged. All index access is blocked while `equal` runs.
    pub(crate) fn exchange(
        &self,
        equal: impl FnOnce() -> Result<Box<dyn Index>, StoreError>,
    ) -> Result<Box<dyn Index>, StoreError> {
        let mut slot = self.slot.write().unwrap_or_else(PoisonError::into_inner);
        match &mut *slot {
            IndexSlot::Open(index) => Ok(std::mem::replace(index, equal()?)),
            IndexSlot::Broken => Err(ReadError::Rebuilding(self.progress()).into()),
            IndexSlot::Closed => Err(ReadError::Closed.into()),
        }
    }

    /// Marks the store as closed and returns its index, after waiting for current users.
    pub(crate) fn close(&self) -> Option<Box<dyn Index>> {
        let mut slot = self.slot.write().unwrap_or_else(PoisonError::into_inner);
        self.published
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .state = StoreState::Closed;
        match std::mem::replace(&mut *slot, IndexSlot::Closed) {
            IndexSlot::Open(index) => Some(index),
            IndexSlot::Broken | IndexSlot::Closed => None,
        }
    }

    /// Abandons a broken index. The next maintenance step starts a rebuild.
    pub(crate) fn give_up(&self, error: &IndexError) {
        self.give_up_on(error, None);
    }

    /// Abandons a broken index. If `only` is set, does nothing unless that generation is still
    /// current.
    fn give_up_on(&self, error: &IndexError, only: Option<u64>) {
        let mut slot = self.slot.write().unwrap_or_else(PoisonError::into_inner);
        let replaced = only.is_some_and(|only| only != self.generation());
        if replaced || matches!(*slot, IndexSlot::Closed) {
            return;
        }
        tracing::error!(
            error = error as &dyn std::error::Error,
            "the index is discarded and rebuilt from the log"
        );
        self.vacate(&mut slot);
    }

    /// Abandons the index, if one is open, before a rebuild.
    pub(crate) fn discard_index(&self) {
        let mut slot = self.slot.write().unwrap_or_else(PoisonError::into_inner);
        if !matches!(*slot, IndexSlot::Closed) {
            self.vacate(&mut slot);
        }
    }

    fn vacate(&self, slot: &mut IndexSlot) {
        if let IndexSlot::Open(index) = std::mem::replace(slot, IndexSlot::Broken) {
            abandon(index);
        }
        let progress = RebuildProgress {
            done: 0,
            total: self.total(),
            seconds_left: None,
        };
        let mut published = self
            .published
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        published.state = StoreState::Rebuilding {
            ids_known: false,
            progress,
        };
    }

    /// Records how many seconds the rebuild still takes, as estimated by a caller with a clock.
    pub(crate) fn expect_rebuilt_in(&self, seconds: Option<u64>) {
        let seconds = seconds.map_or(0, |seconds| seconds.saturating_add(1));
        self.seconds_left.store(seconds, Ordering::Relaxed);
    }

    fn rebuilt_in(&self) -> Option<u64> {
        self.seconds_left.load(Ordering::Relaxed).checked_sub(1)
    }

    /// Publishes the index's progress and counts to readers. The caller holds the writer lock.
    pub(crate) fn publish(&self, summary: &IndexSummary) {
        let end = self.log.end();
        let state = if summary.postings >= end {
            StoreState::Ready
        } else {
            let progress = RebuildProgress {
                done: self.log.bytes_before(summary.ids) + self.log.bytes_before(summary.postings),
                total: self.total(),
                seconds_left: self.rebuilt_in(),
            };
            StoreState::Rebuilding {
                ids_known: summary.ids >= end,
                progress,
            }
        };
        let slot = self.slot.read().unwrap_or_else(PoisonError::into_inner);
        if !matches!(*slot, IndexSlot::Open(_)) {
            return; // the index was abandoned or closed, and that state is already published
        }
        let mut published = self
            .published
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        // On a full disk, reads by id stay exact: only unacknowledged records are missing from the
        // index.
        let exact = matches!(
            published.state,
            StoreState::Ready
                | StoreState::Rebuilding {
                    ids_known: true,
                    ..
                }
        );
        published.state = match state {
            StoreState::Rebuilding { progress, .. } if exact && self.lacks_room() => {
                StoreState::Rebuilding {
                    ids_known: true,
                    progress,
                }
            }
            StoreState::Ready | StoreState::Rebuilding { .. } | StoreState::Closed => state,
        };
        published.counts = summary.counts;
        published.ids = summary.ids;
        published.applied = summary.postings;
        if state == StoreState::Ready {
            self.moment().publish();
        }
    }

    /// Makes the latest stamp that the store's clock issued visible to readers.
    pub(crate) fn publish_stamp(&self, stamp: Stamp) {
        self.published
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .stamp = stamp;
    }

    /// Whether the store is ready, rebuilding its index, or closed.
    pub(crate) fn state(&self) -> StoreState {
        self.published().state
    }

    /// Returns the last published numbers of records, erased ids and hints.
    pub(crate) fn counts(&self) -> RecordCounts {
        self.published().counts
    }

    /// The log position up to which the index is complete.
    pub(crate) fn applied(&self) -> LogPosition {
        self.published().applied
    }

    /// The store's state and its indexed log position, read atomically.
    pub(crate) fn standing(&self) -> (StoreState, LogPosition) {
        let published = self.published();
        (published.state, published.applied)
    }

    /// The log position up to which all ids can be looked up.
    pub(crate) fn ids(&self) -> LogPosition {
        self.published().ids
    }

    /// Tells readers whether the index is still to be compared with the log before it can be relied
    /// on.
    pub(crate) fn publish_check(&self, writer: &IndexWriter) {
        self.published
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .checking = writer.is_doubted;
    }

    /// Whether the index is still to be compared with the log before it can be relied on.
    pub(crate) fn checking(&self) -> bool {
        self.published().checking
    }

    /// The latest stamp that the store's clock issued, as published to readers.
    pub(crate) fn stamp(&self) -> Stamp {
        self.published().stamp
    }

    /// The progress of the index rebuild; complete if none is running.
    pub(crate) fn progress(&self) -> RebuildProgress {
        match self.state() {
            StoreState::Rebuilding { progress, .. } => progress,
            StoreState::Ready | StoreState::Closed => RebuildProgress {
                done: self.total(),
                total: self.total(),
                seconds_left: None,
            },
        }
    }

    /// Builds the state file's contents for index folder `number`.
    pub(crate) fn note(&self, number: u32, condition: IndexCondition) -> IndexNote {
        IndexNote {
            engine: self.place.engine,
            store: self.log.store_id(),
            number,
            condition,
        }
    }

    fn published(&self) -> PublishedIndex {
        *self
            .published
            .read()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// About how many bytes a rebuild reads: the log, twice.
    fn total(&self) -> u64 {
        self.log.bytes_before(self.log.end()) * 2
    }

    /// Whether the record read at `position` hashes to its id. If not, it is damaged even though
    /// its checksum is valid. Costs about 4 us per KB the first time, and 0.1 us afterwards.
    pub(crate) fn is_named_right(&self, position: LogPosition, record: &StoredRecord) -> bool {
        if self.named.contains(position) {
            return true;
        }
        let is_right = record.computed_id() == Some(record.id());
        if is_right {
            self.named.insert(position);
        }
        is_right
    }

    /// Whether the records at all these positions are already known to hash to their ids.
    pub(crate) fn were_named_right(&self, positions: impl Iterator<Item = LogPosition>) -> bool {
        self.named.contains_all(positions)
    }

    /// Runs an index write, and counts it in `restamps` if it may give a record another stamp.
    pub(crate) fn counting_restamps<T>(&self, may_restamp: bool, write: impl FnOnce() -> T) -> T {
        self.restamps
            .fetch_add(may_restamp.into(), Ordering::SeqCst);
        let written = write();
        self.restamps
            .fetch_add(may_restamp.into(), Ordering::SeqCst);
        written
    }

    /// A partition's removal state; `DroppedHome::NONE` if it was never dropped.
    pub(crate) fn dropped(&self, home: Home) -> DroppedHome {
        self.sums().dropped(home)
    }
}

/// Leaks a broken engine instead of dropping it, because its cleanup may hang or write to corrupt
/// files. Its folder is never opened again.
fn abandon(index: Box<dyn Index>) {
    std::mem::forget(index);
}
