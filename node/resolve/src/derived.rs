//! The cache for values that are derived from stored records.
//!
//! A value is kept with a [`ReadWatch`] over the reads that made it, and holds until one of them
//! would give another result. Whoever uses a cached value under a watch of its own inherits that
//! dependency, so caches can be nested without knowing of each other.

use host::lock;
use lru::LruCache;
use std::borrow::Borrow;
use std::collections::hash_map::DefaultHasher;
use std::hash::{BuildHasherDefault, Hash};
use std::sync::{Arc, Mutex};
use storage::store::{ReadWatch, StoreReader};

/// The memory that an entry takes besides its value and its watched prefixes.
const ENTRY_BYTES: usize = 512;

/// A value that can be cached. Cloning it must be cheap.
pub(crate) trait DerivedValue: Clone {
    /// An estimate of the memory that the value takes.
    fn bytes(&self) -> usize;
}

/// A cache of values that hold until their records change, bounded by bytes.
#[derive(Debug)]
pub(crate) struct Derived<Key: Hash + Eq, Value>(Mutex<SizedLru<Key, WatchedValue<Value>>>);

#[derive(Clone, Debug)]
struct WatchedValue<Value> {
    value: Value,
    watch: Arc<ReadWatch>,
}

impl<Key: Hash + Eq, Value: DerivedValue> Derived<Key, Value> {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self(Mutex::new(SizedLru::new(bytes_max)))
    }

    /// Returns the cached value, if it still holds.
    pub(crate) fn get(&self, reader: &StoreReader, key: &Key) -> Option<Value> {
        let known = lock(&self.0).get(key).cloned();
        let known = known.filter(|it| it.watch.is_current())?;
        reader.depend_on(&known.watch);
        Some(known.value)
    }

    /// Returns the cached value, or else calls `read`. It must use the reader that it is given.
    pub(crate) fn get_or_read<Error>(
        &self,
        reader: &StoreReader,
        key: Key,
        read: impl Fn(&StoreReader) -> Result<Value, Error>,
    ) -> Result<Value, Error> {
        if let Some(value) = self.get(reader, &key) {
            return Ok(value);
        }
        let (reader, watch) = reader.watched();
        Ok(self.keep(key, read(&reader)?, watch))
    }

    /// Like [`Self::get_or_read`], but `update` also gets the earlier value if its records have
    /// only grown, so that it can read just the new ones.
    pub(crate) fn get_or_update<Error>(
        &self,
        reader: &StoreReader,
        key: Key,
        update: impl Fn(&StoreReader, Option<&Value>) -> Result<Value, Error>,
    ) -> Result<Value, Error> {
        if let Some(value) = self.get(reader, &key) {
            return Ok(value);
        }
        let earlier = lock(&self.0).get(&key).cloned();
        let (reader, watch) = reader.watched();
        let mut value = update(&reader, earlier.as_ref().map(|it| &it.value))?;
        // Check this last: the old watch covers earlier changes, and the new watch later ones.
        if earlier.is_some_and(|it| !it.watch.has_only_grown()) {
            value = update(&reader, None)?;
        }
        Ok(self.keep(key, value, watch))
    }

    fn keep(&self, key: Key, value: Value, watch: Arc<ReadWatch>) -> Value {
        let bytes = ENTRY_BYTES + value.bytes() + watch.memory_bytes();
        let kept = WatchedValue {
            value: value.clone(),
            watch,
        };
        lock(&self.0).put(key, kept, bytes);
        value
    }
}

/// A map that drops its least recently used entries once their sizes add up to more than a limit.
/// The newest entry always stays. Its hasher is deterministic, for the simulation.
#[derive(Debug)]
pub(crate) struct SizedLru<Key: Hash + Eq, Value> {
    entries: LruCache<Key, (Value, usize), BuildHasherDefault<DefaultHasher>>,
    size: usize,
    size_max: usize,
}

impl<Key: Hash + Eq, Value> SizedLru<Key, Value> {
    pub(crate) fn new(size_max: usize) -> Self {
        Self {
            entries: LruCache::unbounded_with_hasher(BuildHasherDefault::default()),
            size: 0,
            size_max,
        }
    }

    pub(crate) fn size_max(&self) -> usize {
        self.size_max
    }

    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether an entry of this size would displace none.
    pub(crate) fn has_room(&self, size: usize) -> bool {
        self.size + size <= self.size_max
    }

    /// Returns a value, and marks it as used.
    pub(crate) fn get<Name: Hash + Eq + ?Sized>(&mut self, key: &Name) -> Option<&Value>
    where
        Key: Borrow<Name>,
    {
        self.entries.get(key).map(|(value, _)| value)
    }

    pub(crate) fn put(&mut self, key: Key, value: Value, size: usize) {
        let replaced = self.entries.put(key, (value, size));
        self.size = self.size + size - replaced.map_or(0, |(_, size)| size);
        while self.size > self.size_max && self.entries.len() > 1 {
            self.size -= self.entries.pop_lru().map_or(0, |(_, (_, size))| size);
        }
    }

    pub(crate) fn remove<Name: Hash + Eq + ?Sized>(&mut self, key: &Name)
    where
        Key: Borrow<Name>,
    {
        self.size -= self.entries.pop(key).map_or(0, |(_, size)| size);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{WALL_MS, WrittenChange, agent, open, record};
    use std::cell::Cell;
    use storage::reference::{ReferenceAnchor, ReferenceKind};

    #[test]
    fn the_least_recently_used_entries_go_but_never_the_newest() {
        let mut kept = SizedLru::new(10);
        let keys = |kept: &mut SizedLru<char, ()>| {
            String::from_iter("abcd".chars().filter(|key| kept.get(key).is_some()))
        };
        kept.put('a', (), 4);
        kept.put('b', (), 4);
        kept.get(&'a');
        kept.put('c', (), 4);
        assert_eq!(keys(&mut kept), "ac");
        kept.put('d', (), 11);
        assert_eq!(keys(&mut kept), "d");
        kept.remove(&'d');
        assert!(kept.has_room(10) && !kept.has_room(11));
    }

    #[test]
    fn a_reader_that_uses_a_cached_value_depends_on_its_records() {
        let (mut appender, reader) = open();
        let cache = Derived::new(1 << 20);
        let reads = Cell::new(0);
        let is_judged = |reader: &StoreReader| {
            let read = |reader: &StoreReader| {
                reads.set(reads.get() + 1);
                reader.is_referred_to(ReferenceAnchor::from(&agent(1)), ReferenceKind::Outcome)
            };
            cache.get_or_read(reader, (), read).unwrap()
        };
        let mut judge = |agent| {
            let outcome = record(WrittenChange::Outcome { author: 0, agent }, 0, &[]).unwrap();
            appender.append(vec![outcome], WALL_MS).unwrap();
        };
        assert!(!is_judged(&reader));
        let (outer, watch) = reader.watched();
        assert!(!is_judged(&outer));
        judge(2);
        assert!(watch.is_current() && reads.get() == 1);
        judge(1);
        assert!(!watch.is_current() && is_judged(&reader));
    }
}
