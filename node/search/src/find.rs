//! Finds matching claims and ranks them.

use crate::index::SearchError;
use crate::ranking::{SCORE_ONE, TopQuestions, shown};
use crate::schema::{Fields, short_id};
use crate::segment::OpenSegment;
use crate::visible::{SearchScope, VisiblePart};
use crate::walk::{ScoredClaim, SegmentWalk};
use model::near::{SimilarityQuery, millionths};
use model::search::{ClaimSearch, FoundClaim, SearchRank, SearchWeights};
use model::{Question, Stamp};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use tantivy::Searcher;

/// Number of matches in a segment that are collected and ranked as one batch.
const MATCHES_AT_ONCE: usize = 2_048;
/// Memory limit for the in-memory copies of vectors. It may be exceeded by one segment's vectors.
const VECTOR_BYTES_MAX: usize = 4 << 30;

/// A searchable snapshot of the index. Cheap to clone.
#[derive(Clone)]
pub struct ClaimFinder {
    pub(crate) searcher: Searcher,
    pub(crate) fields: Fields,
    /// The segments, ordered by their newest claim, newest first.
    pub(crate) segments: Arc<[Arc<OpenSegment>]>,
    pub(crate) has_too_many_vectors: bool,
}

/// The top questions of one segment, by their ordinals, which are cheaper to read than names.
type SegmentTop = TopQuestions<[Option<u64>; 2], ScoredClaim>;

/// Ranks the claims of one segment.
struct SegmentRanking<'a> {
    part: &'a VisiblePart<'a>,
    search: &'a ClaimSearch,
    is_whole: bool,
}

impl fmt::Debug for ClaimFinder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClaimFinder").finish_non_exhaustive()
    }
}

impl ClaimFinder {
    /// Creates a snapshot, reusing the unchanged segments of the previous snapshot `before`.
    pub(crate) fn new(
        searcher: Searcher,
        fields: Fields,
        before: Option<&Self>,
    ) -> Result<Self, SearchError> {
        let before = before.filter(|before| !before.has_too_many_vectors);
        let mut segments = Vec::new();
        let mut vector_bytes = 0;
        for reader in searcher.segment_readers() {
            let mut known = before.into_iter().flat_map(|before| before.segments.iter());
            let known = known.find(|known| known.reader.segment_id() == reader.segment_id());
            let segment = match known {
                Some(known) if known.reader.num_docs() == reader.num_docs() => Arc::clone(known),
                known => {
                    let vectors = known.map(|known| Arc::clone(&known.vectors));
                    let none = (vector_bytes > VECTOR_BYTES_MAX).then(Arc::default);
                    Arc::new(OpenSegment::open(reader, fields, vectors.or(none))?)
                }
            };
            vector_bytes += segment.vectors.bytes();
            segments.push(segment);
        }
        segments.sort_by_key(|segment| Reverse(segment.accepted.max_value()));
        Ok(Self {
            searcher,
            fields,
            segments: segments.into(),
            has_too_many_vectors: vector_bytes > VECTOR_BYTES_MAX,
        })
    }

    /// Returns the number of documents in the index.
    pub fn documents(&self) -> u64 {
        self.searcher.num_docs()
    }

    /// Returns an upper bound on the stamps of all indexed claims.
    pub fn latest(&self) -> Stamp {
        let first = self.segments.first();
        first.map_or(Stamp::ZERO, |first| {
            Stamp::from_bits(first.accepted.max_value())
        })
    }

    /// Returns the distinct dimensions of the vectors of the search's model on its subjects. If
    /// every such vector has the dimension of the search's vector, the subjects are not checked.
    ///
    /// # Errors
    ///
    /// [`SearchError`] if the index cannot be read.
    pub fn vector_lengths(
        &self,
        search: &ClaimSearch,
        scope: SearchScope<'_>,
    ) -> Result<BTreeSet<usize>, SearchError> {
        let Some(wanted) = search.vector_length() else {
            return Ok(BTreeSet::new());
        };
        let model = search.near.as_ref().and_then(SimilarityQuery::model);
        let all = self
            .segments
            .iter()
            .flat_map(|it| it.vectors.by_length(model));
        let all: BTreeSet<_> = all.map(|(length, _)| length).collect();
        if all.iter().all(|length| *length == wanted) {
            return Ok(all);
        }
        let confined = ClaimSearch {
            is_confined: !search.subjects.is_empty(),
            ..search.clone()
        };
        let mut lengths = BTreeSet::new();
        for part in self.visible(&confined, scope)? {
            for (length, documents) in part.segment.vectors.by_length(model) {
                lengths.extend(documents.iter().any(|it| part.has(*it)).then_some(length));
            }
        }
        Ok(lengths)
    }

