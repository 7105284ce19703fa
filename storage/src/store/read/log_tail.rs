//! Reads the records that a store accepts from some moment on, in the order of its log.
//!
//! The log is the buffer: a slow reader blocks no other task and misses no record. The tail returns
//! only indexed records, so every other read finds them too. It never blocks; the writer wakes
//! readers by other means.
//!
//! Invariant: every owned record that the store accepts after [`StoreReader::log_tail`] is returned
//! at least once, as soon as [`StoreTail::end`] has passed it. Otherwise the tail fails with
//! [`TailError::Lost`].

use super::lookup::IdLookup;
use super::reader::StoreReader;
use crate::log::{self, Frame, LogPosition, LogTail, ScanItem};
use crate::store::entries::id::id_entry_in;
use crate::store::error::ReadError;
use crate::store::shared::state::{IndexNeeds, SharedStore, StoreState};
use crate::stored::StoredRecord;
use model::{ErasedRecord, Home, RecordId};
use std::sync::Arc;

/// A cursor over the records and erasures that a store accepts, in log order.
#[derive(Debug)]
pub struct StoreTail {
    shared: Arc<SharedStore>,
    tail: LogTail,
    began: LogPosition,
    generation: u64,
}

/// A change reported by a `StoreTail`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreChange {
    /// A record was added, or its stamp or signatures changed.
    Record(StoredRecord),
    /// The body of a record was erased.
    Erased(ErasedRecord),
}

/// An error from following a store's changes.
#[derive(Debug, thiserror::Error)]
pub enum TailError {
    /// Changes may have been skipped because of a damaged frame, a dropped partition or an index
    /// rebuild. Resynchronise from the record sets.
    #[error("some records were skipped while following the log")]
    Lost,
    /// Reading the store failed.
    #[error("cannot read the store")]
    Read(#[from] ReadError),
}

impl StoreReader {
    /// Starts following the store's changes from now on.
    ///
    /// # Errors
    ///
    /// Returns [`ReadError::Rebuilding`] if the index is behind the log, and [`ReadError::Closed`]
    /// if the store is closed.
    pub fn log_tail(&self) -> Result<StoreTail, ReadError> {
        let shared = Arc::clone(&self.shared);
        let generation = shared.generation();
        let began = match shared.standing() {
            (StoreState::Ready, applied) => applied,
            (StoreState::Rebuilding { progress, .. }, _) => {
                return Err(ReadError::Rebuilding(progress));
            }
            (StoreState::Closed, _) => return Err(ReadError::Closed),
        };
        let tail = shared.log.tail(began);
        Ok(StoreTail {
            shared,
            tail,
            began,
            generation,
        })
    }

    /// Resumes an earlier tail from its [span](StoreTail::span), even after a restart. Returns
    /// `None` if the log no longer reaches that position.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::log_tail`].
    pub fn resumed_tail(
        &self,
        [began, position]: [LogPosition; 2],
    ) -> Result<Option<StoreTail>, ReadError> {
        let now = self.log_tail()?;
        Ok((position <= now.began).then(|| StoreTail {
            tail: self.shared.log.tail(position),
            began,
            ..now
        }))
    }
}

impl StoreTail {
    /// The tail's start position, and the position up to which it has returned all changes.
    pub fn span(&self) -> [LogPosition; 2] {
        [self.began, self.tail.position()]
    }

    /// The current end of the available changes, to pass to [`StoreTail::next`]. Does no I/O.
    ///
    /// # Errors
    ///
    /// Returns a [`TailError`] if the store is closed, or an index rebuild began since the tail
    /// started.
    pub fn end(&self) -> Result<LogPosition, TailError> {
        match self.shared.standing() {
            (StoreState::Ready, applied) if self.shared.generation() == self.generation => {
                Ok(applied)
            }
            (StoreState::Ready, _) => Err(TailError::Lost),
            (StoreState::Rebuilding { progress, .. }, _) => {
                Err(ReadError::Rebuilding(progress).into())
            }
            (StoreState::Closed, _) => Err(ReadError::Closed.into()),
        }
    }

