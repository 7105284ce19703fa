//! Remembers the lookups in the global partition that nearly every answer repeats, such as its
//! sources. Without that, they take a quarter of the time of a query that misses the answer cache.

use host::lock;
use lru::LruCache;
use model::{Home, RecordId, Stamp};
use std::collections::hash_map::DefaultHasher;
use std::hash::{BuildHasherDefault, Hash};
use std::num::NonZeroUsize;
use std::sync::Mutex;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{GlobalMark, IdLookup, PostingsEnd, ReadError, StoreReader};
use storage::stored::StoredRecord;

/// Maximum number of results that are remembered for one kind of lookup.
const RESULTS_MAX: NonZeroUsize = NonZeroUsize::new(1_024).expect("it is not zero");
/// Maximum size of a remembered record.
const RECORD_BYTES_MAX: usize = 4 << 10;

/// The results of recent lookups. Each holds until the global partition changes.
///
/// A watched reader always reads the store, since its watch must learn what was read.
#[derive(Debug, Default)]
pub(crate) struct GlobalMemo {
    records: RecentResults<RecordId, StoredRecord>,
    lists: RecentResults<ReferenceAnchor, bool>,
    titles: RecentResults<ReferenceAnchor, bool>,
}

/// An LRU cache of one kind of lookup. Its hasher is deterministic, for the simulation.
#[derive(Debug)]
struct RecentResults<Key: Hash + Eq, Value>(
    Mutex<LruCache<Key, (GlobalMark, Value), BuildHasherDefault<DefaultHasher>>>,
);

impl GlobalMemo {
    /// Looks up a record like [`StoreReader::get`].
    pub(crate) fn record(&self, reader: &StoreReader, id: RecordId) -> Result<IdLookup, ReadError> {
        if let Some(record) = self.records.get(reader, &id) {
            return Ok(IdLookup::Found(record));
        }
        let mark = reader.global_mark();
        let found = reader.get(&id)?;
        if let IdLookup::Found(record) = &found
            && record.home() == Home::GLOBAL
            && record.archive().len() <= RECORD_BYTES_MAX
        {
            self.records.keep(id, mark, record.clone());
        }
        Ok(found)
    }

    /// Whether the store has any record in `list`, which must be that of a global kind of record.
    pub(crate) fn has_any(
        &self,
        reader: &StoreReader,
        list: ReferenceAnchor,
    ) -> Result<bool, ReadError> {
        let look_up = || reader.is_referred_to(list, ReferenceKind::Opaque);
        self.lists.get_or(reader, list, look_up)
    }

    /// Whether several source records have this title, in force or not.
    pub(crate) fn is_title_repeated(
        &self,
        reader: &StoreReader,
        title: &str,
    ) -> Result<bool, ReadError> {
        let anchor = ReferenceAnchor::title(title);
        self.titles.get_or(reader, anchor, || {
            let end = PostingsEnd::Newest;
            let found = reader.some_referring(anchor, ReferenceKind::Title, end, Stamp::MAX, 2)?;
            Ok(found.records.len() + found.damaged.len() > 1)
        })
    }
}

impl<Key: Hash + Eq, Value> Default for RecentResults<Key, Value> {
    fn default() -> Self {
        let hasher = BuildHasherDefault::default();
        Self(Mutex::new(LruCache::with_hasher(RESULTS_MAX, hasher)))
    }
}

impl<Key: Hash + Eq, Value: Clone> RecentResults<Key, Value> {
    fn get(&self, reader: &StoreReader, key: &Key) -> Option<Value> {
        if reader.is_watched() {
            return None;
        }
        let (mark, value) = lock(&self.0).get(key)?.clone();
        reader.is_global_unchanged(mark).then_some(value)
    }

    /// `mark` must be from before the lookup.
    fn keep(&self, key: Key, mark: GlobalMark, value: Value) {
        lock(&self.0).put(key, (mark, value));
    }

    fn get_or(
        &self,
        reader: &StoreReader,
        key: Key,
        look_up: impl FnOnce() -> Result<Value, ReadError>,
    ) -> Result<Value, ReadError> {
        if let Some(known) = self.get(reader, &key) {
            return Ok(known);
        }
        let mark = reader.global_mark();
        let value = look_up()?;
        self.keep(key, mark, value.clone());
        Ok(value)
    }
}