    /// Finds up to `wanted` questions, each with its best-matching claim. Claims that match every
    /// word rank above partial matches. Without words or a vector, the newest come first. The
    /// ranks have [short ids](short_id).
    ///
    /// # Errors
    ///
    /// [`SearchError`] if the index cannot be read, or has too many vectors for a vector search.
    pub fn find(
        &self,
        (search, weights): (&ClaimSearch, Option<&SearchWeights>),
        scope: SearchScope<'_>,
        wanted: usize,
    ) -> Result<Vec<FoundClaim>, SearchError> {
        self.prepare((search, weights), scope, |prepared| {
            let mut top = TopQuestions::new(wanted, None);
            for is_whole in [true, false] {
                let is_due = match is_whole {
                    true => search.below.is_none_or(|below| below.is_whole),
                    false => prepared.has_partial_matches() && top.worst().is_none(),
                };
                for part in prepared.parts.iter().filter(|_| is_due) {
                    let is_newer = |worst: &SearchRank| {
                        !search.is_scored() && worst.time > part.segment.accepted.max_value()
                    };
                    if !top.worst().is_some_and(is_newer) {
                        let ranking = SegmentRanking {
                            part,
                            search,
                            is_whole,
                        };
                        let mut own = SegmentTop::new(wanted, top.worst().copied());
                        ranking.offer_all(prepared.walk(part.segment, is_whole)?, &mut own);
                        ranking.merge(own, &mut top);
                    }
                }
            }
            Ok(top.best_first().map(|(_, found)| found).collect())
        })
    }
}

impl SegmentRanking<'_> {
    /// Adds the segment's top questions to those of all segments.
    fn merge(&self, own: SegmentTop, all: &mut TopQuestions<Question, FoundClaim>) {
        let segment = self.part.segment;
        for (rank, claim) in own.best_first() {
            if all.worst() < Some(&rank)
                && let Some(question) = segment.question(claim.document)
                && let Some(accepted) = segment.accepted.first(claim.document)
            {
                let found = FoundClaim {
                    question: question.clone(),
                    rank,
                    accepted: Stamp::from_bits(accepted),
                    is_guess: claim.is_guess,
                    similarity: claim.similarity.map(|it| millionths(it.into())),
                };
                all.offer(rank, question, found);
            }
        }
    }

    /// Offers the segment's matches to `top`. The newest claim wins a tie, so each batch is
    /// processed in reverse; otherwise every claim would displace the previous one.
    #[expect(clippy::cast_possible_truncation, reason = "it was a whole number")]
    fn offer_all(&self, mut walk: SegmentWalk<'_>, top: &mut SegmentTop) {
        let mut matches = Vec::new();
        loop {
            let worst = top.worst().filter(|worst| worst.is_whole == self.is_whole);
            let least = worst.map_or(0, |worst| (worst.score() * SCORE_ONE as f32) as u32);
            walk.skip_below(least);
            let good = walk.by_ref().filter(|claim| claim.score >= least);
            matches.extend(good.take(MATCHES_AT_ONCE));
            if matches.is_empty() {
                return;
            }
            matches
                .drain(..)
                .rev()
                .for_each(|claim| self.offer(claim, top));
        }
    }

    fn offer(&self, claim: ScoredClaim, top: &mut SegmentTop) {
        let (segment, document) = (self.part.segment, claim.document);
        let times = if self.search.is_scored() {
            &segment.stated
        } else {
            &segment.accepted
        };
        let Some(time) = times.first(document) else {
            return; // the document is a source, not a claim
        };
        let order = (self.is_whole, shown(claim.score).to_bits(), time);
        let order_of = |rank: &SearchRank| (rank.is_whole, rank.score_bits, rank.time);
        let below = self.search.below.as_ref();
        if top.worst().is_some_and(|worst| order < order_of(worst))
            || below.is_some_and(|below| order > order_of(below))
            || !self.part.has(document)
        {
            return;
        }
        let rank = SearchRank {
            is_whole: self.is_whole,
            score_bits: order.1,
            time,
            id: segment.short_id(document),
        };
        if top.worst() < Some(&rank)
            && below.is_none_or(|below| (order, rank.id) < (order_of(below), short_id(&below.id)))
        {
            top.offer(rank, segment.question_ordinals(document), claim);
        }
    }
}
