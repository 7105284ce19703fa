//! Iterates over a segment's matching claims in ascending document order, and scores them.
//!
//! Partial matches are found with MaxScore (Turtle and Flood, 1995). Once the top claims score more
//! than the most common words alone can reach, those words are only checked in claims that contain
//! a rarer word.

use crate::filter::{self, KeyRanges};
use crate::find::ClaimFinder;
use crate::index::SearchError;
use crate::matches::{SearchWord, WordCursor, place_from};
use crate::phrase::search_words;
use crate::ranking::{Bm25Scorer, SCORE_ONE, likeness_score, score_max};
use crate::segment::OpenSegment;
use crate::vectors::{ComparedClaims, WantedLikeness};
use crate::visible::{SearchScope, VisiblePart};
use model::search::{ClaimSearch, SearchWeights};
use tantivy::query::{EnableScoring, Scorer, Weight};
use tantivy::{DocId, DocSet as _, TERMINATED};

/// A search that is ready to run on every segment.
pub(crate) struct PreparedSearch<'a> {
    pub(crate) parts: Vec<VisiblePart<'a>>,
    /// The search words with their weights, lowest weight first.
    words: Vec<(SearchWord<'a>, u32)>,
    likeness: Option<WantedLikeness>,
    conditions: Option<Box<dyn Weight>>,
    keys: Option<KeyRanges>,
    scorer: Bm25Scorer,
}

/// A matching claim with its score. Its visibility has not been checked yet.
#[derive(Clone, Copy)]
pub(crate) struct ScoredClaim {
    pub(crate) document: DocId,
    pub(crate) score: u32,
    /// Whether some search word matched only by a guess (a prefix or typo match).
    pub(crate) is_guess: bool,
    /// The similarity to the search's vector or image, if the claim has a comparable one.
    pub(crate) similarity: Option<f32>,
}

/// One pass over a segment: over the claims that match every word if `is_whole`, otherwise over the
/// partial matches.
pub(crate) struct SegmentWalk<'a> {
    search: &'a PreparedSearch<'a>,
    segment: &'a OpenSegment,
    is_whole: bool,
    words: Vec<(WordCursor, u32)>,
    /// Number of leading entries in `words` that cannot, on their own, put a claim in the top
    /// results.
    weak_words: usize,
    /// The claims with a comparable vector or image, and the current index in them.
    compared: Option<(ComparedClaims<'a>, usize)>,
    conditions: Option<Box<dyn Scorer>>,
    next: DocId,
}

impl ClaimFinder {
    /// Prepares a search and passes it to `act`. Returns `T::default()` instead if a scored search
    /// has neither a usable word nor a usable vector. Without `weights`, they are computed from
    /// this index alone.
    pub(crate) fn prepare<T: Default>(
        &self,
        (search, weights): (&ClaimSearch, Option<&SearchWeights>),
        scope: SearchScope<'_>,
        act: impl FnOnce(&PreparedSearch<'_>) -> Result<T, SearchError>,
    ) -> Result<T, SearchError> {
        let texts = search_words(&search.words);
        let likeness = search.near.as_ref().and_then(WantedLikeness::of);
        if texts.is_empty() && likeness.is_none() && search.is_scored() {
            return Ok(T::default());
        }
        if likeness.is_some() && self.has_too_many_vectors {
            return Err(SearchError::TooManyVectors);
        }
        let weights = match weights.filter(|weights| weights.words.len() == texts.len()) {
            Some(weights) => weights.clone(),
            None if texts.is_empty() => SearchWeights::default(),
            None => crate::weights(search, &self.statistics(search, scope)?),
        };
        let parts = self.visible(search, scope)?;
        let mut words = Vec::new();
        for (text, weight) in texts.iter().zip(&weights.words) {
            let mut word = SearchWord::new(text, weight.matching);
            word.add_sources(&parts, search.is_confined)?;
            if weight.finds_subjects {
                word.add_subjects(&parts, scope)?;
            }
            words.push((word, weight.weight));
        }
        words.sort_by_key(|(_, weight)| *weight);
        let scoring = EnableScoring::disabled_from_searcher(&self.searcher);
        let conditions = filter::conditions(&self.fields, search);
        act(&PreparedSearch {
            parts,
            words,
            likeness,
            conditions: conditions.map(|query| query.weight(scoring)).transpose()?,
            keys: KeyRanges::of(search),
            scorer: Bm25Scorer::new(weights.mean_length),
        })
    }
}

impl PreparedSearch<'_> {
    /// Whether a claim can match without containing every word.
    pub(crate) fn has_partial_matches(&self) -> bool {
        self.words.len() > usize::from(self.likeness.is_none())
    }

