//! Caches values that were computed from many records, so that a repeated query reads only the new
//! records.
//!
//! Each value notes the log position up to which it has read. The store reports any change other
//! than new records ([`storage::store::ReadWatch`]); the value is then recomputed. A query waits
//! while another query computes the same value.

use host::lock;
use lru::LruCache;
use std::collections::hash_map::DefaultHasher;
use std::fmt::Debug;
use std::hash::{BuildHasherDefault, Hash};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use storage::store::{ReadError, ReadWatch, StoreReader};

/// An aggregate of records that is unaffected by their order and by duplicates.
pub(crate) trait IncrementalValue: Default + Debug {
    /// The value's size, as counted against the cache's limits.
    fn size(&self) -> usize;
}

/// An LRU cache of incrementally updated values. Its hasher is deterministic, for the simulation.
#[derive(Debug)]
pub(crate) struct IncrementalCache<Key: Hash + Eq, T> {
    entries: Mutex<CacheEntries<Key, T>>,
    /// Values below this size are not cached: recomputing them is cheaper.
    size_min: usize,
    /// Maximum total size of all cached values.
    size_max: usize,
}

type CacheEntries<Key, T> = LruCache<Key, Arc<CacheSlot<T>>, BuildHasherDefault<DefaultHasher>>;

/// Holds one cached value, and is locked while that value is computed.
#[derive(Debug)]
struct CacheSlot<T> {
    entry: Mutex<Option<CacheEntry<T>>>,
    size: AtomicUsize,
}

#[derive(Debug)]
struct CacheEntry<T> {
    value: T,
    watch: Arc<ReadWatch>,
}

impl<T> Default for CacheSlot<T> {
    fn default() -> Self {
        Self {
            entry: Mutex::new(None),
            size: AtomicUsize::new(0),
        }
    }
}

impl<Key: Hash + Eq + Clone, T: IncrementalValue> IncrementalCache<Key, T> {
    /// Creates a cache for values of at least `size_min` each, and at most `size_max` in total.
    pub(crate) fn with(size_min: usize, size_max: usize) -> Self {
        Self {
            entries: Mutex::new(LruCache::unbounded_with_hasher(
                BuildHasherDefault::default(),
            )),
            size_min,
            size_max,
        }
    }

    /// Brings the value for `key` up to date, and returns the result of calling `say` on it.
    ///
    /// `go_on` adds the records that a value has not seen yet. A cached value is reused if it
    /// `fits`. It is bypassed, but kept, if it is `ahead`: it includes records later than the
    /// requested time.
    pub(crate) fn ask<Said>(
        &self,
        reader: &StoreReader,
        key: &Key,
        (fits, ahead): (impl Fn(&T) -> bool, impl Fn(&T) -> bool),
        go_on: impl Fn(&mut T, &StoreReader) -> Result<(), ReadError>,
        say: impl Fn(&T) -> Said,
    ) -> Result<Said, ReadError> {
        let slot = Arc::clone(lock(&self.entries).get_or_insert(key.clone(), Arc::default));
        let said = self.count(&slot, reader, (fits, ahead), go_on, say);
        if said.is_err() {
            slot.size.store(0, Ordering::Relaxed);
        }
        self.settle(key, &slot);
        said
    }

    fn count<Said>(
        &self,
        slot: &CacheSlot<T>,
        reader: &StoreReader,
        (fits, ahead): (impl Fn(&T) -> bool, impl Fn(&T) -> bool),
        go_on: impl Fn(&mut T, &StoreReader) -> Result<(), ReadError>,
        say: impl Fn(&T) -> Said,
    ) -> Result<Said, ReadError> {
        let mut kept = lock(&slot.entry);
        if kept
            .as_ref()
            .is_some_and(|entry| entry.watch.has_only_grown() && ahead(&entry.value))
        {
            drop(kept);
            let mut value = T::default();
            go_on(&mut value, reader)?;
            return Ok(say(&value));
        }
        let (reader, watch) = reader.watched();
        let mut value = T::default();
        let mut is_whole = false;
        if let Some(CacheEntry {
            value: known,
            watch: before,
        }) = kept.take().filter(|entry| fits(&entry.value))
        {
            value = known;
            go_on(&mut value, &reader)?;
            // Check this last: the old watch covers earlier changes, and the new watch later ones.
            is_whole = before.has_only_grown();
        }
        if !is_whole {
            value = T::default();
            go_on(&mut value, &reader)?;
        }
        let said = say(&value);
        let size = value.size();
        let is_worth_it = (self.size_min..=self.size_max).contains(&size) && watch.has_only_grown();
        slot.size
            .store(if is_worth_it { size } else { 0 }, Ordering::Relaxed);
        *kept = is_worth_it.then_some(CacheEntry { value, watch });
        Ok(said)
    }

    /// Removes the slot if it stayed empty. Otherwise evicts the least recently used values until
    /// the total size fits.
    fn settle(&self, key: &Key, slot: &Arc<CacheSlot<T>>) {
        let mut entries = lock(&self.entries);
        let size = |slot: &Arc<CacheSlot<T>>| slot.size.load(Ordering::Relaxed);
        if size(slot) == 0 {
            if entries
                .peek(key)
                .is_some_and(|other| Arc::ptr_eq(other, slot))
            {
                entries.pop(key);
            }
            return; // the total size has not grown
        }
        while entries.iter().map(|(_, slot)| size(slot)).sum::<usize>() > self.size_max {
            entries.pop_lru();
        }
    }
}
