//! Caches values that were computed from many records, so that a repeated query reads only the new
//! records.
//!
//! Each value notes the log position up to which it has read. The store reports any change other
//! than new records ([`storage::store::ReadWatch`]); the value is then computed anew. A query waits
//! while another query computes the same value.

use host::lock;
use lru::LruCache;
use std::collections::hash_map::DefaultHasher;
use std::fmt::Debug;
use std::hash::{BuildHasherDefault, Hash};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use storage::store::{ReadError, ReadWatch, StoreReader};

/// Something that records are counted into, in any order and however often each.
pub(crate) trait IncrementalValue: Default + Debug {
    /// How much it holds.
    fn size(&self) -> usize;
}

/// The values that are kept. The hasher is the same in every run, as the simulation wants it.
#[derive(Debug)]
pub(crate) struct IncrementalCache<Key: Hash + Eq, T> {
    entries: Mutex<CacheEntries<Key, T>>,
    /// With less in it than this, counting again costs less than keeping.
    size_min: usize,
    /// The most in all values together.
    size_max: usize,
}

type CacheEntries<Key, T> = LruCache<Key, Arc<CacheSlot<T>>, BuildHasherDefault<DefaultHasher>>;

/// Where a value is, or is being made.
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
    /// Keeps values of `size_min` and more, and of no more than `size_max` together.
    pub(crate) fn with(size_min: usize, size_max: usize) -> Self {
        Self {
            entries: Mutex::new(LruCache::unbounded_with_hasher(
                BuildHasherDefault::default(),
            )),
            size_min,
            size_max,
        }
    }

    /// What `say` makes of the value of all records that are asked for. `go_on` counts what a value
    /// has not seen yet; one that is kept is gone on with if it `fits`, and left alone if it is
    /// `ahead`: an earlier time is asked for than that of its last record.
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
            // Looked at last: the old watch has seen the earlier changes, and the new one sees
            // those from now on.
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

    /// Forgets a slot that stayed empty, and the values that were not needed for longest if all
    /// are too large.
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
            return; // all together are no larger than before
        }
        while entries.iter().map(|(_, slot)| size(slot)).sum::<usize>() > self.size_max {
            entries.pop_lru();
        }
    }
}
