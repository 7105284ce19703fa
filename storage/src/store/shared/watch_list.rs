//! The prefixes of the index that are watched, and which of them a batch changes.
//!
//! Every writer of an index batch notifies this list; [`super::watch`] is the readers' side.

use super::global_changes::GlobalChanges;
use crate::index::IndexBatch;
use crate::index::entry::timed::TIMED_TAIL;
use crate::index::entry::{IndexTable, StatementKey, position_at_the_end_of};
use crate::log::LogPosition;
use model::RecordId;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Length of the position at the end of a posting's key.
const POSITION: usize = 8;

/// Watch state: nothing has changed.
pub(super) const CURRENT: u8 = 0;
/// Watch state: records were appended, and nothing else has changed.
pub(super) const GROWN: u8 = 1;
/// Watch state: the watched data may have changed in any way.
pub(super) const CHANGED: u8 = 2;

/// The registry of all watched index prefixes.
#[derive(Debug, Default)]
pub(crate) struct WatchList {
    prefixes: Mutex<WatchedPrefix>,
    global: Mutex<GlobalChanges>,
}

/// The hash of a key prefix, which saves memory since an answer may depend on thousands. A
/// collision only makes a watch stale needlessly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PrefixHash(u64);

impl PrefixHash {
    pub(crate) fn of(prefix: &[u8]) -> Self {
        let mut hasher = DefaultHasher::new();
        prefix.hash(&mut hasher);
        Self(hasher.finish())
    }
}

#[derive(Debug, Default)]
pub(super) struct WatchedPrefix {
    /// The states of the watches, by prefix and by the address of the state. Every cached answer
    /// watches some of the same prefixes, so a watch must find its own entries without a search.
    pub(super) by_prefix: BTreeMap<(PrefixHash, usize), Arc<AtomicU8>>,
    /// Whether a batch is being applied whose keys were not collected, because nothing was watched.
    /// A watch that starts meanwhile may read stale data, so it is marked as changed.
    pub(super) is_blind: bool,
}

/// An index key prefix that a write changes, and the new state for the watches of readers that read
/// it.
#[derive(Debug)]
pub(crate) struct ChangedPrefix {
    prefix: PrefixHash,
    becomes: u8,
}

impl WatchList {
    pub(super) fn lock(&self) -> MutexGuard<'_, WatchedPrefix> {
        self.prefixes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The recent changes to the global partition.
    pub(crate) fn global(&self) -> MutexGuard<'_, GlobalChanges> {
        self.global.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the prefixes that `batch` is about to change, or none if nothing is watched. `end`
    /// is the indexed log position before the batch.
    pub(crate) fn concerned(&self, batch: &IndexBatch, end: LogPosition) -> Vec<ChangedPrefix> {
        self.global().begin(batch);
        let mut watched = self.lock();
        watched.is_blind = watched.by_prefix.is_empty();
        if watched.is_blind {
            return Vec::new();
        }
        drop(watched);
        let postings = [
            (IndexTable::Question, StatementKey::LENGTH + 1 + POSITION),
            (IndexTable::Reference, POSITION),
            (IndexTable::Vote, TIMED_TAIL),
        ];
        let changes = |(table, tail): (IndexTable, usize)| {
            let under = table.prefix();
            let concerned = batch.changes_under(&under).filter_map(|(key, value)| {
                let is_behind = position_at_the_end_of(key).is_some_and(|position| position >= end);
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
        // A record is watched by its id, with which the key of its entry ends.
        let records = IndexTable::Element.prefix();
        let ids = batch.changes_under(&records).filter_map(|(key, _)| {
            Some(ChangedPrefix {
                prefix: PrefixHash::of(key.last_chunk::<{ RecordId::LENGTH }>()?),
                becomes: CHANGED,
            })
        });
        postings.into_iter().flat_map(changes).chain(ids).collect()
    }

    /// Updates the watches on the `concerned` prefixes, after their batch was applied.
    pub(crate) fn touch(&self, concerned: Vec<ChangedPrefix>) {
        self.global().finish();
        let mut watched = self.lock();
        watched.is_blind = false;
        for ChangedPrefix { prefix, becomes } in concerned {
            let following = watched.by_prefix.range((prefix, 0)..);
            for (_, state) in following.take_while(|((other, _), _)| *other == prefix) {
                state.fetch_max(becomes, Ordering::AcqRel);
            }
        }
    }
}
