//! The index: an ordered map of small entries, which can always be rebuilt from the claim log.
//!
//! The index must never hold the only copy of any data: an index that fails, panics or disagrees is
//! set aside and rebuilt.
//!
//! [`Index`] is the store's interface to an engine, and [`IndexEngine`] lists the three engines.
//! Only [`entry`] knows the layout of keys and values. The engines do their own I/O on real
//! folders, so simulations use [`IndexEngine::Memory`].

mod absence_filter;
mod engine;
pub mod entry;
mod fjall;
pub mod folder;
mod guard;
mod memory;
pub(crate) mod mirror;
mod sled;

#[cfg(test)]
pub(crate) mod conformance;

pub use engine::{IndexEngine, IndexSettings, UnknownEngine};

use crate::disk::is_full;
use smallvec::SmallVec;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::{Bound, ControlFlow};

/// An ordered map from byte strings to byte strings, written in atomic batches.
///
/// Any thread may call it. Each key is read as of either before or after a batch, and the whole
/// batch is visible once any of it is. Dropping an index without [`Index::flush`] may lose the
/// last batches, but never part of a batch.
pub trait Index: Send + Sync + fmt::Debug {
    /// Applies all of `batch` or none of it. Visible to every call that starts after it.
    ///
    /// # Errors
    ///
    /// Returns [`IndexError::Broken`] if the engine fails. The batch may still have been applied.
    fn apply(&self, batch: IndexBatch) -> Result<(), IndexError>;

    /// Adds entries whose keys are greater than any that the index has ever had. Unlike
    /// [`Index::apply`], this need not be atomic.
    ///
    /// # Errors
    ///
    /// Fails like [`Index::apply`].
    fn extend(&self, batch: IndexBatch) -> Result<(), IndexError> {
        self.apply(batch)
    }

    /// Writes out some of the changes that the engine buffers in memory. Returns whether another
    /// call would free more.
    ///
    /// # Errors
    ///
    /// Fails like [`Index::apply`].
    fn free_memory(&self) -> Result<bool, IndexError> {
        Ok(false)
    }

    /// Returns the value stored under `key`, or `None` if the index has no such key.
    ///
    /// # Errors
    ///
    /// Returns [`IndexError::Broken`] if the engine fails.
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError>;

    /// Visits the entries whose key starts with `prefix` and is at least `from`, in ascending order
    /// of their keys, until `visit` breaks. An empty `from` means from the beginning of the prefix.
    /// `visit` must not call the index.
    ///
    /// # Errors
    ///
    /// Returns [`IndexError::Broken`] if the engine fails, possibly after some entries were
    /// visited.
    fn scan(
        &self,
        prefix: &[u8],
        from: &[u8],
        visit: &mut EntryVisitor<'_>,
    ) -> Result<(), IndexError>;

    /// Returns once everything applied before is on disk.
    ///
    /// # Errors
    ///
    /// Returns [`IndexError::Broken`] if the engine fails.
    fn flush(&self) -> Result<(), IndexError>;
}

/// The callback of a scan, which receives each entry's key and value.
pub type EntryVisitor<'a> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'a;

/// An error that makes the index unusable. The remedy is always to set its folder aside and rebuild
/// it.
#[derive(Debug, thiserror::Error)]
pub enum IndexError {
    /// The engine returned an error. Set the folder aside and rebuild; if the disk is full, make
    /// room first.
    #[error("the {engine} index failed to {doing}")]
    Broken {
        /// The engine that failed.
        engine: IndexEngine,
        /// The operation that failed, as a verb.
        doing: &'static str,
        /// The engine's own error.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The engine panicked, and the panic was caught. Set the folder aside and rebuild.
    #[error("the {engine} index panicked while trying to {doing}: {message}")]
    Panicked {
        /// The engine that panicked.
        engine: IndexEngine,
        /// The operation that panicked, as a verb.
        doing: &'static str,
        /// The panic message.
        message: String,
    },
    /// An index entry contradicts the log. Set the folder aside and rebuild.
    #[error("the index disagrees with the log: {0}")]
    Disagrees(String),
}

impl IndexError {
    /// Whether the engine failed because its disk is full. The index can still be read, but sled
    /// and fjall accept no more writes, even after space is freed.
    pub fn is_no_room(&self) -> bool {
        matches!(self, Self::Broken { source, .. } if is_full(source.as_ref()))
    }
}

/// Index changes that are applied atomically. A later change to a key replaces the earlier one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct IndexBatch {
    /// The new value of each key, or `None` to delete the key.
    changes: BTreeMap<InlineKey, Option<InlineValue>>,
}

/// An index key, stored inline if it is short, as most are. This avoids pointer chasing in lookups.
type InlineKey = SmallVec<[u8; 64]>;
type InlineValue = SmallVec<[u8; 24]>;

impl IndexBatch {
    /// Sets `key` to `value`.
    pub fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.set(&key, Some(&value));
    }

    /// Removes `key`, if it is there.
    pub fn delete(&mut self, key: Vec<u8>) {
        self.set(&key, None);
    }

    /// Returns this batch's change to `key`: `None` if unchanged, `Some(None)` if deleted.
    pub fn change(&self, key: &[u8]) -> Option<Option<&[u8]>> {
        self.changes.get(key).map(Option::as_deref)
    }

    /// The changes of keys that start with `prefix`, in ascending order of their keys.
    pub fn changes_under(&self, prefix: &[u8]) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        let changes = self.changes_from(prefix);
        changes.take_while(move |(key, _)| key.starts_with(prefix))
    }

    /// Number of keys that the batch changes.
    pub fn len(&self) -> usize {
        self.changes.len()
    }

    /// Whether the batch has no changes.
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    fn changes_from(&self, from: &[u8]) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> + use<'_> {
        let changes = (self.changes).range::<[u8], _>((Bound::Included(from), Bound::Unbounded));
        changes.map(|(key, value)| (key.as_slice(), value.as_deref()))
    }

    fn set(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.changes
            .insert(SmallVec::from_slice(key), value.map(SmallVec::from_slice));
    }

    /// Merges in a later batch, whose changes take precedence.
    fn absorb(&mut self, later: Self) {
        self.changes.extend(later.changes);
    }

    /// Drops the changes of the keys from `first` to `last`.
    fn forget(&mut self, first: &[u8], last: &[u8]) {
        let range = SmallVec::from_slice(first)..=SmallVec::from_slice(last);
        self.changes.extract_if(range, |_, _| true).for_each(drop);
    }
}

/// The key at which a scan starts: the greater of `prefix` and `from`.
fn scan_start<'a>(prefix: &'a [u8], from: &'a [u8]) -> &'a [u8] {
    if from > prefix { from } else { prefix }
}
