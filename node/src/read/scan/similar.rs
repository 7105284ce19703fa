//! Finds the questions of this node with claims that are like a vector or an image.
//!
//! The text index has small copies of the vectors, and the claims that came since its last commit
//! are read from the log. Both only say where to look: the coordinator reads the claims and
//! measures them exactly ([`SimilarityQuery::likeness`]).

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

/// The most questions that one search finds: those with the nearest claims.
pub(crate) const FOUND_MAX: usize = 1_024;
/// The most claims that a search reads from the log: with 768 elements, in a fifth of a second.
const TAIL_CLAIMS_MAX: usize = 4_096;

/// The `wanted` questions of these homes with the claims that are nearest, ascending. Cost: a pass
/// over all copies, and a read of the claims with a vector or an image that the index lacks.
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

/// The likeness and the question of a claim that is near enough.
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
