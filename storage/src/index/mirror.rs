//! Copies an index into another one while it is in use.
//!
//! The copy is filled page by page in key order, and gets every change to the keys that it has
//! reached. So it equals the original once the last page is in, and has never seen a key that was
//! removed before it began. A copy that fails never fails the original.

use super::{EntryVisitor, Index, IndexBatch, IndexError};
use std::ops::ControlFlow;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// How many entries are copied at a time: a few milliseconds, during which writes wait.
const PAGE: usize = if cfg!(test) { 8 } else { 256 };

/// The place for a copy, which is empty most of the time.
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
    /// Why it no longer follows the original.
    failure: Option<IndexError>,
}

impl IndexMirror {
    /// The original, as everybody has to use it.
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

    /// Copies the next page. Returns whether there is another one.
    ///
    /// # Errors
    ///
    /// Those of the original; [`IndexMirror::end`] has those of the copy.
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
        copy.failure = copy.index.apply(page).err();
        Ok(copy.next.is_some())
    }

    /// Has the copy on disk as far as it is. Writes wait meanwhile.
    pub(crate) fn flush(&self) {
        if let Some(copy) = self.copy().as_mut().filter(|copy| copy.failure.is_none()) {
            copy.failure = copy.index.flush().err();
        }
    }

    /// Ends the copy, and returns it; `None` if none was begun, or it is not complete.
    ///
    /// # Errors
    ///
    /// The first one that the copy met.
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
    /// Takes the changes to keys that it has reached. The others come with their page.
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
        // Held to the end, so that no page is read between the two.
        let mut copy = self.mirror.copy();
        if let Some(copy) = copy.as_mut() {
            copy.follow(&batch);
        }
        let applied = self.original.apply(batch);
        if let (Some(copy), Err(_)) = (copy.as_mut(), &applied) {
            let why = "the original failed while it was copied".to_owned();
            copy.failure = Some(IndexError::Disagrees(why));
        }
        applied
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
