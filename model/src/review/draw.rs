//! Samples questions uniformly, in bounded memory. The same seed gives the same order.

use std::collections::BTreeMap;

/// A fixed-size random sample of questions, which keeps those with the smallest seeded hashes.
#[derive(Debug)]
pub struct QuestionLottery<Entry> {
    seed: u64,
    size: usize,
    kept: BTreeMap<u64, Entry>,
    offered: u64,
}

impl<Entry> QuestionLottery<Entry> {
    /// Creates an empty sample that keeps at most `size` questions.
    pub fn new(seed: u64, size: usize) -> Self {
        Self {
            seed,
            size,
            kept: BTreeMap::new(),
            offered: 0,
        }
    }

    /// Considers a question for the sample. `name` identifies it; `entry` is called only if it is
    /// kept.
    pub fn offer(&mut self, name: &[&str], entry: impl FnOnce() -> Entry) {
        self.offered += 1;
        let lot = lot(self.seed, name);
        let last = self.kept.last_key_value().map(|(last, _)| *last);
        if self.kept.len() < self.size || Some(lot) < last {
            self.kept.insert(lot, entry());
        }
        if self.kept.len() > self.size {
            self.kept.pop_last();
        }
    }

    /// Total number of questions considered for the sample so far, whether kept or not.
    pub fn offered(&self) -> u64 {
        self.offered
    }

    /// The sample, in random order.
    pub fn drawn(&self) -> impl Iterator<Item = &Entry> + Clone {
        self.kept.values()
    }
}

/// Reorders a sample so that every prefix of it, together with the questions already `judged`,
/// represents each predicate proportionally. This is systematic sampling: probabilities stay equal,
/// and a few questions cover more predicates than they would by chance.
pub fn spread_over_predicates<'e, Entry>(
    lottery: &'e QuestionLottery<Entry>,
    predicate_of: impl Fn(&Entry) -> &str,
    judged: &BTreeMap<&str, u32>,
) -> Vec<&'e Entry> {
    let mut by_predicate = BTreeMap::<_, Vec<_>>::new();
    for entry in lottery.drawn() {
        let entries = by_predicate.entry(predicate_of(entry)).or_default();
        entries.push(entry);
    }
    let mut turns = Vec::new();
    for (predicate, entries) in by_predicate {
        let judged = judged.get(predicate).copied().map_or(0.0, f64::from);
        let offset = lot(lottery.seed, &[predicate]) as f64 / u64::MAX as f64;
        let all = judged + entries.len() as f64;
        let turn = |(place, entry)| ((judged + place as f64 + offset) / all, entry);
        turns.extend(entries.into_iter().enumerate().map(turn));
    }
    turns.sort_by(|(one, _), (other, _)| one.total_cmp(other));
    turns.into_iter().map(|(_, entry)| entry).collect()
}

pub(super) fn lot(seed: u64, name: &[&str]) -> u64 {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&seed.to_le_bytes());
    for part in name {
        hasher.update(part.as_bytes()).update(&[0]);
    }
    let first = hasher.finalize().as_bytes().first_chunk().copied();
    u64::from_le_bytes(first.unwrap_or_default())
}
