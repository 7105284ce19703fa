//! What was learned.

use super::LearningMethod;
use super::arithmetic::narrow;
use super::calibration::CalibrationCurve;
use super::pools::AuthorFooting;
use super::tables::ConfusionTables;
use crate::AgentId;
use crate::lens::Millionths;
use std::collections::BTreeMap;

/// How an author has done: "agrees in 90 of 100".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AuthorRecord {
    /// How often it stated the gold value, or without gold the one that wins. A tie is no win.
    pub agrees: u32,
    /// How many of its statements could be compared, with gold or with other voices.
    pub of: u32,
    /// The part of them that gold standards have checked, if there is any.
    pub checked: Option<GoldRecord>,
    /// What its word weighs in a vote.
    pub weight: Millionths,
}

/// How an author has done against gold standards: "right in 27 of 30".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GoldRecord {
    /// How often it stated the gold value.
    pub right: u32,
    /// How many of its statements have a gold standard; at least one.
    pub of: u32,
}

/// The reliability of authors.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReliabilityModel {
    pub(super) method: LearningMethod,
    /// The weight of an author that is not listed.
    pub(super) newcomer: Millionths,
    /// In the order of their ids. An author's number is its place here.
    pub(super) authors: Vec<LearnedAuthor>,
    /// The predicates of which more is known.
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
    /// Of the authors that its gold has judged, by ascending number.
    pub(super) records: Vec<(u32, AuthorRecord)>,
    pub(super) tables: Option<ConfusionTables>,
    /// For the odds of the tables if there are any, else for those of the vote.
    pub(super) curve: Option<CalibrationCurve>,
}

impl ReliabilityModel {
    /// The record of an author: on this predicate if gold has judged it there, else on all.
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

    /// The [comparison keys](crate::comparison::comparison_key) of the values that it holds of a
    /// predicate; `None` if it does not name the predicate.
    pub fn labels(&self, predicate: &str) -> Option<&[String]> {
        let tables = &self.predicates.get(predicate)?.tables;
        Some(tables.as_ref().map_or(&[], |tables| &tables.labels))
    }

    /// The author that leads the bloc of this one, if it copies or is copied.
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
