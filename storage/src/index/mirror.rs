//! Copies an index into another one while it is in use.
//!
//! The copy is filled page by page in key order, and receives every change to the key range copied
//! so far. After the last page it equals the original, and its files hold no trace of keys removed
//! before the copy began. A failure of the copy never affects the original.

use super::{EntryVisitor, Index, IndexBatch, IndexError};
use std::ops::ControlFlow;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Number of entries copied per step. A step blocks writes for a few milliseconds.
const PAGE: usize = if cfg!(test) { 8 } else { 256 };

/// Holds the index copy in progress, if there is one.
#[derive(Debug, Default)]
pub(crate) struct IndexMirror(Mutex<Option<IndexCopy>>);

/// An index whose changes also go to its mirror.
#[derive(Debug)]
pub(crate) struct MirroredIndex<'a> {
    original: &'a dyn Index,
    mirror: &'a IndexMirror,
}

#[derive(Debug)]
struct IndexCopy {
    index: Box<dyn Index>,
    /// The first key that is not copied yet; `None` once all are.
    next: Option<Vec<u8>>,
    /// The error that stopped the copy from following the original.
    failure: Option<IndexError>,
}

impl IndexMirror {
    /// Wraps `original` so that its writes also reach the copy. All writes must use this wrapper.
    pub(crate) fn over<'a>(&'a self, original: &'a dyn Index) -> MirroredIndex<'a> {
        MirroredIndex {
            original,
            mirror: self,
        }
    }

    /// Begins a copy in an empty index.
    pub(crate) fn begin(&self, index: Box<dyn Index>) {
        *self.copy() = Some(IndexCopy {
            index,
            next: Some(Vec::new()),
            failure: None,
        });
    }

    /// Copies the next page of entries from `original` into the new index. Returns whether entries
    /// remain.
    ///
    /// # Errors
    ///
    /// Fails if reading the original fails. Errors of the copy are returned by
    /// [`IndexMirror::end`].
    pub(crate) fn copy_page(&self, original: &dyn Index) -> Result<bool, IndexError> {
        let mut copy = self.copy();
        let Some(copy) = copy.as_mut().filter(|copy| copy.failure.is_none()) else {
            return Ok(false);
        };
        let Some(from) = &copy.next else {
            return Ok(false);
        };
        let mut page = IndexBatch::default();
        let mut next = None;
        original.scan(&[], from, &mut |key, value| {
            if page.len() == PAGE {
                next = Some(key.to_vec());
                return ControlFlow::Break(());
            }
            page.put(key.to_vec(), value.to_vec());
            ControlFlow::Continue(())
        })?;
        copy.next = next;
        copy.failure = copy.index.extend(page).err();
        Ok(copy.next.is_some())
    }

    /// Flushes the entries copied so far to disk. This blocks writes.
    pub(crate) fn flush(&self) {
        if let Some(copy) = self.copy().as_mut().filter(|copy| copy.failure.is_none()) {
            copy.failure = copy.index.flush().err();
        }
    }

    /// Stops copying the index and returns the copy; `None` if none was begun, or it is incomplete.
    ///
    /// # Errors
    ///
    /// Returns the first error that occurred in the copy.
    pub(crate) fn end(&self) -> Result<Option<Box<dyn Index>>, IndexError> {
        let Some(copy) = self.copy().take() else {
            return Ok(None);
        };
        match copy.failure {
            Some(error) => Err(error),
            None => Ok(copy.next.is_none().then_some(copy.index)),
        }
    }

    fn copy(&self) -> MutexGuard<'_, Option<IndexCopy>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl IndexCopy {
    /// Applies a write to the index copy, but only for the keys copied so far. Later keys get their
    /// new values when they are copied.
    fn follow(&mut self, batch: &IndexBatch) {
        let is_reached = |key: &[u8]| self.next.as_deref().is_none_or(|next| key < next);
        let mut reached = IndexBatch::default();
        for (key, value) in batch.changes_under(&[]).filter(|(key, _)| is_reached(key)) {
            reached.set(key, value);
        }
        if self.failure.is_none() && !reached.is_empty() {
            self.failure = self.index.apply(reached).err();
        }
    }
}

impl Index for MirroredIndex<'_> {
    fn apply(&self, batch: IndexBatch) -> Result<(), IndexError> {
        // Hold the lock across both writes, so that no page is copied between them.
        let mut copy = self.mirror.copy();
        if let Some(copy) = copy.as_mut() {
            copy.follow(&batch);
        }
        let applied = self.original.apply(batch);
        if let (Some(copy), Err(_)) = (copy.as_mut(), &applied) {
            let why = "the source index failed during the copy".to_owned();
            copy.failure = Some(IndexError::Disagrees(why));
        }
        applied
    }

    fn free_memory(&self) -> Result<bool, IndexError> {
        self.original.free_memory()
    }

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        self.original.get(key)
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: &[u8],
        visit: &mut EntryVisitor<'_>,
    ) -> Result<(), IndexError> {
        self.original.scan(prefix, from, visit)
    }

    fn flush(&self) -> Result<(), IndexError> {
        self.original.flush()
    }
}
