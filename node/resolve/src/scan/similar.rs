//! Finds this node's questions with claims similar to a vector or an image.
//!
//! The text index holds compressed vectors, and claims newer than its last commit are read from the
//! log. Both only yield candidates: the coordinator reads the claims and computes their exact
//! similarity ([`SimilarityQuery::likeness`]).

use crate::scan::ScanError;
use crate::scan::hints::question_of;
use model::near::SimilarityQuery;
use model::record::Embedding;
use model::search::{ClaimSearch, FoundClaim, QuestionScope};
use model::{Home, Question, Stamp};
use plans::ReadError;
use proto::HomeSet;
use std::collections::BTreeSet;
use std::fmt::Debug;
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{IdLookup, StoreReader};
use storage::stored::StoredRecord;

/// Maximum number of questions that one similarity search returns.
pub const FOUND_MAX: usize = 1_024;
/// Maximum number of unindexed claims that a search reads from the log: about 200 ms of work with
/// 768 dimensions.
const TAIL_CLAIMS_MAX: usize = 4_096;

/// An index of the claims' vectors, which follows the log.
pub trait VectorIndex: Debug + Send + Sync {
    /// The state of the index at its last commit; `None` if it cannot be searched now.
    fn committed(&self) -> Option<Box<dyn IndexedVectors>>;
}

/// The vectors in a [`VectorIndex`] at one time.
pub trait IndexedVectors {
    /// The position in the log of the first record that is not indexed.
    fn end(&self) -> LogPosition;

    /// Finds the `wanted` best claims in these partitions.
    fn nearest(
        &self,
        search: &ClaimSearch,
        homes: &HomeSet,
        wanted: usize,
    ) -> Result<Vec<FoundClaim>, ReadError>;
}

/// Returns the `wanted` questions with the most similar claims in the given partitions, in question
/// order. Scans all indexed vectors, and reads every unindexed claim with a vector or image.
pub(crate) fn nearest_questions(
    (reader, index): (&StoreReader, Option<&dyn VectorIndex>),
    (near, scope): (&SimilarityQuery, &QuestionScope),
    (homes, wanted): (&HomeSet, usize),
) -> Result<BTreeSet<Question>, ScanError> {
    let wanted = wanted.min(FOUND_MAX);
    let indexed = index.and_then(|index| index.committed());
    let mut found = Vec::new();
    let mut take = |record: StoredRecord| {
        let measured = measured(&record, near).filter(|_| homes.contains(record.home()));
        found.extend(measured.filter(|(_, question)| scope.contains(question)));
    };
    let referring = (ReferenceAnchor::LIKENESS, ReferenceKind::Likeness);
    let from = indexed
        .as_ref()
        .map_or(LogPosition::START, |indexed| indexed.end());
    let tail =
        reader.visit_first_referring(referring, from, Stamp::MAX, TAIL_CLAIMS_MAX, &mut take);
    if tail?.is_cut {
        return Err(ScanError::LoadingVectors);
    }
    if near.model().is_some() {
        let mut added = measured_embeddings(reader, near, from)?;
        added.retain(|(_, it)| homes.contains(Home::of(&it.subject)) && scope.contains(it));
        found.extend(added);
    }
    if let Some(indexed) = indexed {
        let search = ClaimSearch {
            near: Some(near.clone()),
            subjects: scope.subjects.clone(),
            predicate: scope.predicate.clone(),
            ..ClaimSearch::default()
        };
        let best = indexed.nearest(&search, homes, wanted);
        let best = best.map_err(ScanError::Search)?.into_iter();
        found.extend(best.map(|claim| (claim.rank.score(), claim.question)));
    }
    found.sort_by(|(one, _), (other, _)| other.total_cmp(one));
    let mut nearest = BTreeSet::new();
    for (_, question) in found {
        if nearest.len() < wanted {
            nearest.insert(question);
        }
    }
    Ok(nearest)
}

/// Returns a claim's similarity and question, or `None` if it is not similar enough.
fn measured(record: &StoredRecord, near: &SimilarityQuery) -> Option<(f32, Question)> {
    let claim = &record.assertion()?.body;
    let similarity = near
        .likeness_of_stored(claim)
        .filter(|_| near.fits(claim))?;
    Some((similarity as f32 / 1e6, question_of(record)?))
}

/// Returns the similarity and question of each embedding after `from` that is similar enough.
fn measured_embeddings(
    reader: &StoreReader,
    near: &SimilarityQuery,
    from: LogPosition,
) -> Result<Vec<(f32, Question)>, ScanError> {
    let mut targets = Vec::new();
    let mut take = |record: StoredRecord| {
        if let Some(added) = record
            .view::<Embedding>()
            .filter(|it| near.fits_embedding(it))
        {
            let similarity = near.similarity_of_embedding(&added).unwrap_or(0);
            targets.push((similarity as f32 / 1e6, added.target, added.subject));
        }
    };
    let referring = (ReferenceAnchor::LIKENESS, ReferenceKind::Embedding);
    let tail =
        reader.visit_first_referring(referring, from, Stamp::MAX, TAIL_CLAIMS_MAX, &mut take);
    if tail?.is_cut {
        return Err(ScanError::LoadingVectors);
    }
    let mut found = Vec::new();
    for (similarity, target, subject) in targets {
        if let IdLookup::Found(claim) = reader.get(&target)? {
            let question = question_of(&claim).filter(|it| it.subject == subject);
            found.extend(question.map(|question| (similarity, question)));
        }
    }
    Ok(found)
}
