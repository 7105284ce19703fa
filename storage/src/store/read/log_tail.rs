//! Reads the records that a store accepts from some moment on, in the order of its log.
//!
//! The log is the buffer: a slow reader blocks no other task, and finds every record if it reads
//! on. The tail returns only records that the index reflects, so every other read finds them too.
//! It never waits: the writer wakes readers by other means.
//!
//! Invariant: every record that comes to the store as its own after [`StoreReader::log_tail`], in
//! whatever way, is handed out once it is behind [`StoreTail::end`], at least once, or
//! [`TailError::Lost`] says that this cannot be told.

use super::lookup::IdLookup;
use super::reader::StoreReader;
use crate::log::{self, Frame, LogPosition, LogTail, ScanItem};
use crate::store::entries::id::id_entry_in;
use crate::store::error::ReadError;
use crate::store::shared::state::{IndexNeeds, SharedStore, StoreState};
use crate::stored::StoredRecord;
use model::{ErasedRecord, Home, RecordId};
use std::sync::Arc;

/// Reads what is new. See the module.
#[derive(Debug)]
pub struct StoreTail {
    shared: Arc<SharedStore>,
    tail: LogTail,
    began: LogPosition,
    generation: u64,
}

/// One thing that is new.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreChange {
    /// A record came, or has another stamp or other signatures than before.
    Record(StoredRecord),
    /// The body of a record was erased.
    Erased(ErasedRecord),
}

/// Why what is new cannot be told.
#[derive(Debug, thiserror::Error)]
pub enum TailError {
    /// Something was passed over: a damaged frame, a home that was dropped, an index made anew.
    /// Begin again from the sets.
    #[error("some records were skipped")]
    Lost,
    /// The store did not answer.
    #[error("the store does not answer")]
    Read(#[from] ReadError),
}

impl StoreReader {
    /// What comes from now on.
    ///
    /// # Errors
    ///
    /// [`ReadError::Rebuilding`] unless the index reflects the whole log; [`ReadError::Closed`].
    pub fn log_tail(&self) -> Result<StoreTail, ReadError> {
        let shared = Arc::clone(&self.shared);
        let generation = shared.index_with(IndexNeeds::Postings, |_, generation| Ok(generation))?;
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

    /// Goes on where a tail of this store with this [span](StoreTail::span) ended, also after a
    /// restart. Nothing if the log no longer reaches that far.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::log_tail`].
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
    /// Where it began, and the position before which it has handed out everything.
    pub fn span(&self) -> [LogPosition; 2] {
        [self.began, self.tail.position()]
    }

    /// Where the news end at the moment, for [`StoreTail::next`]. Cost: none to speak of.
    ///
    /// # Errors
    ///
    /// [`TailError`].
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

    /// Whether what was read of these homes since this began, here or elsewhere, was all there was:
    /// none of them was dropped meanwhile, though it may have come back, and the index is still the
    /// same.
    ///
    /// # Errors
    ///
    /// [`TailError`] if not.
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

    /// Reads the next batch of the log before `end`, and returns what is new in it in the homes
    /// that are `wanted`; `None` if there is no more. Memory: what is new in one batch.
    ///
    /// # Errors
    ///
    /// [`TailError`]; nothing is to be read on after it.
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
    /// What is new about a part of the log.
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
            ScanItem::Frame(
                _,
                Frame::Erased {
                    home,
                    stamp,
                    id,
                    signatures,
                    eraser,
                    erased_at,
                },
            ) if wanted(*home) => {
                let home = *home;
                let stamp = *stamp;
                let id = *id;
                let signatures = *signatures;
                let erasure = ErasedRecord {
                    id,
                    home,
                    stamp,
                    signatures,
                    eraser: *eraser,
                    at: *erased_at,
                };
                Ok(Some(StoreChange::Erased(erasure)))
            }
            ScanItem::Frame(_, Frame::Lost(lost)) if wanted(lost.home) => Err(TailError::Lost),
            ScanItem::Frame(..) => Ok(None),
            ScanItem::Damage(_) => Err(TailError::Lost),
        }
    }

    /// The record in a frame as it counts now.
    fn current_record(
        &self,
        position: LogPosition,
        record: &log::RecordFrame<'_>,
        generation: u64,
    ) -> Result<Option<StoreChange>, TailError> {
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
                let stored =
                    StoredRecord::new(record, entry.stamp).ok_or(ReadError::Archive(position))?;
                if self.is_named_right(position, &stored) {
                    Ok(Some(StoreChange::Record(stored)))
                } else {
                    Err(TailError::Lost)
                }
            }
            // A later frame took its place: its content may be looked up before it is reached.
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
