//! Search filters: conditions that a claim must meet, and that do not affect its score.

use crate::schema::{ClaimLink, Fields, key};
use model::Stamp;
use model::search::{ClaimSearch, SubjectPart};
use std::ops::Bound::Included;
use tantivy::Term;
use tantivy::query::{BooleanQuery, Query, RangeQuery, TermQuery};
use tantivy::schema::{Field, IndexRecordOption};

type AnyQuery = Box<dyn Query>;

/// The keys that a search's ranges of ids allow. Both ends of the ranges are in ascending order.
pub(crate) struct KeyRanges(Vec<[u64; 2]>);

impl KeyRanges {
    /// Returns `None` if the search allows every id.
    pub(crate) fn of(search: &ClaimSearch) -> Option<Self> {
        let mut ranges = Vec::from_iter(search.ids.iter().map(|ends| ends.map(|id| key(&id))));
        ranges.sort_unstable();
        ranges.dedup_by(|[_, last], [_, earlier_last]| last <= earlier_last);
        (!ranges.is_empty()).then_some(Self(ranges))
    }

    pub(crate) fn contain(&self, key: u64) -> bool {
        let next = self.0.partition_point(|[_, last]| *last < key);
        self.0.get(next).is_some_and(|[first, _]| *first <= key)
    }
}

/// Builds a query for the claims that pass all filters but [`KeyRanges`]; `None` if there are none.
pub(crate) fn conditions(fields: &Fields, search: &ClaimSearch) -> Option<AnyQuery> {
    let text = |field, text: &str| equal(Term::from_field_text(field, text));
    let later = [search.after.to_bits().saturating_add(1), u64::MAX];
    let all = [
        (!search.subjects.is_empty()).then(|| subjects(fields, search)),
        (search.predicate.as_ref()).map(|name| text(fields.predicate, name.as_str())),
        search.agent.map(|id| text(fields.agent, &id.to_string())),
        search
            .source
            .map(|id| linked(fields, ClaimLink::Source(&id))),
        (search.numbers).map(|ends| between(fields.number, ends, Term::from_field_f64)),
        (search.dates).map(|ends| between(fields.date, ends, Term::from_field_i64)),
        (search.after > Stamp::ZERO).then(|| between(fields.accepted, later, Term::from_field_u64)),
    ];
    let all: Vec<_> = all.into_iter().flatten().collect();
    (!all.is_empty()).then(|| -> AnyQuery { Box::new(BooleanQuery::intersection(all)) })
}

/// Builds a query for the claims on the search's subjects and subject prefixes.
pub(crate) fn subjects(fields: &Fields, search: &ClaimSearch) -> AnyQuery {
    any_of(search.subjects.iter().map(|part| match part {
        SubjectPart::One(subject) => linked(fields, ClaimLink::Subject(subject.as_str())),
        SubjectPart::Beginning(prefix) => {
            let last = format!("{prefix}{}", char::MAX);
            between(
                fields.subject,
                [prefix.as_str(), &last],
                Term::from_field_text,
            )
        }
    }))
}

fn linked(fields: &Fields, link: ClaimLink<'_>) -> AnyQuery {
    equal(Term::from_field_u64(fields.links, link.hash()))
}

fn equal(term: Term) -> AnyQuery {
    Box::new(TermQuery::new(term, IndexRecordOption::Basic))
}

fn between<T>(field: Field, ends: [T; 2], term: fn(Field, T) -> Term) -> AnyQuery {
    let [first, last] = ends.map(|end| Included(term(field, end)));
    Box::new(RangeQuery::new(first, last))
}

fn any_of(queries: impl Iterator<Item = AnyQuery>) -> AnyQuery {
    Box::new(BooleanQuery::union(queries.collect()))
}
