//! Tells a cache whether the records behind a computed value have changed.
//!
//! Every read scans prefixes of the index. A [`ReadWatch`] notes them before they are scanned; a
//! change of any entry under one of them makes it stale, and nothing else does. It never names the
//! changed entry, but it tells records that were added at the end of the log from all other
//! changes.

use super::state::SharedStore;
use super::watch_list::{CHANGED, CURRENT, GROWN, PrefixHash};
use std::mem;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// The most prefixes that one watch notes. A read under more prefixes changes too often to be
/// cached.
const PREFIXES_MAX: usize = 16_384;

/// Whether everything that was read with the reader it came with still stands.
#[derive(Debug)]
pub struct ReadWatch {
    shared: Arc<SharedStore>,
    state: Arc<AtomicU8>,
    prefixes: Mutex<Vec<PrefixHash>>,
    /// The index that was in use when it began.
    index: u64,
}

impl ReadWatch {
    pub(crate) fn new(shared: Arc<SharedStore>) -> Self {
        Self {
            index: shared.generation(),
            shared,
            state: Arc::default(),
            prefixes: Mutex::default(),
        }
    }

    /// Notes a prefix that is scanned next, or a whole key that is read.
    pub(crate) fn note(&self, prefix: &[u8]) {
        if self.state.load(Ordering::Acquire) == CHANGED {
            return; // for good
        }
        let prefix = PrefixHash::of(prefix);
        let mut prefixes = self.prefixes.lock().unwrap_or_else(PoisonError::into_inner);
        let mut watched = self.shared.watches.lock();
        if prefixes.len() == PREFIXES_MAX || watched.is_blind {
            self.state.store(CHANGED, Ordering::Release);
            return;
        }
        prefixes.push(prefix);
        watched
            .by_prefix
            .entry(prefix)
            .or_default()
            .push(Arc::clone(&self.state));
    }

    /// Whether nothing of what was read has changed. Once it has, this stays so.
    pub fn is_current(&self) -> bool {
        self.is_at_most(CURRENT)
    }

    /// Whether all of what was read still stands, and perhaps more would be found now, behind it in
    /// the log.
    pub fn has_only_grown(&self) -> bool {
        self.is_at_most(GROWN)
    }

    fn is_at_most(&self, state: u8) -> bool {
        self.state.load(Ordering::Acquire) <= state && self.index == self.shared.generation()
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
            if let Some(watching) = watched.by_prefix.get_mut(&prefix) {
                watching.retain(|state| !Arc::ptr_eq(state, &self.state));
                if watching.is_empty() {
                    watched.by_prefix.remove(&prefix);
                }
            }
        }
    }
}
