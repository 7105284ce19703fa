//! The learned model of author reliability.

use super::LearningMethod;
use super::arithmetic::narrow;
use super::calibration::CalibrationCurve;
use super::pools::AuthorFooting;
use super::tables::ConfusionTables;
use crate::AgentId;
use crate::lens::Millionths;
use std::collections::BTreeMap;

/// An author's track record, such as "agrees in 90 of 100".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AuthorRecord {
    /// How often the author stated the gold value, or the winner if there is no gold. A tie is not
    /// a win.
    pub agrees: u32,
    /// Number of the author's statements that could be compared with gold or with other voices.
    pub of: u32,
    /// The author's results against gold standards alone; `None` if none checked it.
    pub checked: Option<GoldRecord>,
    /// The author's weight in a vote.
    pub weight: Millionths,
}

/// How an author has done against gold standards: "right in 27 of 30".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GoldRecord {
    /// How often the author stated the gold value.
    pub right: u32,
    /// Number of the author's statements that have a gold standard; at least one.
    pub of: u32,
}

/// The learned weight of each author, overall and for specific predicates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReliabilityModel {
    pub(super) method: LearningMethod,
    /// The weight of an author that is not listed.
    pub(super) newcomer: Millionths,
    /// The authors, sorted by id. An author's number is its index here.
    pub(super) authors: Vec<LearnedAuthor>,
    /// Predicate-specific results, for the predicates that have any.
    pub(super) predicates: BTreeMap<String, LearnedPredicate>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LearnedAuthor {
    pub(super) id: AgentId,
    pub(super) record: AuthorRecord,
    pub(super) bloc: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct LearnedPredicate {
    /// Track records of the authors judged by this predicate's gold standards, sorted by author
    /// number.
    pub(super) records: Vec<(u32, AuthorRecord)>,
    pub(super) tables: Option<ConfusionTables>,
    /// Converts an answer's odds to a probability. The odds come from the predicate's confusion
    /// tables if it has any, or else from the weighted vote.
    pub(super) curve: Option<CalibrationCurve>,
}

impl ReliabilityModel {
    /// An author's track record on `predicate` if gold standards judged it there, else over all
    /// predicates. `None` for an unknown author.
    pub fn record(&self, author: &AgentId, predicate: &str) -> Option<AuthorRecord> {
        let (number, author) = self.find(author)?;
        let predicate = self.predicates.get(predicate);
        let own = predicate.and_then(|predicate| predicate.record(number));
        Some(own.unwrap_or(author.record))
    }

    /// Every author with its record over all predicates, in the order of their ids.
    pub fn authors(&self) -> impl Iterator<Item = (AgentId, AuthorRecord)> {
        self.authors.iter().map(|author| (author.id, author.record))
    }

    /// The [comparison keys](crate::comparison::comparison_key) of the values that the model stores
    /// for `predicate`; `None` if the model has no entry for it.
    pub fn labels(&self, predicate: &str) -> Option<&[String]> {
        let tables = &self.predicates.get(predicate)?.tables;
        Some(tables.as_ref().map_or(&[], |tables| &tables.labels))
    }

    /// The leader of this author's bloc; `None` if the author neither copies nor is copied.
    pub fn bloc(&self, author: &AgentId) -> Option<AgentId> {
        let leader = self.find(author)?.1.bloc.checked_sub(1)?;
        Some(self.authors.get(leader as usize)?.id)
    }

    pub(super) fn find(&self, id: &AgentId) -> Option<(u32, &LearnedAuthor)> {
        // Comparing numbers is several times as fast as comparing bytes.
        let start = |id: &AgentId| id.0.first_chunk().copied().map(u64::from_be_bytes);
        let wanted = start(id);
        let order = |author: &LearnedAuthor| {
            let order = start(&author.id).cmp(&wanted);
            order.then_with(|| author.id.cmp(id))
        };
        let place = self.authors.binary_search_by(order).ok()?;
        Some((narrow(place), self.authors.get(place)?))
    }
}

impl LearnedAuthor {
    pub(super) fn footing(&self) -> AuthorFooting {
        AuthorFooting {
            checks: self.record.of.into(),
            bloc: self.bloc,
        }
    }
}

impl LearnedPredicate {
    pub(super) fn record(&self, author: u32) -> Option<AuthorRecord> {
        let place = self.records.binary_search_by_key(&author, |own| own.0);
        Some(self.records.get(place.ok()?)?.1)
    }
}
