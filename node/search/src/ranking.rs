//! Scores, and the best questions of a search, each by its best claim.
//!
//! Scores are integers, so that their sums do not depend on an order. Claims are collapsed by
//! question while they are scored: a question with a million claims takes one place.

use crate::matches::ONCE;
use model::search::SearchRank;
use std::collections::BTreeMap;
use tantivy::DocId;
use tantivy::fieldnorm::FieldNormReader;

/// The score that is shown as 1. Any score up to 1,024 is exact as a float.
pub(crate) const SCORE_ONE: u32 = 1 << 14;
/// The parameters of BM25, as Anserini has them: how fast repetitions stop to count, and how much
/// the length of a claim does.
const SATURATION: f32 = 0.9;
const LENGTH_SHARE: f32 = 0.4;

/// BM25 for claims of a mean length.
pub(crate) struct Bm25Scorer {
    /// By the code of a claim's length.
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

    /// What a word of this weight adds to the score of a claim. It is below [`score_max`].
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

/// What a cosine adds to a score.
pub(crate) fn likeness_score(likeness: f32) -> u32 {
    whole(likeness.clamp(0.0, 1.0) * SCORE_ONE as f32)
}

/// A score as nodes exchange it.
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

/// A claim among the best.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RankedClaim {
    pub(crate) question_hash: u64,
    /// Its segment's place in the finder, and its document.
    pub(crate) at: (usize, DocId),
    pub(crate) is_guess: bool,
}

/// The best questions so far.
pub(crate) struct TopQuestions {
    wanted: usize,
    by_rank: BTreeMap<SearchRank, RankedClaim>,
    by_question: BTreeMap<u64, SearchRank>,
    /// The last of all, once there are enough.
    worst: Option<SearchRank>,
}

impl TopQuestions {
    pub(crate) fn new(wanted: usize) -> Self {
        Self {
            wanted,
            by_rank: BTreeMap::new(),
            by_question: BTreeMap::new(),
            worst: None,
        }
    }

    /// The rank that a claim has to beat; none while there is room.
    pub(crate) fn worst(&self) -> Option<&SearchRank> {
        self.worst.as_ref()
    }

    /// Takes a claim if it is the best of its question, and that is among the best.
    pub(crate) fn offer(&mut self, rank: SearchRank, claim: RankedClaim) {
        if self.by_question.get(&claim.question_hash).max(self.worst()) >= Some(&rank) {
            return;
        }
        if let Some(before) = self.by_question.insert(claim.question_hash, rank) {
            self.by_rank.remove(&before);
        }
        self.by_rank.insert(rank, claim);
        if self.by_rank.len() > self.wanted
            && let Some((_, last)) = self.by_rank.pop_first()
        {
            self.by_question.remove(&last.question_hash);
        }
        if self.by_rank.len() == self.wanted {
            self.worst = self.by_rank.keys().next().copied();
        }
    }

    pub(crate) fn best_first(self) -> impl Iterator<Item = (SearchRank, RankedClaim)> {
        self.by_rank.into_iter().rev()
    }
}
