//! Finds the claims that lack a vector of some model, or that have one from some record.

use crate::find::ClaimFinder;
use crate::index::SearchError;
use crate::schema::{ClaimLink, short_id};
use crate::visible::{ClaimLocator, SearchScope};
use model::RecordId;
use model::record::ModelName;
use model::search::{ClaimSearch, FoundClaim, SearchRank};
use std::collections::BTreeMap;

impl ClaimFinder {
    /// Finds the newest `wanted` claims that pass the filters of `search`, are not retracted, and
    /// have no vector of `model`. With `dimensions`, only vectors of that length count. Costs one
    /// pass over the claims that pass the filters.
    ///
    /// # Errors
    ///
    /// [`SearchError`] if the index cannot be read, or has too many vectors.
    pub fn unembedded(
        &self,
        search: &ClaimSearch,
        model: &ModelName,
        dimensions: Option<u32>,
        scope: SearchScope<'_>,
        wanted: usize,
    ) -> Result<Vec<FoundClaim>, SearchError> {
        if self.has_too_many_vectors {
            return Err(SearchError::TooManyVectors);
        }
        let below = search.below.map(|rank| (rank.time, short_id(&rank.id)));
        self.prepare((search, None), scope, |prepared| {
            let mut newest = BTreeMap::<(u64, RecordId), FoundClaim>::new();
            for part in &prepared.parts {
                let segment = part.segment;
                let mut lacking =
                    Vec::from_iter(prepared.walk(segment, true)?.map(|it| it.document));
                let kept = segment.linked(&[ClaimLink::KeptFromModels.hash()])?;
                lacking.retain(|document| kept.binary_search(document).is_err());
                for (length, embedded) in segment.vectors.by_length(Some(model)) {
                    if dimensions.is_none_or(|it| it as usize == length) {
                        lacking.retain(|document| embedded.binary_search(document).is_err());
                    }
                }
                // In this order, few claims displace one that was taken before.
                for document in lacking.into_iter().rev().filter(|it| part.has(*it)) {
                    let Some(claim) = segment.locator(document) else {
                        continue;
                    };
                    let order = (claim.accepted.to_bits(), claim.short_id);
                    if below.is_none_or(|below| order < below)
                        && (newest.len() < wanted || newest.keys().next() < Some(&order))
                        && !(scope.is_withdrawn)(claim)
                        && let Some(question) = segment.question(document)
                    {
                        let (time, id) = order;
                        let found = FoundClaim {
                            question,
                            rank: SearchRank {
                                is_whole: true,
                                score_bits: 0,
                                time,
                                id,
                            },
                            accepted: claim.accepted,
                            is_guess: false,
                            similarity: None,
                        };
                        newest.insert(order, found);
                    }
                    if newest.len() > wanted {
                        newest.pop_first();
                    }
                }
            }
            Ok(newest.into_values().rev().collect())
        })
    }

    /// Finds the claims that were indexed with the vector of one of these records.
    ///
    /// # Errors
    ///
    /// [`SearchError`] if the index cannot be read.
    pub fn embedded_by(&self, records: &[RecordId]) -> Result<Vec<ClaimLocator>, SearchError> {
        let links = Vec::from_iter(records.iter().map(|id| ClaimLink::Embedding(id).hash()));
        let mut claims = Vec::new();
        for segment in self.segments.iter() {
            let mut documents = segment.linked(&links)?;
            documents.retain(|document| !segment.reader.is_deleted(*document));
            claims.extend(documents.into_iter().filter_map(|it| segment.locator(it)));
        }
        Ok(claims)
    }
}