    /// Checks that all reads of the `wanted` partitions since the tail started were complete: none
    /// of them was dropped, even temporarily, and the index was not rebuilt.
    ///
    /// # Errors
    ///
    /// Returns a [`TailError`] if the reads may have missed records.
    pub fn vouch(&self, wanted: &dyn Fn(Home) -> bool) -> Result<(), TailError> {
        self.end()?;
        let is_dropped = self
            .shared
            .sums()
            .all_dropped()
            .any(|(home, dropped)| dropped.before > self.began && wanted(home));
        if is_dropped {
            Err(TailError::Lost)
        } else {
            Ok(())
        }
    }

    /// Reads the next log batch before `end`, and returns its changes in the `wanted` partitions.
    /// Returns `None` at the end. Holds one batch's changes in memory.
    ///
    /// # Errors
    ///
    /// Returns a [`TailError`] if a read fails or changes were lost. The tail must not be used
    /// afterwards.
    pub fn next(
        &mut self,
        end: LogPosition,
        wanted: &dyn Fn(Home) -> bool,
    ) -> Result<Option<Vec<StoreChange>>, TailError> {
        let mut found = Vec::new();
        let mut outcome = Ok(());
        let shared = Arc::clone(&self.shared);
        let generation = self.generation;
        let more = self.tail.next(end, &mut |item| {
            if outcome.is_ok() {
                match shared.change(&item, generation, wanted) {
                    Ok(change) => found.extend(change),
                    Err(error) => outcome = Err(error),
                }
            }
        });
        let more = more.map_err(ReadError::from)?;
        outcome.map(|()| more.then_some(found))
    }
}

impl SharedStore {
    /// Converts a log item to the change to report, if any.
    fn change(
        &self,
        item: &ScanItem<'_>,
        generation: u64,
        wanted: &dyn Fn(Home) -> bool,
    ) -> Result<Option<StoreChange>, TailError> {
        match item {
            ScanItem::Frame(position, Frame::Record(record)) if wanted(record.home) => {
                self.current_record(*position, record, generation)
            }
            ScanItem::Frame(_, Frame::Stamp { home, id, .. }) if wanted(*home) => {
                self.known_now(id)
            }
            ScanItem::Frame(_, frame @ Frame::Erased { home, .. }) if wanted(*home) => {
                Ok(frame.erasure().map(StoreChange::Erased))
            }
            ScanItem::Frame(_, Frame::Lost(lost)) if wanted(lost.home) => Err(TailError::Lost),
            ScanItem::Frame(..) => Ok(None),
            ScanItem::Damage(_) => Err(TailError::Lost),
        }
    }

    /// Returns the current version of a frame's record; `None` if it was erased or dropped.
    fn current_record(
        &self,
        position: LogPosition,
        record: &log::RecordFrame<'_>,
        generation: u64,
    ) -> Result<Option<StoreChange>, TailError> {
        let with_stamp = |stamp| {
            let stored = StoredRecord::new(record, stamp).ok_or(ReadError::Archive(position))?;
            match self.is_named_right(position, &stored) {
                true if self.notes.hides(&stored) => Ok(None),
                true => Ok(Some(StoreChange::Record(stored))),
                false => Err(TailError::Lost),
            }
        };
        if self.fresh.is_current(position, self.ids()) {
            return with_stamp(record.stamp);
        }
        let entry = self.index_with(IndexNeeds::Ids, |index, current| {
            if current == generation {
                id_entry_in(index, &record.id)
            } else {
                Err(ReadError::Rebuilding(self.progress()))
            }
        })?;
        match entry {
            Some(entry)
                if entry.position == position && !self.dropped(entry.home).takes(&entry) =>
            {
                with_stamp(entry.stamp)
            }
            // A later frame replaced this one. Look it up now, even if the tail has not reached it.
            Some(_) => self.known_now(&record.id),
            None => Ok(None),
        }
    }

    fn known_now(&self, id: &RecordId) -> Result<Option<StoreChange>, TailError> {
        match self.lookup(id)? {
            IdLookup::Found(record) => Ok(Some(StoreChange::Record(record))),
            IdLookup::Erased(_) | IdLookup::Absent => Ok(None),
            IdLookup::Damaged(_) => Err(TailError::Lost),
        }
    }
}
