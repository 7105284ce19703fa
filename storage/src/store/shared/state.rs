//! The state that appender, readers and maintenance share: the log's reader, the index in use, and
//! its progress.
//!
//! The lock order is: writer, index, sums, published state, clock, read timestamp. No lock is held
//! while a caller's code runs. An index that fails is abandoned immediately, and is never called
//! again.

use super::check_progress::CheckProgress;
use super::index_state_file::{IndexCondition, IndexNote};
use super::read_timestamp::ReadTimestamp;
use super::settings::StoreSettings;
use super::verified_ids::{BYTES_A_BIT, NamedRecords};
use super::watch_list::WatchList;
use crate::disk::Disk;
use crate::index::mirror::IndexMirror;
use crate::index::{Index, IndexEngine, IndexError};
use crate::log::{LogCompactor, LogPosition, LogReader};
use crate::store::entries::dropped_home::DroppedHome;
use crate::store::entries::summary::{IndexSummary, RecordCounts};
use crate::store::error::{ReadError, RebuildProgress, StoreError};
use crate::store::sums::set_sums::SetSums;
use crate::stored::StoredRecord;
use model::clock::HybridClock;
use model::set::SetKey;
use model::{Home, Stamp};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

/// The store's location and configuration.
#[derive(Debug)]
pub(crate) struct StorePlace {
    /// The disk of the log.
    pub(crate) disk: Arc<dyn Disk>,
    /// The log's folder, which also holds the index's state file.
    pub(crate) wal_dir: PathBuf,
    /// The parent folder of the index.
    pub(crate) db_dir: PathBuf,
    /// The engine of the index.
    pub(crate) engine: IndexEngine,
    /// The store's tuning settings.
    pub(crate) settings: StoreSettings,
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

/// The availability of a store.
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
    /// Nothing: the caller sees for itself how far it is.
    Nothing,
    /// Where every id is.
    Ids,
    /// Everything.
    Postings,
}

/// The index in use.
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

/// See the module.
#[derive(Debug)]
pub(crate) struct SharedStore {
    pub(crate) place: StorePlace,
    pub(crate) log: LogReader,
    pub(crate) compactor: LogCompactor,
    writer: Mutex<IndexWriter>,
    slot: RwLock<IndexSlot>,
    /// The copy of the index that a purge is making.
    pub(crate) mirror: IndexMirror,
    /// Held during a purge, and taken before all other locks.
    pub(crate) purging: Mutex<()>,
    /// An engine found no room on its disk; changed by those who hold the writer, but set by
    /// anybody.
    no_room: AtomicBool,
    /// How many seconds a rebuild still takes, and one more; 0 if that is not known.
    seconds_left: AtomicU64,
    /// Counts the indexes that were put in use; changes with the slot.
    generation: AtomicU64,
    /// Changed by those who hold the writer, in step with the index.
    sums: Mutex<SetSums>,
    published: RwLock<PublishedIndex>,
    /// Gives every stamp of this node; its ceiling is durable.
    pub(crate) clock: Arc<Mutex<HybridClock>>,
    moment: Mutex<ReadTimestamp>,
    /// The closed time, as bits; changed by those who hold the writer.
    pub(crate) closed: AtomicU64,
    /// It may have been closed further once.
    pub(crate) closed_is_lost: AtomicBool,
    /// Which records were seen to hash to their ids.
    named: NamedRecords,
    /// Segments in which damage concerns no record any more.
    mended: Mutex<BTreeSet<u32>>,
    /// Who wants to know of changes.
    pub(crate) watches: WatchList,
}

impl IndexWriter {
    /// Of no index yet.
    fn new() -> Self {
        Self {
            summary: IndexSummary::EMPTY,
            number: 0,
            check: None,
            is_doubted: false,
            checks: 0,
            rewrites: 0,
            discharges: 0,
        }
    }
}

