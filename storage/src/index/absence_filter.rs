//! Bloom filters that answer the two lookups which are frequent, and rarely find anything.
//!
//! Each write looks up its id, to detect a duplicate. And once a store has any retraction, a table
//! query looks up the retractions of every claim. The filters are not persisted: after a start,
//! each lookup loads a part of its filter until that is complete.

use super::entry::IndexTable;
use super::{EntryVisitor, Index, IndexBatch, IndexError};
use crate::reference::{ReferenceAnchor, ReferenceKind};
use std::ops::ControlFlow;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Size of a filter in 64-bit words (2 MiB). One lookup in 60 is a false positive with a million
/// keys, and one in two with ten million.
const WORDS: usize = 1 << 18;
/// Number of index entries that one lookup loads into a filter.
const LOAD_STEP_ENTRIES: usize = 256;

/// Wraps an index, and skips lookups of ids and retractions that cannot exist.
pub(super) struct AbsenceFilter<Engine> {
    engine: Engine,
    ids: KeyBloom,
    retractions: KeyBloom,
}

/// A Bloom filter with two bits in one word, over keys whose second byte begins a hash.
struct KeyBloom {
    table: IndexTable,
    /// Whether the filter covers a key, or all keys with this prefix, of its table.
    covers: fn(&[u8]) -> bool,
    /// The filter's bits. A bit is set before its index entry is visible, and is never cleared.
    words: Box<[AtomicU64]>,
    /// The index key at which loading resumes.
    load_from: Mutex<Vec<u8>>,
    is_loaded: AtomicBool,
}

impl<Engine: Index> AbsenceFilter<Engine> {
    pub(super) fn over(engine: Engine) -> Self {
        let is_retraction = |key: &[u8]| {
            key.get(1 + ReferenceAnchor::LENGTH) == Some(&ReferenceKind::Retraction.byte())
        };
        Self {
            engine,
            ids: KeyBloom::new(IndexTable::Id, |_| true),
            retractions: KeyBloom::new(IndexTable::Reference, is_retraction),
        }
    }

    fn note(&self, batch: &IndexBatch) {
        for bloom in [&self.ids, &self.retractions] {
            for (key, _) in batch.changes_under(&[bloom.table.byte()]) {
                bloom.note(key);
            }
        }
    }
}

impl KeyBloom {
    fn new(table: IndexTable, covers: fn(&[u8]) -> bool) -> Self {
        Self {
            table,
            covers,
            words: (0..WORDS).map(|_| AtomicU64::new(0)).collect(),
            load_from: Mutex::default(),
            is_loaded: AtomicBool::new(false),
        }
    }

    /// Whether `engine` certainly has no key that begins with `prefix`.
    fn rules_out(&self, prefix: &[u8], engine: &dyn Index) -> Result<bool, IndexError> {
        let Some((word, mask)) = self.bits(prefix) else {
            return Ok(false);
        };
        if !self.is_loaded.load(Ordering::SeqCst) {
            self.load_step(engine)?;
            return Ok(false);
        }
        Ok(word.load(Ordering::SeqCst) & mask != mask)
    }

    /// The word and the bit mask for a key or a key prefix; `None` if the filter does not cover it.
    fn bits(&self, key: &[u8]) -> Option<(&AtomicU64, u64)> {
        let hash = key.strip_prefix(&[self.table.byte()])?.first_chunk()?;
        let hash = u32::from_le_bytes(*hash) as usize;
        let word = self.words.get((hash >> 12) % WORDS)?;
        (self.covers)(key).then(|| (word, 1 << (hash % 64) | 1 << ((hash >> 6) % 64)))
    }

    fn note(&self, key: &[u8]) {
        if let Some((word, mask)) = self.bits(key) {
            word.fetch_or(mask, Ordering::SeqCst);
        }
    }

