//! A search as queries of the index.

use crate::find::ClaimFinder;
use crate::index::SearchError;
use crate::schema::key;
use crate::variants::WordVariant;
use crate::visible::VisiblePart;
use crate::words;
use model::Stamp;
use model::search::{ClaimSearch, SubjectPart};
use std::collections::BTreeSet;
use std::ops::Bound::Included;
use tantivy::collector::TopDocs;
use tantivy::query::{
    AllQuery, BooleanQuery, BoostQuery, ConstScoreQuery, EnableScoring, InvertedIndexRangeQuery,
    Query, RangeQuery, TermQuery,
};
use tantivy::schema::{Field, IndexRecordOption};
use tantivy::{Searcher, Term};

/// The most words that are looked for; others are passed over.
const WORDS_MAX: usize = 16;
/// The most sources whose claims a word finds.
const SOURCES_MAX: usize = 64;
/// The weight of a word in a note.
const AS_NOTE: f32 = 0.5;
/// The score of a word in the source.
const AS_SOURCE: f32 = 1.0;

pub(crate) type AnyQuery = Box<dyn Query>;

/// The parts of a search.
pub(crate) struct SearchClauses<'a> {
    /// What a confined search for words may depend on.
    visible: Option<VisiblePart<'a>>,
    /// They have to hold, and add nothing to a score.
    filters: Vec<AnyQuery>,
    /// One for each word.
    words: Vec<AnyQuery>,
}

impl SearchClauses<'_> {
    /// Where the weights of words come from.
    pub(crate) fn scoring<'s>(&'s self, searcher: &'s Searcher) -> EnableScoring<'s> {
        match &self.visible {
            Some(visible) => EnableScoring::enabled_from_statistics_provider(visible, searcher),
            None => EnableScoring::enabled_from_searcher(searcher),
        }
    }

    /// Claims with every word.
    pub(crate) fn with_all_words(&self) -> AnyQuery {
        all_of(copies(&self.filters).chain(copies(&self.words)))
    }

    /// Claims with any of the words, if there are several.
    pub(crate) fn with_some_words(&self) -> Option<AnyQuery> {
        let some = (self.words.len() > 1).then(|| any_of(copies(&self.words)))?;
        Some(all_of(copies(&self.filters).chain([some])))
    }
}

