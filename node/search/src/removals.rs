//! Removes records from the index in batches.
//!
//! Keys are only a column, because a term for each key would take twice as much space again. So a
//! batch of removals costs one pass over the keys of all documents.

use crate::schema::KEY;
use std::collections::BTreeMap;
use std::fmt;
use tantivy::query::{
    BitSetDocSet, ConstScorer, EnableScoring, Explanation, Query, Scorer, Weight,
};
use tantivy::schema::Value as _;
use tantivy::{BitSet, DocId, IndexWriter, Result, Score, SegmentReader, TantivyDocument};

/// A batch is applied once it takes about this much memory.
const BATCH_BYTES_FULL: usize = 16 << 20;
/// Approximate memory of a removed key, and of a document without its texts.
const KEY_BYTES: usize = 128;
const DOCUMENT_BYTES: usize = 1_024;
/// Number of slots in a [`KeysQuery`] for each key.
const SLOTS_PER_KEY: usize = 16;

/// The removals that the index writer has not received yet, and the additions that follow them.
#[derive(Default)]
pub(crate) struct RemovalBatch {
    /// Each removed key, with the number of documents that were waiting at its last removal.
    keys: BTreeMap<u64, usize>,
    /// The documents that were added after their keys had been removed.
    waiting: Vec<(u64, TantivyDocument)>,
    bytes: usize,
}

/// Matches the documents that have one of some keys.
#[derive(Clone)]
struct KeysQuery {
    ascending: Vec<u64>,
    /// The last bits of the keys. This rules out most documents at once.
    slots: BitSet,
}

impl RemovalBatch {
    pub(crate) fn remove(&mut self, key: u64, writer: &IndexWriter) -> Result<()> {
        if self.bytes >= BATCH_BYTES_FULL {
            self.apply(writer)?;
        }
        self.keys.insert(key, self.waiting.len());
        self.bytes += KEY_BYTES;
        Ok(())
    }

    /// Passes a document to the writer, or holds it back if this batch would remove it.
    pub(crate) fn add(
        &mut self,
        key: u64,
        document: TantivyDocument,
        writer: &IndexWriter,
    ) -> Result<()> {
        if !self.keys.contains_key(&key) {
            return writer.add_document(document).map(drop);
        }
        self.bytes += DOCUMENT_BYTES + text_bytes(&document);
        self.waiting.push((key, document));
        Ok(())
    }

    /// Passes the whole batch to the writer.
    pub(crate) fn apply(&mut self, writer: &IndexWriter) -> Result<()> {
        let Self { keys, waiting, .. } = std::mem::take(self);
        if !keys.is_empty() {
            writer.delete_query(Box::new(KeysQuery::new(keys.keys().copied().collect())))?;
        }
        for (number, (key, document)) in waiting.into_iter().enumerate() {
            if keys.get(&key).is_some_and(|removed| *removed <= number) {
                writer.add_document(document)?;
            }
        }
        Ok(())
    }
}

/// Returns the size of a document's texts and vectors.
fn text_bytes(document: &TantivyDocument) -> usize {
    let values = document.field_values().map(|(_, value)| value);
    values
        .filter_map(|it| it.as_str().map(str::as_bytes).or(it.as_bytes()))
        .map(<[u8]>::len)
        .sum()
}

impl KeysQuery {
    fn new(ascending: Vec<u64>) -> Self {
        let count = (ascending.len() * SLOTS_PER_KEY).next_power_of_two();
        let mut slots = BitSet::with_max_value(u32::try_from(count).unwrap_or(1 << 31));
        for key in &ascending {
            slots.insert(slot(*key, &slots));
        }
        Self { ascending, slots }
    }

    fn has(&self, key: u64) -> bool {
        self.slots.contains(slot(key, &self.slots)) && self.ascending.binary_search(&key).is_ok()
    }
}

fn slot(key: u64, slots: &BitSet) -> u32 {
    u32::try_from(key & u64::from(slots.max_value() - 1)).unwrap_or(0)
}

impl fmt::Debug for KeysQuery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "one of {} keys", self.ascending.len())
    }
}

impl Query for KeysQuery {
    fn weight(&self, _: EnableScoring<'_>) -> Result<Box<dyn Weight>> {
        Ok(Box::new(self.clone()))
    }
}

impl Weight for KeysQuery {
    fn scorer(&self, segment: &SegmentReader, boost: Score) -> Result<Box<dyn Scorer>> {
        let keys = segment.fast_fields().u64(KEY)?;
        let mut found = BitSet::with_max_value(segment.max_doc());
        for document in 0..segment.max_doc() {
            if keys.first(document).is_some_and(|key| self.has(key)) {
                found.insert(document);
            }
        }
        Ok(Box::new(ConstScorer::new(BitSetDocSet::from(found), boost)))
    }

    fn explain(&self, _: &SegmentReader, _: DocId) -> Result<Explanation> {
        Ok(Explanation::new("removals have no score", 0.0))
    }
}