    fn load_step(&self, engine: &dyn Index) -> Result<(), IndexError> {
        let Ok(mut from) = self.load_from.try_lock() else {
            return Ok(());
        };
        let mut entries = 0;
        let mut next = None;
        engine.scan(&self.table.prefix(), &from, &mut |key, _| {
            self.note(key);
            entries += 1;
            if entries < LOAD_STEP_ENTRIES {
                return ControlFlow::Continue(());
            }
            next = Some(key.to_vec());
            ControlFlow::Break(())
        })?;
        match next {
            Some(key) => *from = key,
            None => self.is_loaded.store(true, Ordering::SeqCst),
        }
        Ok(())
    }
}

impl<Engine: Index> Index for AbsenceFilter<Engine> {
    fn apply(&self, batch: IndexBatch) -> Result<(), IndexError> {
        self.note(&batch);
        self.engine.apply(batch)
    }

    fn extend(&self, batch: IndexBatch) -> Result<(), IndexError> {
        self.note(&batch);
        self.engine.extend(batch)
    }

    fn free_memory(&self) -> Result<bool, IndexError> {
        self.engine.free_memory()
    }

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        match self.ids.rules_out(key, &self.engine)? {
            true => Ok(None),
            false => self.engine.get(key),
        }
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: &[u8],
        visit: &mut EntryVisitor<'_>,
    ) -> Result<(), IndexError> {
        match self.retractions.rules_out(prefix, &self.engine)? {
            true => Ok(()),
            false => self.engine.scan(prefix, from, visit),
        }
    }

    fn flush(&self) -> Result<(), IndexError> {
        self.engine.flush()
    }
}

impl<Engine: Index> std::fmt::Debug for AbsenceFilter<Engine> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.engine.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::index::entry::referring_to;
    use crate::index::memory::MemoryIndex;

    fn prefix(record: u32) -> Vec<u8> {
        let anchor = ReferenceAnchor(*blake3::hash(&record.to_le_bytes()).as_bytes());
        referring_to(&anchor, ReferenceKind::Retraction)
    }

    fn retract(index: &dyn Index, record: u32) {
        let mut batch = IndexBatch::default();
        batch.put([prefix(record), vec![7]].concat(), Vec::new());
        index.apply(batch).unwrap();
    }

    fn is_retracted(index: &dyn Index, record: u32) -> bool {
        let mut is_found = false;
        let visit: &mut EntryVisitor<'_> = &mut |_, _| {
            is_found = true;
            ControlFlow::Break(())
        };
        index.scan(&prefix(record), &[], visit).unwrap();
        is_found
    }

    #[test]
    fn retractions_from_before_during_and_after_the_load_are_found() {
        let engine = MemoryIndex::default();
        (0..2_000).for_each(|record| retract(&engine, record));
        let index = AbsenceFilter::over(engine);
        for record in 2_000..2_100 {
            assert!(!is_retracted(&index, record));
            retract(&index, record);
        }
        assert!((0..2_100).all(|record| is_retracted(&index, record)));
        // Once the filter is loaded, lookups of other records no longer reach the engine.
        retract(&index.engine, 9_999);
        assert!(!is_retracted(&index, 9_999));
    }

    #[test]
    fn ids_from_before_during_and_after_the_load_are_found() {
        let key = |id: u32| [b"i", &blake3::hash(&id.to_le_bytes()).as_bytes()[..6]].concat();
        let put = |index: &dyn Index, id| {
            let mut batch = IndexBatch::default();
            batch.put(key(id), vec![7]);
            index.apply(batch).unwrap();
        };
        let engine = MemoryIndex::default();
        (0..2_000).for_each(|id| put(&engine, id));
        let index = AbsenceFilter::over(engine);
        let is_found = |id| index.get(&key(id)).unwrap().is_some();
        for id in 2_000..2_100 {
            assert!(is_found(id - 2_000) && !is_found(id));
            put(&index, id);
        }
        assert!((0..2_100).all(is_found));
        put(&index.engine, 9_999);
        assert!(!is_found(9_999), "the lookup has reached the engine");
    }
}