    pub(crate) fn walk<'a>(
        &'a self,
        segment: &'a OpenSegment,
        is_whole: bool,
    ) -> Result<SegmentWalk<'a>, SearchError> {
        let conditions = self.conditions.as_ref();
        let conditions = conditions
            .map(|all| all.scorer(&segment.reader, 1.0))
            .transpose()?;
        let mut is_empty = conditions
            .as_ref()
            .is_some_and(|all| all.doc() == TERMINATED);
        let mut words = Vec::new();
        for (word, weight) in self.words.iter().rev() {
            if !is_empty {
                let mut cursor = word.cursor(segment, |_| true)?;
                is_empty = is_whole && cursor.seek(0) == TERMINATED;
                words.insert(0, (cursor, *weight));
            }
        }
        let compared = self
            .likeness
            .as_ref()
            .and_then(|it| segment.vectors.compared(it));
        Ok(SegmentWalk {
            search: self,
            segment,
            is_whole,
            words,
            weak_words: 0,
            compared: compared.map(|claims| (claims, 0)),
            conditions,
            next: if is_empty { TERMINATED } else { 0 },
        })
    }
}

impl SegmentWalk<'_> {
    /// Allows the walk to skip claims that score below `score`.
    pub(crate) fn skip_below(&mut self, score: u32) {
        let mut most = if self.compared.is_some() {
            SCORE_ONE
        } else {
            0
        };
        let weak = self.words.iter().take_while(|(_, weight)| {
            most = most.saturating_add(score_max(*weight));
            most < score
        });
        self.weak_words = weak.count();
    }

    /// Returns the first document at or after `target` that may match by words or vector. When
    /// every word is required, only a result equal to `target` is known to contain them all.
    fn candidate(&mut self, target: DocId) -> DocId {
        let words = self.words.iter_mut();
        if self.is_whole && words.len() > 0 {
            let mut later = words.rev().map(|(word, _)| word.seek(target));
            return later.find(|found| *found > target).unwrap_or(target);
        }
        if words.len() == 0 && self.search.likeness.is_none() {
            let is_over = target >= self.segment.reader.max_doc();
            return if is_over { TERMINATED } else { target };
        }
        let by_word = words
            .skip(self.weak_words)
            .map(|(word, _)| word.seek(target))
            .min();
        let by_likeness = self.compared_from(target).filter(|_| self.weak_words == 0);
        by_word
            .into_iter()
            .chain(by_likeness)
            .min()
            .unwrap_or(TERMINATED)
    }

    /// Advances to the first document at or after `target` that has a comparable vector or image.
    fn compared_from(&mut self, target: DocId) -> Option<DocId> {
        let (claims, at) = self.compared.as_mut()?;
        *at = place_from(claims.documents, *at, target);
        claims.documents.get(*at).copied()
    }

    fn score(&mut self, document: DocId) -> Option<ScoredClaim> {
        let keys = self.search.keys.as_ref();
        if keys.is_some_and(|keys| !keys.contain(self.segment.key(document))) {
            return None;
        }
        let length = self.segment.lengths.fieldnorm_id(document);
        let (mut score, mut matched, mut is_guess) = (0_u32, 0, false);
        for (word, weight) in &mut self.words {
            if word.seek(document) == document {
                let (frequency, is_guessed) = word.frequency();
                score = score.saturating_add(self.search.scorer.score(*weight, frequency, length));
                matched += 1;
                is_guess |= is_guessed;
            }
        }
        if (matched == self.words.len()) != self.is_whole {
            return None;
        }
        let mut similarity = None;
        if let Some(wanted) = &self.search.likeness {
            let has_vector = self.compared_from(document) == Some(document);
            let compared = self.compared.as_ref().filter(|_| has_vector);
            similarity = compared.and_then(|(claims, at)| claims.likeness(*at));
            if matched == 0 && similarity < Some(wanted.least) {
                return None;
            }
            score = score.saturating_add(similarity.map_or(0, likeness_score));
        }
        Some(ScoredClaim {
            document,
            score,
            is_guess,
            similarity,
        })
    }
}

impl Iterator for SegmentWalk<'_> {
    type Item = ScoredClaim;

    fn next(&mut self) -> Option<ScoredClaim> {
        while self.next < TERMINATED {
            let target = self.next;
            self.next = self.candidate(target);
            if let Some(conditions) = self.conditions.as_mut().filter(|_| self.next == target) {
                self.next = match conditions.doc() {
                    before if before < target => conditions.seek(target),
                    found => found,
                };
            }
            if self.next == target {
                self.next += 1;
                if let Some(scored) = self.score(target) {
                    return Some(scored);
                }
            }
        }
        None
    }
}
