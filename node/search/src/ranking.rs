//! Scores claims, and keeps the top questions of a search, each ranked by its best claim.
//!
//! Scores are integers, so their sums do not depend on the order of addition. Claims are collapsed
//! by question during scoring: a question with a million claims takes one slot.

use crate::matches::ONCE;
use model::search::SearchRank;
use std::collections::BTreeMap;
use tantivy::fieldnorm::FieldNormReader;

/// The fixed-point representation of a score of 1. Any score up to 1,024 converts exactly to `f32`.
pub(crate) const SCORE_ONE: u32 = 1 << 14;
/// BM25's `k1` (term frequency saturation) and `b` (length normalisation), with Anserini's
/// defaults.
const SATURATION: f32 = 0.9;
const LENGTH_SHARE: f32 = 0.4;

/// A BM25 scorer for a given mean claim length.
pub(crate) struct Bm25Scorer {
    /// Length normalisation terms, indexed by the one-byte code of a claim's length.
    norms: Vec<f32>,
}

impl Bm25Scorer {
    pub(crate) fn new(mean_length: u32) -> Self {
        let norm = |code| {
            let length = FieldNormReader::id_to_fieldnorm(code) as f32 / mean_length.max(1) as f32;
            SATURATION * (1.0 - LENGTH_SHARE + LENGTH_SHARE * length) * ONCE as f32
        };
        Self {
            norms: (0..=u8::MAX).map(norm).collect(),
        }
    }

    /// Returns one word's contribution to a claim's score. It is always below [`score_max`].
    pub(crate) fn score(&self, weight: u32, frequency: u32, length_code: u8) -> u32 {
        let norm = self
            .norms
            .get(usize::from(length_code))
            .copied()
            .unwrap_or_default();
        let frequency = frequency as f32;
        whole(weight as f32 * (SATURATION + 1.0) * frequency / (frequency + norm))
    }
}

pub(crate) fn score_max(weight: u32) -> u32 {
    whole(weight as f32 * (SATURATION + 1.0)).saturating_add(1)
}

/// Converts a similarity to its contribution to a score.
pub(crate) fn likeness_score(likeness: f32) -> u32 {
    whole(likeness.clamp(0.0, 1.0) * SCORE_ONE as f32)
}

/// Converts a fixed-point score to the float that nodes exchange.
pub(crate) fn shown(score: u32) -> f32 {
    score as f32 / SCORE_ONE as f32
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "the fraction is meant to go"
)]
fn whole(number: f32) -> u32 {
    number as u32
}

/// The highest-ranked questions seen so far, each known by a `Key` and with its best `Claim`.
pub(crate) struct TopQuestions<Key, Claim> {
    wanted: usize,
    by_rank: BTreeMap<SearchRank, (Key, Claim)>,
    by_question: BTreeMap<Key, SearchRank>,
    worst: Option<SearchRank>,
}

impl<Key: Clone + Ord, Claim> TopQuestions<Key, Claim> {
    /// Makes room for `wanted` questions that rank above `floor`.
    pub(crate) fn new(wanted: usize, floor: Option<SearchRank>) -> Self {
        Self {
            wanted,
            by_rank: BTreeMap::new(),
            by_question: BTreeMap::new(),
            worst: floor,
        }
    }

    /// Returns the rank that a claim has to beat, or `None` while any claim is kept.
    pub(crate) fn worst(&self) -> Option<&SearchRank> {
        self.worst.as_ref()
    }

    /// Keeps a claim if it is the best one for its question and ranks among the top results.
    pub(crate) fn offer(&mut self, rank: SearchRank, question: Key, claim: Claim) {
        if self.by_question.get(&question).max(self.worst()) >= Some(&rank) {
            return;
        }
        if let Some(before) = self.by_question.insert(question.clone(), rank) {
            self.by_rank.remove(&before);
        }
        self.by_rank.insert(rank, (question, claim));
        if self.by_rank.len() > self.wanted
            && let Some((_, (last, _))) = self.by_rank.pop_first()
        {
            self.by_question.remove(&last);
        }
        if self.by_rank.len() == self.wanted {
            self.worst = self.by_rank.keys().next().copied();
        }
    }

    pub(crate) fn best_first(self) -> impl Iterator<Item = (SearchRank, Claim)> {
        let best_first = self.by_rank.into_iter().rev();
        best_first.map(|(rank, (_, claim))| (rank, claim))
    }
}
