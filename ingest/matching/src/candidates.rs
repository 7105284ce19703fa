//! Finds the few rows that each row is compared with.
//!
//! A row looks up its rarest keys in an inverted index, until it has met a fixed number of rows. So
//! the work grows in proportion to the number of rows.

use crate::comparison::RowComparer;
use crate::kinds::ValueShape;
use crate::names::blocking_keys;
use crate::parallel::in_parts;
use crate::table::{SourceSet, TableRow};
use crate::triples::{TripleSet, TripleWeights, add_triples};
use crate::words::hash;
use std::collections::BTreeSet;
use std::ops::Range;

/// Maximum inverted-index entries scanned per row.
const POSTINGS_MAX: usize = 1_000;
/// Maximum rows from the index that are compared with a row by text similarity.
const SHORTLIST_ROWS: usize = 16;
/// Maximum candidates kept per row from each other source.
const CANDIDATES_PER_SOURCE: usize = 4;
/// Similarity bonus for the candidate with the most shared key weight. Others get proportionally
/// less.
const KEYS_SIMILARITY: f32 = 0.05;
/// Number of hash buckets for trigrams, and for words and numbers.
const TRIPLE_KEYS: usize = 1 << 18;
const WORD_KEYS: usize = 1 << 21;

/// Two rows that may be the same.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CandidatePair {
    /// The two row indexes, in ascending order.
    pub(crate) rows: [u32; 2],
    /// The cosine similarity of the rows' trigrams, plus a small bonus for shared keys.
    pub(crate) similarity: f32,
}

/// The result of the last search for candidates. A table whose rows have the same words is not
/// searched again, whatever its columns are called.
#[derive(Debug, Default)]
pub struct CandidateCache {
    /// A hash of all that the search depended on.
    digest: Option<u64>,
    pairs: Vec<CandidatePair>,
    searches: usize,
}

/// The keys of one row in the inverted index, each list sorted.
struct RowKeys {
    triples: TripleSet,
    /// The keys of its words, pairs of adjacent words and rounded numbers.
    words: Box<[u32]>,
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

struct CandidateSearch<'t> {
    keys: Vec<RowKeys>,
    weights: TripleWeights,
    index: KeyIndex,
    sources: RowSources<'t>,
    within_sources: bool,
}

impl CandidateCache {
    /// How often candidates have been searched for.
    pub fn searches(&self) -> usize {
        self.searches
    }

    /// Returns all candidate pairs, deduplicated and sorted by row.
    pub(crate) fn find(
        &mut self,
        comparer: &RowComparer,
        within_sources: bool,
    ) -> &[CandidatePair] {
        let rows = &comparer.table.rows;
        let keys = in_parts(rows.len(), |part| {
            part.map(|it| keys(comparer, it)).collect()
        });
        let (triples, words): (Vec<_>, Vec<_>) = keys.into_iter().unzip();
        let sources = RowSources::of(rows);
        let inputs = triples.iter().chain(&words).chain([&sources.numbers]);
        let inputs = inputs.map(|it| hash(it.iter().copied()));
        let digest = Some(hash(inputs.chain([u64::from(within_sources)])));
        if digest != self.digest {
            let weights = TripleWeights::of(&triples, TRIPLE_KEYS);
            let keys = triples
                .into_iter()
                .zip(words)
                .map(|(triples, words)| RowKeys {
                    triples: weights.set(triples),
                    words: words.into(),
                });
            let keys = Vec::from_iter(keys);
            let search = CandidateSearch {
                index: KeyIndex::of(&keys),
                keys,
                weights,
                sources,
                within_sources,
            };
            self.pairs = in_parts(rows.len(), |part| search.pairs_of(part));
            self.pairs.sort_by_key(|pair| pair.rows);
            self.pairs.dedup_by_key(|pair| pair.rows);
            self.digest = digest;
            self.searches += 1;
        }
        &self.pairs
    }
}

