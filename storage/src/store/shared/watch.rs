//! Tells a cache whether the records behind a computed value have changed.
//!
//! Every read scans key prefixes of the index. A [`ReadWatch`] registers each prefix before the
//! scan, and becomes stale when an entry under it changes. It does not say which entry changed, but
//! it distinguishes appended records from all other changes.

use super::state::SharedStore;
use super::watch_list::{CHANGED, CURRENT, GROWN, PrefixHash};
use std::mem;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Maximum prefixes per watch. A result that depends on more changes too often to be worth caching.
const PREFIXES_MAX: usize = 16_384;
/// The memory that one watched prefix takes, in the watch and in the list of all watches.
const PREFIX_BYTES: usize = 56;

/// Detects whether any data read through its `StoreReader` has since changed.
#[derive(Debug)]
pub struct ReadWatch {
    shared: Arc<SharedStore>,
    state: Arc<AtomicU8>,
    prefixes: Mutex<Vec<PrefixHash>>,
    /// The watches of the cached values that were used instead of reads.
    inherited: Mutex<Vec<Arc<Self>>>,
    /// The index generation when the watch was created.
    index: u64,
    /// The number of notes of erasures at that time, each of which may change any result.
    notes: u64,
}

impl ReadWatch {
    pub(crate) fn new(shared: Arc<SharedStore>) -> Self {
        Self {
            index: shared.generation(),
            notes: shared.notes.changes(),
            shared,
            state: Arc::default(),
            prefixes: Mutex::default(),
            inherited: Mutex::default(),
        }
    }

    /// Registers a prefix or a key that is about to be read.
    pub(crate) fn note(&self, prefix: &[u8]) {
        if self.state.load(Ordering::Acquire) == CHANGED {
            return; // a stale watch stays stale
        }
        let prefix = PrefixHash::of(prefix);
        let mut prefixes = self.prefixes.lock().unwrap_or_else(PoisonError::into_inner);
        let mut watched = self.shared.watches.lock();
        if prefixes.len() == PREFIXES_MAX || watched.is_blind {
            self.state.store(CHANGED, Ordering::Release);
            return;
        }
        let key = (prefix, Arc::as_ptr(&self.state).addr());
        if watched
            .by_prefix
            .insert(key, Arc::clone(&self.state))
            .is_none()
        {
            prefixes.push(prefix);
        }
    }

    /// Makes this watch stale whenever `other` is.
    pub(crate) fn inherit(&self, other: &Arc<Self>) {
        let mut inherited = self.inherited();
        let is_it = |known: &Self| std::ptr::eq(known, Arc::as_ptr(other));
        if !is_it(self) && !inherited.iter().any(|known| is_it(known)) {
            inherited.push(Arc::clone(other));
        }
    }

    fn inherited(&self) -> MutexGuard<'_, Vec<Arc<Self>>> {
        self.inherited
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// An estimate of the memory that the store uses for this watch.
    pub fn memory_bytes(&self) -> usize {
        let prefixes = self.prefixes.lock().unwrap_or_else(PoisonError::into_inner);
        prefixes.len() * PREFIX_BYTES
    }

    /// Whether all watched data is unchanged. Once false, it stays false.
    pub fn is_current(&self) -> bool {
        self.is_at_most(CURRENT)
    }

    /// Whether the watched data is unchanged, apart from newly appended records.
    pub fn has_only_grown(&self) -> bool {
        self.is_at_most(GROWN)
    }

    fn is_at_most(&self, state: u8) -> bool {
        self.state.load(Ordering::Acquire) <= state
            && self.index == self.shared.generation()
            && self.notes == self.shared.notes.changes()
            && self.inherited().iter().all(|other| other.is_at_most(state))
    }
}

impl Drop for ReadWatch {
    fn drop(&mut self) {
        let prefixes = mem::take(
            self.prefixes
                .get_mut()
                .unwrap_or_else(PoisonError::into_inner),
        );
        let mut watched = self.shared.watches.lock();
        for prefix in prefixes {
            watched
                .by_prefix
                .remove(&(prefix, Arc::as_ptr(&self.state).addr()));
        }
    }
}