impl ClaimFinder {
    pub(crate) fn clauses(&self, search: &ClaimSearch) -> Result<SearchClauses<'_>, SearchError> {
        let words = words::words(&search.words);
        let visible = (search.is_confined && !words.is_empty())
            .then(|| VisiblePart::of(self, self.subjects(search).as_ref()))
            .transpose()?;
        let words = words.iter().take(WORDS_MAX);
        let words = words.map(|word| self.clause(word, visible.as_ref()));
        Ok(SearchClauses {
            filters: self.filters(search),
            words: words.collect::<Result<_, _>>()?,
            visible,
        })
    }

    /// Claims on the subjects that a search names.
    fn subjects(&self, search: &ClaimSearch) -> AnyQuery {
        any_of(search.subjects.iter().map(|part| {
            let last = match part {
                SubjectPart::One(subject) => subject.to_string(),
                SubjectPart::Beginning(prefix) => format!("{prefix}{}", char::MAX),
            };
            between(
                self.fields.subject,
                [part.text(), &last],
                Term::from_field_text,
            )
        }))
    }

    fn filters(&self, search: &ClaimSearch) -> Vec<AnyQuery> {
        let fields = self.fields;
        let ids = search.ids.iter().map(|ends| -> AnyQuery {
            let [first, last] = ends.map(|id| Term::from_field_u64(fields.key, key(&id)));
            if first == last {
                Box::new(TermQuery::new(first, IndexRecordOption::Basic))
            } else {
                Box::new(InvertedIndexRangeQuery::new(
                    Included(first),
                    Included(last),
                ))
            }
        });
        let is_of_any_time = search.after == Stamp::ZERO && search.until.is_none();
        let accepted = [
            search.after.to_bits().saturating_add(1),
            search.until.unwrap_or(Stamp::MAX).to_bits(),
        ];
        let filters = [
            (!search.ids.is_empty()).then(|| any_of(ids)),
            (!search.subjects.is_empty()).then(|| self.subjects(search)),
            search
                .predicate
                .as_ref()
                .map(|name| equal(fields.predicate, name.as_str())),
            search.agent.map(|id| equal(fields.agent, &id.to_string())),
            search
                .source
                .map(|id| equal(fields.source, &id.to_string())),
            search
                .numbers
                .map(|ends| between(fields.number, ends, Term::from_field_f64)),
            search
                .dates
                .map(|ends| between(fields.date, ends, Term::from_field_i64)),
            (!is_of_any_time).then(|| between(fields.accepted, accepted, Term::from_field_u64)),
        ];
        let filters = filters.into_iter().flatten();
        filters.map(|filter| scored(filter, 0.0)).collect()
    }

    /// Claims with a word or with one that may stand for it, and those whose source has it.
    fn clause(
        &self,
        word: &str,
        visible: Option<&VisiblePart<'_>>,
    ) -> Result<AnyQuery, SearchError> {
        let mut claims = Vec::new();
        let mut sources = Vec::new();
        let mut found_sources = Vec::new();
        for WordVariant { term, weight } in self.variants(word, visible)? {
            if term.field() == self.fields.source_words {
                match visible {
                    Some(visible) => found_sources.extend(visible.with_term(&term)?),
                    None => sources.push(weighed(term, weight)),
                }
            } else if term.field() == self.fields.notes {
                claims.push(weighed(term, weight * AS_NOTE));
            } else {
                claims.push(weighed(term, weight));
            }
        }
        if !sources.is_empty() {
            let best = TopDocs::with_limit(SOURCES_MAX).order_by_score();
            let best = self.searcher.search(&any_of(sources), &best)?;
            found_sources.extend(best.into_iter().map(|(_, at)| at));
        }
        let mut seen = BTreeSet::new();
        found_sources.retain(|at| seen.insert(*at));
        for at in found_sources.into_iter().take(SOURCES_MAX) {
            let id = self
                .columns(at)
                .and_then(|columns| columns.source(at.doc_id));
            claims.extend(id.map(|id| scored(equal(self.fields.source, &id), AS_SOURCE)));
        }
        Ok(any_of(claims))
    }
}

pub(crate) fn equal(field: Field, text: &str) -> AnyQuery {
    let term = Term::from_field_text(field, text);
    Box::new(TermQuery::new(term, IndexRecordOption::Basic))
}

fn between<T>(field: Field, ends: [T; 2], term: fn(Field, T) -> Term) -> AnyQuery {
    let [first, last] = ends.map(|end| Included(term(field, end)));
    Box::new(RangeQuery::new(first, last))
}

fn weighed(term: Term, weight: f32) -> AnyQuery {
    let query = TermQuery::new(term, IndexRecordOption::WithFreqs);
    Box::new(BoostQuery::new(Box::new(query), weight))
}

fn scored(query: AnyQuery, score: f32) -> AnyQuery {
    Box::new(ConstScoreQuery::new(query, score))
}

pub(crate) fn any_of(queries: impl IntoIterator<Item = AnyQuery>) -> AnyQuery {
    Box::new(BooleanQuery::union(queries.into_iter().collect()))
}

/// Claims that all queries find; without a query, every claim.
pub(crate) fn all_of(queries: impl Iterator<Item = AnyQuery>) -> AnyQuery {
    match <[AnyQuery; 1]>::try_from(queries.collect::<Vec<_>>()) {
        // Tantivy skips blocks of weak claims in a union only if nothing is around it.
        Ok([only]) => only,
        Err(none) if none.is_empty() => scored(Box::new(AllQuery), 0.0),
        Err(several) => Box::new(BooleanQuery::intersection(several)),
    }
}

fn copies(queries: &[AnyQuery]) -> impl Iterator<Item = AnyQuery> {
    queries.iter().map(|query| query.box_clone())
}
