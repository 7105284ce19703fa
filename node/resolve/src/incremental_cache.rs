//! Caches values that were computed from many records, so that a repeated query reads only the new
//! records.
//!
//! Each value notes the log position up to which it has read. The store reports any change other
//! than new records ([`storage::store::ReadWatch`]); the value is then recomputed. A query waits
//! while another query computes the same value.

use crate::derived::SizedLru;
use host::lock;
use std::fmt::Debug;
use std::hash::Hash;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex};
use storage::store::{ReadError, ReadWatch, StoreReader};

/// An aggregate of records that is unaffected by their order and by duplicates.
pub(crate) trait IncrementalValue: Default + Debug {
    /// The value's size, as counted against the cache's limits.
    fn size(&self) -> usize;
}

/// An LRU cache of incrementally updated values.
#[derive(Debug)]
pub(crate) struct IncrementalCache<Key: Hash + Eq, T> {
    slots: Mutex<SizedLru<Key, Arc<CacheSlot<T>>>>,
    /// The sizes of the values that are cached. Smaller ones are cheaper to recompute.
    sizes: RangeInclusive<usize>,
}

/// Holds one cached value, and is locked while that value is computed.
type CacheSlot<T> = Mutex<Option<CacheEntry<T>>>;

#[derive(Debug)]
struct CacheEntry<T> {
    value: T,
    watch: Arc<ReadWatch>,
}

impl<Key: Hash + Eq + Clone, T: IncrementalValue> IncrementalCache<Key, T> {
    /// Creates a cache for values of at least `size_min` each, and at most `size_max` in total.
    pub(crate) fn with(size_min: usize, size_max: usize) -> Self {
        Self {
            slots: Mutex::new(SizedLru::new(size_max)),
            sizes: size_min..=size_max,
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
        let slot = self.slot(key);
        let mut kept = lock(&slot);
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
        let earlier = kept.take().filter(|entry| fits(&entry.value));
        let updated = Self::update(&reader, earlier, go_on);
        let size = updated.as_ref().ok().map(T::size);
        let size = size.filter(|size| self.sizes.contains(size) && watch.has_only_grown());
        match size {
            Some(size) => lock(&self.slots).put(key.clone(), Arc::clone(&slot), size),
            None => lock(&self.slots).remove(key),
        }
        let value = updated?;
        let said = say(&value);
        *kept = size.map(|_| CacheEntry { value, watch });
        Ok(said)
    }

    /// Returns the slot of `key`, which is added if there is none.
    fn slot(&self, key: &Key) -> Arc<CacheSlot<T>> {
        let mut slots = lock(&self.slots);
        let known = slots.get(key).cloned();
        known.unwrap_or_else(|| {
            let slot = Arc::default();
            slots.put(key.clone(), Arc::clone(&slot), 0);
            slot
        })
    }

    fn update(
        reader: &StoreReader,
        earlier: Option<CacheEntry<T>>,
        go_on: impl Fn(&mut T, &StoreReader) -> Result<(), ReadError>,
    ) -> Result<T, ReadError> {
        if let Some(CacheEntry { mut value, watch }) = earlier {
            go_on(&mut value, reader)?;
            // Check this last: the old watch covers earlier changes, and the new watch later ones.
            if watch.has_only_grown() {
                return Ok(value);
            }
        }
        let mut value = T::default();
        go_on(&mut value, reader)?;
        Ok(value)
    }
}