impl CandidateSearch<'_> {
    fn pairs_of(&self, rows: Range<usize>) -> Vec<CandidatePair> {
        let mut shared = vec![0.0_f32; self.keys.len()];
        let mut pairs = Vec::new();
        for row in rows {
            let mut shortlist = self.shortlist(row as u32, &mut shared);
            // Among rows without text, the keys alone decide.
            let most = shortlist.iter().map(|it| it.0).fold(0.0, f32::max);
            for (weight, other) in &mut shortlist {
                let [one, other] = [row, *other as usize].map(|it| &self.keys[it].triples);
                *weight = self.weights.cosine(one, other) + KEYS_SIMILARITY * *weight / most;
            }
            let source = |other: u32| self.sources.of_row(other).first();
            shortlist.sort_by(|a, b| source(a.1).cmp(&source(b.1)).then(b.0.total_cmp(&a.0)));
            for of_source in shortlist.chunk_by(|a, b| source(a.1) == source(b.1)) {
                let best = of_source.iter().take(CANDIDATES_PER_SOURCE);
                pairs.extend(best.map(|&(similarity, other)| CandidatePair {
                    rows: [other.min(row as u32), other.max(row as u32)],
                    similarity,
                }));
            }
        }
        pairs
    }

    /// The rows that share the rarest keys with `row`, each after the weight of those keys.
    /// `shared` has a zero for each row, before and after.
    fn shortlist(&self, row: u32, shared: &mut [f32]) -> Vec<(f32, u32)> {
        let lists = self.keys[row as usize].all().map(|it| self.index.rows(it));
        let mut lists = Vec::from_iter(lists.filter(|list| list.len() > 1));
        lists.sort_by_key(|list| list.len());
        let mut budget = POSTINGS_MAX;
        let mut met = Vec::with_capacity(POSTINGS_MAX);
        for list in lists {
            let Some(left) = budget.checked_sub(list.len()) else {
                break;
            };
            budget = left;
            let weight = (self.keys.len() as f32 / list.len() as f32).ln_1p();
            for other in list {
                met.extend((shared[*other as usize] == 0.0).then_some(*other));
                shared[*other as usize] += weight;
            }
        }
        let mut shortlist = Vec::with_capacity(met.len());
        for other in met {
            let weight = std::mem::take(&mut shared[other as usize]);
            let may_match = self.within_sources || self.sources.are_disjoint([row, other]);
            shortlist.extend((may_match && other != row).then_some((weight, other)));
        }
        let by_weight = |a: &(f32, u32), b: &(f32, u32)| b.0.total_cmp(&a.0).then(a.1.cmp(&b.1));
        if shortlist.len() > SHORTLIST_ROWS {
            shortlist.select_nth_unstable_by(SHORTLIST_ROWS, by_weight);
            shortlist.truncate(SHORTLIST_ROWS);
        }
        shortlist
    }
}

/// Computes the keys of a row's trigrams, and its other keys.
fn keys(comparer: &RowComparer, row: usize) -> (Vec<u32>, Vec<u32>) {
    let table = &comparer.table;
    let vocabulary = &table.vocabulary;
    let (mut triples, mut words) = (Vec::new(), Vec::new());
    let mut add = |hash: u64| words.push(TRIPLE_KEYS as u32 + (hash % WORD_KEYS as u64) as u32);
    let name = &comparer.subjects[row].name;
    for key in blocking_keys(vocabulary, name) {
        add(hash(key.bytes()));
    }
    for word in name {
        add_triples(vocabulary.text(word), TRIPLE_KEYS, &mut triples);
    }
    let cells = &table.rows[row].cells;
    let has_text = cells.iter().any(|cell| cell.number.is_none());
    for cell in cells {
        if comparer.profiles.of_cell(cell).may_be_own_ids {
            continue;
        }
        // Skip the many numbers of a time series, which would outweigh the row's name.
        let is_of_series = has_text && Some(cell.period) != table.all_time;
        let has_triples = (cell.number).is_none_or(|it| it.fract() == 0.0 && !is_of_series);
        if cell.shape == ValueShape::Day {
            add(cell.value);
        }
        let mut before = "";
        for word in cell.words.iter().map(|it| vocabulary.text(it)) {
            add(hash(word.bytes()));
            add(hash(before.bytes().chain(word.bytes())));
            before = word;
            if has_triples {
                add_triples(word, TRIPLE_KEYS, &mut triples);
            }
        }
        // The sign, the exponent and the first bits of the fraction: two and three digits.
        for dropped_bits in [47, 44] {
            let rounded = cell.number.map(|it| it.to_bits() >> dropped_bits);
            rounded.into_iter().for_each(|it| add(hash([it])));
        }
    }
    for keys in [&mut triples, &mut words] {
        keys.sort_unstable();
        keys.dedup();
        keys.shrink_to_fit();
    }
    (triples, words)
}

impl RowKeys {
    fn all(&self) -> impl Iterator<Item = u32> {
        self.triples.triples.iter().chain(&self.words).copied()
    }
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

    fn of_row(&self, row: u32) -> &SourceSet {
        self.sets[self.numbers[row as usize] as usize]
    }

    fn are_disjoint(&self, rows: [u32; 2]) -> bool {
        let [one, other] = rows.map(|row| self.numbers[row as usize] as usize);
        one != other && self.sets[one].is_disjoint(self.sets[other])
    }
}

impl KeyIndex {
    /// Builds the index in two passes, counting and then filling.
    fn of(keys: &[RowKeys]) -> Self {
        let mut starts = vec![0_u32; TRIPLE_KEYS + WORD_KEYS + 1];
        for key in keys.iter().flat_map(RowKeys::all) {
            starts[key as usize] += 1;
        }
        let mut end = 0;
        for start in &mut starts {
            end += *start;
            *start = end;
        }
        let mut rows = vec![0; end as usize];
        for (own, row) in keys.iter().zip(0..) {
            for key in own.all() {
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
