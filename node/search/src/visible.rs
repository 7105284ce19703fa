//! The part of an index that a search may depend on: the claims of the homes that were asked for,
//! up to the time of the search, and for a confined search only those on its subjects.
//!
//! Statistics and guesses follow from this part alone. Otherwise a cluster would count claims
//! twice, and hits and scores would tell which words other claims have.

use crate::filter;
use crate::find::ClaimFinder;
use crate::index::SearchError;
use crate::segment::{HomeCounts, OpenSegment};
use model::search::ClaimSearch;
use model::{Home, RecordId, Stamp};
use std::fmt;
use tantivy::DocId;
use tantivy::query::EnableScoring;

/// What the node knows and the index does not.
#[derive(Clone, Copy)]
pub struct SearchScope<'a> {
    /// Whether this node is to answer for a home.
    pub homes: &'a dyn Fn(Home) -> bool,
    /// Whether a claim was retracted. It is asked only of names of subjects.
    pub is_retracted: &'a dyn Fn(&RecordId) -> bool,
}

impl fmt::Debug for SearchScope<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SearchScope").finish_non_exhaustive()
    }
}

/// The visible claims of one segment.
pub(crate) struct VisiblePart<'a> {
    pub(crate) segment: &'a OpenSegment,
    /// By the number of a home.
    homes: Vec<bool>,
    /// The bits of the last visible stamp, if the segment has later ones.
    until: Option<u64>,
    /// For a confined search, whether each document is on its subjects.
    subjects: Option<Vec<bool>>,
}

impl ClaimFinder {
    /// A part for each segment. Cost: for a confined search, a pass over all documents.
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

    /// The same, whichever home a claim has.
    pub(crate) fn has_in_any_home(&self, document: DocId) -> bool {
        let segment = self.segment;
        (self.subjects.as_ref()).is_none_or(|all| all.get(place(document)) == Some(&true))
            && !segment.reader.is_deleted(document)
            && (self.until).is_none_or(|until| segment.accepted.first(document) <= Some(until))
    }

    /// Whether only homes decide what is visible, so that counts by home hold for other searches.
    pub(crate) fn is_by_homes(&self) -> bool {
        self.until.is_none() && self.subjects.is_none()
    }

    /// The sum over the homes that were asked for.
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
