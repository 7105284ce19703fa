//! The claims that are visible to a search: those in the requested partitions, up to the time of
//! the search. A confined search sees only the claims on its subjects.
//!
//! Statistics and guesses use only the visible claims. Otherwise a cluster would count claims
//! twice, and hits and scores would leak the words of other claims.

use crate::filter;
use crate::find::ClaimFinder;
use crate::index::SearchError;
use crate::segment::{HomeCounts, OpenSegment};
use model::search::ClaimSearch;
use model::{Home, RecordId, Stamp};
use std::fmt;
use tantivy::DocId;
use tantivy::query::EnableScoring;

/// Callbacks through which a search gets facts that the node has and the index lacks.
#[derive(Clone, Copy)]
pub struct SearchScope<'a> {
    /// Whether this node should search the given partition.
    pub homes: &'a dyn Fn(Home) -> bool,
    /// Whether a claim was taken back, or never counted. Called only for names of subjects and
    /// unembedded claims.
    pub is_withdrawn: &'a dyn Fn(ClaimLocator) -> bool,
}

/// The facts by which a node finds an indexed claim in its store.
#[derive(Clone, Copy, Debug)]
pub struct ClaimLocator {
    /// The claim's [short id](crate::short_id).
    pub short_id: RecordId,
    /// The partition of the claim's subject.
    pub home: Home,
    /// The stamp that the claim had when it was indexed.
    pub accepted: Stamp,
}

impl fmt::Debug for SearchScope<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SearchScope").finish_non_exhaustive()
    }
}

/// The visible claims of one segment.
pub(crate) struct VisiblePart<'a> {
    pub(crate) segment: &'a OpenSegment,
    /// Whether each partition is searched, indexed by partition number.
    homes: Vec<bool>,
    /// The last visible stamp, as bits; `None` if no claim in the segment is too recent.
    until: Option<u64>,
    /// For a confined search, whether each document is on one of the search's subjects.
    subjects: Option<Vec<bool>>,
}

impl ClaimFinder {
    /// Returns the visible part of each segment. For a confined search, this costs a pass over all
    /// documents.
    pub(crate) fn visible(
        &self,
        search: &ClaimSearch,
        scope: SearchScope<'_>,
    ) -> Result<Vec<VisiblePart<'_>>, SearchError> {
        let homes = (0..Home::COUNT).map(|home| Home::from_number(home).is_some_and(scope.homes));
        let homes: Vec<_> = homes.collect();
        let scoring = EnableScoring::disabled_from_searcher(&self.searcher);
        let subjects = search
            .is_confined
            .then(|| filter::subjects(&self.fields, search));
        let subjects = subjects.map(|query| query.weight(scoring)).transpose()?;
        let mut parts = Vec::new();
        for segment in self.segments.iter() {
            let until = search.until.map(Stamp::to_bits);
            let mut part = VisiblePart {
                segment,
                homes: homes.clone(),
                until: until.filter(|until| *until < segment.accepted.max_value()),
                subjects: None,
            };
            if let Some(subjects) = &subjects {
                let visible = part
                    .subjects
                    .insert(vec![false; place(segment.reader.max_doc())]);
                subjects.for_each_no_score(&segment.reader, &mut |documents| {
                    for document in documents {
                        if let Some(is_visible) = visible.get_mut(place(*document)) {
                            *is_visible = true;
                        }
                    }
                })?;
            }
            parts.push(part);
        }
        Ok(parts)
    }
}

impl VisiblePart<'_> {
    pub(crate) fn has(&self, document: DocId) -> bool {
        let is_asked = |home| self.homes.get(home) == Some(&true);
        self.has_in_any_home(document) && self.segment.home(document).is_some_and(is_asked)
    }

    /// Whether a document is visible, ignoring its partition.
    pub(crate) fn has_in_any_home(&self, document: DocId) -> bool {
        let segment = self.segment;
        (self.subjects.as_ref()).is_none_or(|all| all.get(place(document)) == Some(&true))
            && !segment.reader.is_deleted(document)
            && (self.until).is_none_or(|until| segment.accepted.first(document) <= Some(until))
    }

    /// Whether visibility depends only on the partition, so that per-partition counts can be shared
    /// with other searches.
    pub(crate) fn is_by_homes(&self) -> bool {
        self.until.is_none() && self.subjects.is_none()
    }

    /// Sums `counts` over the requested partitions.
    pub(crate) fn sum(&self, counts: &HomeCounts) -> u64 {
        let asked = counts
            .iter()
            .zip(&self.homes)
            .filter(|(_, is_asked)| **is_asked);
        asked.map(|(count, _)| count).sum()
    }
}

pub(crate) fn place(number: u32) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}
