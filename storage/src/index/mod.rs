//! The index: small entries in key order, all of them rebuilt from the claim log at will.
//!
//! The index must never hold the only copy of any data: an index that fails, panics or disagrees is
//! set aside and rebuilt.
//!
//! [`Index`] is the store's interface to an engine. [`IndexEngine`] names the three there are;
//! [`entry`] is the only place that knows the layout of keys and values. The engines do their own
//! file I/O, on real folders: in a simulation the index is [`IndexEngine::Memory`].

mod engine;
pub mod entry;
mod fjall;
pub mod folder;
mod guard;
mod memory;
pub(crate) mod mirror;
mod retraction_filter;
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
/// Calls may come from many threads; a reader sees either all of a batch or, before it is applied,
/// none of it key by key. Dropping an index without [`Index::flush`] may lose the last batches,
/// never half of one.
pub trait Index: Send + Sync + fmt::Debug {
    /// Applies all of `batch` or none of it. Visible to every call that starts after it.
    ///
    /// # Errors
    ///
    /// [`IndexError::Broken`]: whether the batch was applied is unknown.
    fn apply(&self, batch: IndexBatch) -> Result<(), IndexError>;

    /// The value at `key`.
    ///
    /// # Errors
    ///
    /// [`IndexError::Broken`].
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError>;

    /// Visits the entries whose key starts with `prefix` and is at least `from`, in ascending order
    /// of their keys, until `visit` breaks. An empty `from` means from the beginning of the prefix.
    /// `visit` must not call the index.
    ///
    /// # Errors
    ///
    /// [`IndexError::Broken`], after any number of visits.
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
    /// [`IndexError::Broken`].
    fn flush(&self) -> Result<(), IndexError>;
}

/// What a scan hands each entry to: key, then value.
pub type EntryVisitor<'a> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'a;

/// Why the index cannot be used as it is. The answer to each of them is the same: set its folder
/// aside and rebuild it.
#[derive(Debug, thiserror::Error)]
pub enum IndexError {
    /// The engine returned an error. Set the folder aside and rebuild; if the disk is full, make
    /// room first.
    #[error("the {engine} index failed to {doing}")]
    Broken {
        /// Which engine.
        engine: IndexEngine,
        /// What it was asked to do, as a verb.
        doing: &'static str,
        /// What it said.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The engine panicked, and the panic was caught. Set the folder aside and rebuild.
    #[error("the {engine} index panicked while it was asked to {doing}: {message}")]
    Panicked {
        /// Which engine.
        engine: IndexEngine,
        /// What it was asked to do, as a verb.
        doing: &'static str,
        /// What it panicked with.
        message: String,
    },
    /// An entry does not say what the log says. Set the folder aside and rebuild.
    #[error("the index disagrees with the log: {0}")]
    Disagrees(String),
}

impl IndexError {
    /// Whether the engine found no room on its disk. Its entries can still be read; whether it
    /// takes writes again once there is room is up to the engine: sled and fjall do not.
    pub fn is_no_room(&self) -> bool {
        matches!(self, Self::Broken { source, .. } if is_full(source.as_ref()))
    }
}

/// Changes that are applied together, at most one a key: a later change of a key replaces the
/// earlier one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct IndexBatch {
    /// The new value, or `None` for a key that goes.
    changes: BTreeMap<InlineKey, Option<InlineValue>>,
}

/// Most keys and values lie in the map's own nodes, so a search follows no pointer for each.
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

    /// What this batch makes of `key`: `None` if it does not change it, `Some(None)` if it removes
    /// it.
    pub fn change(&self, key: &[u8]) -> Option<Option<&[u8]>> {
        self.changes.get(key).map(Option::as_deref)
    }

    /// The changes of keys that start with `prefix`, in ascending order of their keys.
    pub fn changes_under(&self, prefix: &[u8]) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        let changes = self.changes_from(prefix);
        changes.take_while(move |(key, _)| key.starts_with(prefix))
    }

    /// How many keys change.
    pub fn len(&self) -> usize {
        self.changes.len()
    }

    /// Whether none does.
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

    /// Takes over the changes of a later batch.
    fn absorb(&mut self, later: Self) {
        self.changes.extend(later.changes);
    }

    /// Drops the changes of the keys from `first` to `last`.
    fn forget(&mut self, first: &[u8], last: &[u8]) {
        let range = SmallVec::from_slice(first)..=SmallVec::from_slice(last);
        self.changes.extract_if(range, |_, _| true).for_each(drop);
    }
}

/// Where a scan over `prefix` from `from` begins.
fn scan_start<'a>(prefix: &'a [u8], from: &'a [u8]) -> &'a [u8] {
    if from > prefix { from } else { prefix }
}