impl SharedStore {
    /// With no index yet: it counts as broken until [`SharedStore::put`]. `stamp` is the time now.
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
            place,
            log,
            compactor,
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
            mended: Mutex::default(),
            watches: WatchList::default(),
        }
    }

    /// The right to change the index.
    pub(crate) fn writer(&self) -> MutexGuard<'_, IndexWriter> {
        self.writer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The sums and sketches of the homes' sets, as the index has them.
    pub(crate) fn sums(&self) -> MutexGuard<'_, SetSums> {
        self.sums.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Segments that are to be compacted though nothing in them is garbage.
    pub(crate) fn mended(&self) -> MutexGuard<'_, BTreeSet<u32>> {
        self.mended.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The clock that gives the stamps.
    pub(crate) fn clock(&self) -> MutexGuard<'_, HybridClock> {
        self.clock.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Which times are moments.
    pub(crate) fn moment(&self) -> MutexGuard<'_, ReadTimestamp> {
        self.moment.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs `work` on the index; it must not come back here. If it finds the index broken, no
    /// caller uses it again.
    pub(crate) fn with_index<T>(
        &self,
        work: impl FnOnce(&dyn Index) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        self.index_with(IndexNeeds::Nothing, |index, _| work(index))
    }

    /// [`SharedStore::with_index`], if the index has what is needed, which is seen together with
    /// the index itself. `work` is also told the index's number in the order of those that were in
    /// use.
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

    /// An engine found no room on its disk. The entries of the index are still true, so reads by id
    /// go on with it: a record that they do not find was never acknowledged. A rebuild now would
    /// find no room either.
    fn fall_behind(&self, error: &IndexError) {
        if !self.no_room.swap(true, Ordering::Relaxed) {
            let error = error as &dyn std::error::Error;
            tracing::error!(
                error,
                "there is no room for the index; writes and queries wait until there is"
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

    /// Whether an engine found no room on its disk and no room was found since.
    pub(crate) fn lacks_room(&self) -> bool {
        self.no_room.load(Ordering::Relaxed)
    }

    /// There is room again.
    pub(crate) fn room_found(&self) {
        self.no_room.store(false, Ordering::Relaxed);
    }

    /// Whether the index has what is needed.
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

    /// The number of the index in the order of those that were in use.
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

    /// Puts an index in use.
    pub(crate) fn put(&self, index: Box<dyn Index>) {
        let mut slot = self.slot.write().unwrap_or_else(PoisonError::into_inner);
        self.generation.fetch_add(1, Ordering::Relaxed);
        *slot = IndexSlot::Open(index);
    }

    /// Puts an index with the same entries in the place of the one in use, and returns that. No
    /// reader notices. Nobody uses the index while `equal` runs.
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

    /// Takes the index out of use for good; waits for those who use it at the moment.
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

    /// Gives a broken index up; the next step of maintenance begins a new one.
    pub(crate) fn give_up(&self, error: &IndexError) {
        self.give_up_on(error, None);
    }

    /// The same, unless another index than number `only` is in use by now.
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
        if let IndexSlot::Open(index) = std::mem::replace(&mut *slot, IndexSlot::Broken) {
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

    /// Tells readers how far the index is; the writer is held.
    pub(crate) fn publish(&self, summary: &IndexSummary) {
        let end = self.log.end();
        let done = self.bytes_before(summary.ids) + self.bytes_before(summary.postings);
        let state = if summary.postings >= end {
            StoreState::Ready
        } else {
            let progress = RebuildProgress {
                done,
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
            return; // given up or closed meanwhile, which has told them
        }
        let mut published = self
            .published
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        // Without room the ids that are not known are those of records that were not acknowledged.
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

    /// Notes the last stamp given.
    pub(crate) fn publish_stamp(&self, stamp: Stamp) {
        self.published
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .stamp = stamp;
    }

    /// What the store can do now.
    pub(crate) fn state(&self) -> StoreState {
        self.published().state
    }

    /// How many records there are.
    pub(crate) fn counts(&self) -> RecordCounts {
        self.published().counts
    }

    /// How far the index reflects the log.
    pub(crate) fn applied(&self) -> LogPosition {
        self.published().applied
    }

    /// What the store can do and how far the index reflects the log, both at one moment.
    pub(crate) fn standing(&self) -> (StoreState, LogPosition) {
        let published = self.published();
        (published.state, published.applied)
    }

    /// How far the index knows where ids are.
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

    /// The last stamp given.
    pub(crate) fn stamp(&self) -> Stamp {
        self.published().stamp
    }

    /// How far a rebuild is.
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

    /// What is to be noted of the folder with this number.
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
        self.bytes_before(self.log.end()) * 2
    }

    /// About how many bytes of log lie before `position`.
    pub(crate) fn bytes_before(&self, position: LogPosition) -> u64 {
        let whole = u64::from(position.segment.saturating_sub(1));
        whole * u64::from(self.place.settings.log.segment_bytes_max) + u64::from(position.at)
    }

    /// Whether the record that was read at `position` hashes to its id; if not it is damaged,
    /// whatever its checksum says. Cost: some 4 us for 1 KB the first time, and then 0.1 us.
    pub(crate) fn is_named_right(&self, position: LogPosition, record: &StoredRecord) -> bool {
        if self.named.contains(position) {
            return true;
        }
        let is_right = record.computed_id() == Some(record.id());
        let has_a_bit =
            usize::try_from(BYTES_A_BIT).is_ok_and(|bytes| record.archive().len() >= bytes);
        if is_right && has_a_bit {
            self.named.insert(position);
        }
        is_right
    }

    /// What the log says of a home that moved away.
    pub(crate) fn dropped(&self, home: Home) -> DroppedHome {
        self.sums().dropped(home)
    }
}

/// Leaves a broken engine alone instead of asking it to clean up: it may hang or write on what it
/// does not understand. Its memory is lost until the process ends; its folder is never opened
/// again.
fn abandon(index: Box<dyn Index>) {
    std::mem::forget(index);
}
