//! A Bloom filter, with one hash, over the records that have a retraction.
//!
//! Once a store has any retraction, a table query looks up the retractions of every claim, and
//! rarely finds one. The filter answers most of these lookups without the engine. It is not
//! persisted: after a start, each lookup loads a part of it until it is complete.

use super::entry::IndexTable;
use super::{EntryVisitor, Index, IndexBatch, IndexError};
use crate::reference::{ReferenceAnchor, ReferenceKind};
use std::ops::ControlFlow;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Size of the filter in 64-bit words (2 MiB). With a million retractions, one lookup in nine is a
/// false positive.
const WORDS: usize = 1 << 18;
/// Number of index entries that one lookup loads into the filter.
const LOAD_STEP_ENTRIES: usize = 256;

/// Wraps an index, and skips lookups of retractions that cannot exist.
pub(super) struct RetractionFilter<Engine> {
    engine: Engine,
    /// The filter's bits. A bit is set before its index entry is visible, and is never cleared.
    words: Box<[AtomicU64]>,
    /// The index key at which loading retractions into the filter resumes.
    load_from: Mutex<Vec<u8>>,
    is_loaded: AtomicBool,
}

impl<Engine: Index> RetractionFilter<Engine> {
    pub(super) fn over(engine: Engine) -> Self {
        Self {
            engine,
            words: (0..WORDS).map(|_| AtomicU64::new(0)).collect(),
            load_from: Mutex::default(),
            is_loaded: AtomicBool::new(false),
        }
    }

    /// The filter word and bit mask for a retraction's key or key prefix; `None` for other keys.
    /// Anchors are already hashes.
    fn bit(&self, key: &[u8]) -> Option<(&AtomicU64, u64)> {
        let rest = key.strip_prefix(&[IndexTable::Reference.byte()])?;
        let is_retraction = *rest.get(ReferenceAnchor::LENGTH)? == ReferenceKind::Retraction.byte();
        let hash = u32::from_le_bytes(*rest.first_chunk().filter(|_| is_retraction)?) as usize;
        Some((self.words.get(hash / 64 % WORDS)?, 1 << (hash % 64)))
    }

    fn note(&self, key: &[u8]) {
        if let Some((word, mask)) = self.bit(key) {
            word.fetch_or(mask, Ordering::SeqCst);
        }
    }

    fn load_step(&self) -> Result<(), IndexError> {
        let Ok(mut from) = self.load_from.try_lock() else {
            return Ok(());
        };
        let mut entries = 0;
        let mut next = None;
        self.engine
            .scan(&IndexTable::Reference.prefix(), &from, &mut |key, _| {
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

impl<Engine: Index> Index for RetractionFilter<Engine> {
    fn apply(&self, batch: IndexBatch) -> Result<(), IndexError> {
        for (key, _) in batch.changes_under(&[IndexTable::Reference.byte()]) {
            self.note(key);
        }
        self.engine.apply(batch)
    }

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        self.engine.get(key)
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: &[u8],
        visit: &mut EntryVisitor<'_>,
    ) -> Result<(), IndexError> {
        if let Some((word, mask)) = self.bit(prefix) {
            if !self.is_loaded.load(Ordering::SeqCst) {
                self.load_step()?;
            } else if word.load(Ordering::SeqCst) & mask == 0 {
                return Ok(());
            }
        }
        self.engine.scan(prefix, from, visit)
    }

    fn flush(&self) -> Result<(), IndexError> {
        self.engine.flush()
    }
}

impl<Engine: Index> std::fmt::Debug for RetractionFilter<Engine> {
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
        let index = RetractionFilter::over(engine);
        for record in 2_000..2_100 {
            assert!(!is_retracted(&index, record));
            retract(&index, record);
        }
        assert!((0..2_100).all(|record| is_retracted(&index, record)));
        // Once the filter is loaded, lookups of other records no longer reach the engine.
        retract(&index.engine, 9_999);
        assert!(!is_retracted(&index, 9_999));
    }
}
