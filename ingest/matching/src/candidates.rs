//! Finds the few rows that each row is compared with.
//!
//! A row looks up its rarest keys in an inverted index, until it has met a fixed number of rows. So
//! the work grows in proportion to the number of rows.

use crate::MatchTerms;
use crate::comparison::RowComparer;
use crate::names::blocking_keys;
use crate::table::{SourceSet, TableRow};
use crate::texts::{TRIPLE_NUMBERS, hash};
use std::collections::BTreeSet;

/// Maximum inverted-index entries scanned per row.
const POSTINGS_MAX: usize = 2_000;
/// Maximum rows from the index that are compared with a row by text similarity.
const SHORTLIST_ROWS: usize = 30;
/// Maximum candidates kept per row from each other source.
const CANDIDATES_PER_SOURCE: usize = 5;
/// Similarity bonus for the candidate with the most shared key weight. Others get proportionally
/// less.
const KEYS_SIMILARITY: f32 = 0.05;
/// Number of hash buckets for words and values, in addition to those for trigrams.
const WORD_KEYS: usize = 1 << 22;

/// Two rows that may be the same.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CandidatePair {
    /// The two row indexes, in ascending order.
    pub(crate) rows: [u32; 2],
    /// [`RowComparer::text_similarity`], plus a small bonus for shared keys.
    pub(crate) similarity: f32,
}

/// An inverted index from each key to the rows that have it.
struct KeyIndex {
    /// Each key's start offset in `rows`, followed by the total length.
    starts: Vec<u32>,
    rows: Vec<u32>,
}

/// The source set of each row. It is looked up thousands of times per row, so equal sets are
/// interned to keep memory access low.
struct RowSources<'t> {
    /// Each row's index into `sets`.
    numbers: Vec<u32>,
    sets: Vec<&'t SourceSet>,
}

/// Finds all candidate pairs, deduplicated and sorted by row.
pub(crate) fn find(comparer: &RowComparer, terms: &MatchTerms) -> Vec<CandidatePair> {
    let rows = &comparer.table.rows;
    let index = KeyIndex::of(comparer);
    let mut shared = vec![0.0_f32; rows.len()];
    let mut met = Vec::new();
    let mut pairs = Vec::new();
    let sources = RowSources::of(rows);
    for number in (0..).take(rows.len()) {
        let mut lists = Vec::from_iter(keys(comparer, number).iter().map(|it| index.rows(*it)));
        lists.sort_by_key(|list| list.len());
        let mut budget = POSTINGS_MAX;
        for list in lists.into_iter().filter(|list| list.len() > 1) {
            let Some(left) = budget.checked_sub(list.len()) else {
                break;
            };
            budget = left;
            let weight = (rows.len() as f32 / list.len() as f32).ln_1p();
            for other in list {
                met.extend((shared[*other as usize] == 0.0).then_some(*other));
                shared[*other as usize] += weight;
            }
        }
        let mut shortlist = Vec::with_capacity(met.len());
        for other in met.drain(..) {
            let weight = std::mem::take(&mut shared[other as usize]);
            let may_match = terms.within_sources || sources.are_disjoint([number, other]);
            shortlist.extend((may_match && other != number).then_some((weight, other)));
        }
        keep_best(&mut shortlist, SHORTLIST_ROWS);
        // Among rows without text, the keys alone decide.
        let most = shortlist.iter().map(|it| it.0).fold(0.0, f32::max);
        for (weight, other) in &mut shortlist {
            *weight = comparer.text_similarity([number, *other]) + KEYS_SIMILARITY * *weight / most;
        }
        let source = |other: u32| rows[other as usize].sources.first();
        shortlist.sort_by(|a, b| source(a.1).cmp(&source(b.1)).then(b.0.total_cmp(&a.0)));
        for of_source in shortlist.chunk_by(|a, b| source(a.1) == source(b.1)) {
            let best = of_source.iter().take(CANDIDATES_PER_SOURCE);
            pairs.extend(best.map(|(similarity, other)| CandidatePair {
                rows: [number.min(*other), number.max(*other)],
                similarity: *similarity,
            }));
        }
    }
    pairs.sort_by_key(|pair| pair.rows);
    pairs.dedup_by_key(|pair| pair.rows);
    let subject = |row: u32| rows[row as usize].subject.as_str();
    pairs.retain(|pair| !terms.rows.are_different(pair.rows.map(subject)));
    pairs
}

fn keep_best(weighed: &mut Vec<(f32, u32)>, count: usize) {
    if weighed.len() > count {
        weighed.select_nth_unstable_by(count, |a, b| b.0.total_cmp(&a.0).then(a.1.cmp(&b.1)));
        weighed.truncate(count);
    }
}

/// Computes a row's index keys: its trigrams, words, pairs of adjacent words and rounded numbers.
fn keys(comparer: &RowComparer, row: u32) -> Vec<u32> {
    let mut keys = Vec::from_iter(comparer.triples(row));
    let mut add = |texts: &[&str]| {
        let hash = hash(texts.iter().flat_map(|it| it.bytes()).map(u32::from));
        keys.push(TRIPLE_NUMBERS as u32 + hash % WORD_KEYS as u32);
    };
    for key in blocking_keys(comparer.name_words(row)) {
        add(&[&key]);
    }
    for cell in &comparer.table.rows[row as usize].cells {
        let mut before = "";
        for word in cell.text.split(' ') {
            add(&[word]);
            add(&[before, word]);
            before = word;
        }
        if let Some(number) = cell.number {
            add(&[&format!("{number:.1e}")]);
            add(&[&format!("{number:.2e}")]);
        }
    }
    keys.sort_unstable();
    keys.dedup();
    keys
}

impl<'t> RowSources<'t> {
    fn of(rows: &'t [TableRow]) -> Self {
        let sets = Vec::from_iter(BTreeSet::from_iter(rows.iter().map(|row| &row.sources)));
        let number = |row: &TableRow| sets.partition_point(|it| **it < row.sources) as u32;
        Self {
            numbers: rows.iter().map(number).collect(),
            sets,
        }
    }

    fn are_disjoint(&self, rows: [u32; 2]) -> bool {
        let [one, other] = rows.map(|row| self.numbers[row as usize] as usize);
        one != other && self.sets[one].is_disjoint(self.sets[other])
    }
}

impl KeyIndex {
    /// Builds the index in two passes, counting and then filling. Keys are computed twice to avoid
    /// holding them all.
    fn of(comparer: &RowComparer) -> Self {
        let all = || (0..).take(comparer.table.rows.len());
        let mut starts = vec![0_u32; TRIPLE_NUMBERS + WORD_KEYS + 1];
        for key in all().flat_map(|row| keys(comparer, row)) {
            starts[key as usize] += 1;
        }
        let mut end = 0;
        for start in &mut starts {
            end += *start;
            *start = end;
        }
        let mut rows = vec![0; end as usize];
        for row in all() {
            for key in keys(comparer, row) {
                starts[key as usize] -= 1;
                rows[starts[key as usize] as usize] = row;
            }
        }
        Self { starts, rows }
    }

    fn rows(&self, key: u32) -> &[u32] {
        let key = key as usize;
        &self.rows[self.starts[key] as usize..self.starts[key + 1] as usize]
    }
}
