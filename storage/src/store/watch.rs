//! Tells a cache whether the records behind a computed value have changed.
//!
//! Every read scans prefixes of the index. A [`ReadWatch`] notes them before they are scanned; a
//! change of any entry under one of them makes it stale, and nothing else does. It never names the
//! changed entry, but it tells records that were added at the end of the log from all other
//! changes.

use super::shared::SharedStore;
use crate::index::IndexBatch;
use crate::index::entry::{IndexTable, StatementKey, position_at_the_end_of};
use crate::log::LogPosition;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::mem;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The most prefixes that one watch notes. A read under more prefixes changes too often to be
/// cached.
const PREFIXES_MAX: usize = 16_384;
/// How many bytes of a posting's key are its position.
const POSITION: usize = 8;

/// Nothing has changed.
const CURRENT: u8 = 0;
/// Records were added behind all others.
const GROWN: u8 = 1;
/// Something else has changed.
const CHANGED: u8 = 2;

/// What is watched.
#[derive(Debug, Default)]
pub(super) struct WatchList(Mutex<WatchedPrefix>);

/// The hash of a prefix: an answer rests on thousands of prefixes. Where two have the same, a watch
/// is stale without need.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct PrefixHash(u64);

impl PrefixHash {
    fn of(prefix: &[u8]) -> Self {
        let mut hasher = DefaultHasher::new();
        prefix.hash(&mut hasher);
        Self(hasher.finish())
    }
}

#[derive(Debug, Default)]
struct WatchedPrefix {
    /// By prefix: how each watch over it stands.
    by_prefix: BTreeMap<PrefixHash, Vec<Arc<AtomicU8>>>,
    /// Whether a batch is on its way whose keys no watch needed. A watch that begins meanwhile may
    /// read the state before that batch.
    is_blind: bool,
}

/// A prefix under which a batch changes something, and what that makes of a watch.
#[derive(Debug)]
pub(super) struct ChangedPrefix {
    prefix: PrefixHash,
    becomes: u8,
}

/// Whether everything that was read with the reader it came with still stands.
#[derive(Debug)]
pub struct ReadWatch {
    shared: Arc<SharedStore>,
    state: Arc<AtomicU8>,
    prefixes: Mutex<Vec<PrefixHash>>,
    /// The index that was in use when it began.
    index: u64,
}

impl WatchList {
    fn lock(&self) -> MutexGuard<'_, WatchedPrefix> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// What a batch is about to change, if anybody may want to know. Until now the index reflects
    /// the log up to `end`.
    pub(super) fn concerned(&self, batch: &IndexBatch, end: LogPosition) -> Vec<ChangedPrefix> {
        let mut watched = self.lock();
        watched.is_blind = watched.by_prefix.is_empty();
        if watched.is_blind {
            return Vec::new();
        }
        drop(watched);
        let postings = [
            (IndexTable::Question, StatementKey::LENGTH + 1 + POSITION),
            (IndexTable::Reference, POSITION),
        ];
        let tables = postings.into_iter().chain([(IndexTable::Id, 0)]);
        let changes = |(table, tail): (IndexTable, usize)| {
            let under = table.prefix();
            let concerned = batch.changes_under(&under).filter_map(|(key, value)| {
                let is_behind =
                    tail > 0 && position_at_the_end_of(key).is_some_and(|position| position >= end);
                let becomes = if is_behind && value.is_some() {
                    GROWN
                } else {
                    CHANGED
                };
                Some(ChangedPrefix {
                    prefix: PrefixHash::of(key.get(..key.len().checked_sub(tail)?)?),
                    becomes,
                })
            });
            concerned.collect::<Vec<_>>()
        };
        tables.flat_map(changes).collect()
    }

    /// It has changed.
    pub(super) fn touch(&self, concerned: Vec<ChangedPrefix>) {
        let mut watched = self.lock();
        watched.is_blind = false;
        for ChangedPrefix { prefix, becomes } in concerned {
            let watching = match becomes {
                GROWN => watched.by_prefix.get(&prefix).cloned(),
                _ => watched.by_prefix.remove(&prefix),
            };
            for state in watching.into_iter().flatten() {
                state.fetch_max(becomes, Ordering::AcqRel);
            }
        }
    }
}

impl ReadWatch {
    pub(super) fn new(shared: Arc<SharedStore>) -> Self {
        Self {
            index: shared.generation(),
            shared,
            state: Arc::default(),
            prefixes: Mutex::default(),
        }
    }

    /// Notes a prefix that is scanned next, or a whole key that is read.
    pub(super) fn note(&self, prefix: &[u8]) {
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
