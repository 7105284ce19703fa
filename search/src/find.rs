//! Finding claims, the best first.

use crate::columns::SegmentColumns;
use crate::index::SearchError;
use crate::query::AnyQuery;
use crate::ranking::{ClaimRank, TopQuestions};
use crate::schema::Fields;
use model::search::{ClaimSearch, FoundClaim};
use model::{Home, RecordId, Stamp};
use std::cmp::Reverse;
use std::fmt;
use std::sync::Arc;
use tantivy::query::EnableScoring;
use tantivy::schema::Value as _;
use tantivy::{DocAddress, DocId, Searcher, TantivyDocument};

/// How many matches of a segment are gathered before they are ranked.
const MATCHES_AT_ONCE: usize = 4_096;

/// One state of an index. Cheap to clone.
#[derive(Clone)]
pub struct ClaimFinder {
    pub(crate) searcher: Searcher,
    pub(crate) fields: Fields,
    /// In the order of the searcher's segments.
    columns: Arc<[SegmentColumns]>,
}

impl fmt::Debug for ClaimFinder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClaimFinder").finish_non_exhaustive()
    }
}

impl ClaimFinder {
    pub(crate) fn new(searcher: Searcher, fields: Fields) -> Result<Self, SearchError> {
        let columns = searcher.segment_readers().iter().map(SegmentColumns::open);
        Ok(Self {
            columns: columns.collect::<Result<_, _>>()?,
            searcher,
            fields,
        })
    }

    /// How many documents there are.
    pub fn documents(&self) -> u64 {
        self.searcher.num_docs()
    }

    /// The `wanted` questions in these homes with the claims that fit best: with every word before
    /// others. Without words the latest come first.
    ///
    /// # Errors
    ///
    /// [`SearchError`].
    pub fn find(
        &self,
        search: &ClaimSearch,
        homes: &dyn Fn(Home) -> bool,
        wanted: usize,
    ) -> Result<Vec<FoundClaim>, SearchError> {
        let clauses = self.clauses(search)?;
        let scoring = clauses.scoring(&self.searcher);
        let mut top = TopQuestions::new(wanted);
        self.rank((&clauses.with_all_words(), scoring), true, homes, &mut top)?;
        if top.worst().is_none()
            && let Some(query) = clauses.with_some_words()
        {
            self.rank((&query, scoring), false, homes, &mut top)?;
        }
        let best = top.best_first();
        best.filter_map(|rank| self.found(rank).transpose())
            .collect()
    }

    /// Offers the claims of a query to `top`.
    ///
    /// Of equal claims the latest wins. So segments, and batches of their matches, are gone over
    /// backwards in time: else each claim would take the place of the one before.
    fn rank(
        &self,
        (query, scoring): (&AnyQuery, EnableScoring<'_>),
        is_whole: bool,
        homes: &dyn Fn(Home) -> bool,
        top: &mut TopQuestions,
    ) -> Result<(), SearchError> {
        let weight = query.weight(scoring)?;
        let mut segments: Vec<_> = (0..).zip(self.columns.iter()).collect();
        segments.sort_by_key(|(_, columns)| Reverse(columns.accepted.max_value()));
        let mut matches = Vec::new();
        for (number, columns) in segments {
            let segment = self.searcher.segment_reader(number);
            let mut threshold = score_to_beat(top);
            let mut offer = |matches: &mut Vec<(DocId, f32)>| {
                for (document, score) in matches.drain(..).rev() {
                    let rank = ClaimRank {
                        is_whole,
                        score: thousandths(score),
                        accepted: columns.accepted.first(document).unwrap_or(0),
                        at: DocAddress::new(number, document),
                    };
                    if Some(rank) > top.worst()
                        && !segment.is_deleted(document)
                        && columns.home(document).is_some_and(homes)
                        && let Some(question) = columns.question_hash.first(document)
                    {
                        top.offer(question, rank);
                    }
                }
                score_to_beat(top)
            };
            weight.for_each_pruning(threshold, segment, &mut |document, score| {
                matches.push((document, score));
                if matches.len() == MATCHES_AT_ONCE {
                    threshold = offer(&mut matches);
                }
                threshold
            })?;
            offer(&mut matches);
        }
        Ok(())
    }

    fn found(&self, rank: ClaimRank) -> Result<Option<FoundClaim>, SearchError> {
        let columns = self.columns(rank.at);
        let question = columns.and_then(|columns| columns.question(rank.at.doc_id));
        let document: TantivyDocument = self.searcher.doc(rank.at)?;
        let id = document.get_first(self.fields.id);
        let id = id.and_then(|value| value.as_bytes()?.try_into().ok());
        Ok(question.zip(id).map(|(question, id)| FoundClaim {
            question,
            id: RecordId(id),
            is_whole: rank.is_whole,
            score: rank.score as f32 / 1e3,
            accepted: Stamp::from_bits(rank.accepted),
        }))
    }

    pub(crate) fn columns(&self, at: DocAddress) -> Option<&SegmentColumns> {
        self.columns.get(usize::try_from(at.segment_ord).ok()?)
    }
}

#[expect(clippy::cast_possible_truncation, reason = "scores are small")]
fn thousandths(score: f32) -> u32 {
    (score * 1e3 + 0.5) as u32
}

/// Claims with this score or less cannot be among the best. One that ties with the last still can.
fn score_to_beat(top: &TopQuestions) -> f32 {
    top.worst()
        .map_or(f32::MIN, |worst| (worst.score as f32 - 1.0) / 1e3)
}
