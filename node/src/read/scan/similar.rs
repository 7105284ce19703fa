//! Finds this node's questions with claims similar to a vector or an image.
//!
//! The text index holds compressed vectors, and claims newer than its last commit are read from the
//! log. Both only yield candidates: the coordinator reads the claims and computes their exact
//! similarity ([`SimilarityQuery::likeness`]).

use crate::read::scan::ScanError;
use crate::store::text_index::TextIndex;
use model::near::SimilarityQuery;
use model::record::{Predicate, Subject};
use model::search::{ClaimSearch, QuestionScope};
use model::{Question, Stamp};
use proto::HomeSet;
use search::SearchScope;
use std::collections::BTreeSet;
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::StoreReader;
use storage::stored::StoredRecord;

/// Maximum number of questions that one similarity search returns.
pub(crate) const FOUND_MAX: usize = 1_024;
/// Maximum number of unindexed claims that a search reads from the log: about 200 ms of work with
/// 768 dimensions.
const TAIL_CLAIMS_MAX: usize = 4_096;

/// Returns the `wanted` questions with the most similar claims in the given partitions, in question
/// order. Scans all indexed vectors, and reads every unindexed claim with a vector or image.
pub(crate) fn nearest_questions(
    (reader, index): (&StoreReader, Option<&TextIndex>),
    (near, scope): (&SimilarityQuery, &QuestionScope),
    (homes, wanted): (&HomeSet, usize),
) -> Result<BTreeSet<Question>, ScanError> {
    let wanted = wanted.min(FOUND_MAX);
    let indexed = index.and_then(|index| index.claims().ok());
    let mut found = Vec::new();
    let mut take = |record: StoredRecord| {
        let measured = measured(&record, near).filter(|_| homes.contains(record.home()));
        found.extend(measured.filter(|(_, question)| scope.contains(question)));
    };
    let referring = (ReferenceAnchor::LIKENESS, ReferenceKind::Likeness);
    let from = indexed
        .as_ref()
        .map_or(LogPosition::START, |indexed| indexed.end);
    let tail =
        reader.visit_first_referring(referring, from, Stamp::MAX, TAIL_CLAIMS_MAX, &mut take);
    if tail?.is_cut {
        return Err(ScanError::LoadingVectors);
    }
    if let Some(indexed) = indexed {
        let search = ClaimSearch {
            near: Some(near.clone()),
            subjects: scope.subjects.clone(),
            predicate: scope.predicate.clone(),
            ..ClaimSearch::default()
        };
        let scope = SearchScope {
            homes: &|home| homes.contains(home),
            is_retracted: &|_| false,
        };
        let best = indexed.finder.find((&search, None), scope, wanted);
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
    let likeness = near
        .likeness_of_stored(claim)
        .filter(|_| near.fits(claim))?;
    let question = Question {
        subject: Subject::new(claim.subject.as_str()).ok()?,
        predicate: Predicate::new(claim.predicate.as_str()).ok()?,
    };
    Some((likeness as f32 / 1e6, question))
}
