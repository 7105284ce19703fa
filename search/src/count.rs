//! Counting claims by a name that they have in common.

use crate::find::ClaimFinder;
use crate::index::SearchError;
use crate::schema::{AGENT, HOME, PREDICATE, SOURCE, SUBJECT};
use model::Home;
use model::search::{ClaimSearch, CountedField};
use std::collections::BTreeMap;
use std::ops::Bound;
use tantivy::query::{EnableScoring, Query as _, Weight};
use tantivy::{SegmentReader, TERMINATED};

impl ClaimFinder {
    /// The first `max` names behind `after` in the order of their bytes, each with the number of
    /// its claims in these homes that fit the search. Cost: a pass over those claims.
    ///
    /// # Errors
    ///
    /// [`SearchError`].
    pub fn count(
        &self,
        search: &ClaimSearch,
        homes: &dyn Fn(Home) -> bool,
        (field, after, max): (CountedField, &str, usize),
    ) -> Result<Vec<(String, u64)>, SearchError> {
        let column = match field {
            CountedField::Subject => SUBJECT,
            CountedField::Predicate => PREDICATE,
            CountedField::Agent => AGENT,
            CountedField::Source => SOURCE,
        };
        let query = self.clauses(search)?.with_all_words();
        let claims = query.weight(EnableScoring::disabled_from_searcher(&self.searcher))?;
        let mut all: BTreeMap<String, u64> = BTreeMap::new();
        for part in self.searcher.segment_readers() {
            // Each part names its first ones: so the first of all are whole.
            for (name, count) in count_in(part, claims.as_ref(), homes, (column, after, max))? {
                *all.entry(name).or_default() += count;
            }
        }
        Ok(all.into_iter().take(max).collect())
    }
}

fn count_in(
    part: &SegmentReader,
    claims: &dyn Weight,
    homes: &dyn Fn(Home) -> bool,
    (column, after, max): (&str, &str, usize),
) -> Result<Vec<(String, u64)>, SearchError> {
    let Some(names) = part.fast_fields().str(column)? else {
        return Ok(Vec::new());
    };
    let home_of = part.fast_fields().u64(HOME)?;
    let is_asked: Vec<bool> = (0..Home::COUNT)
        .map(|number| Home::from_number(number).is_some_and(homes))
        .collect();
    let is_asked = |home: u64| {
        usize::try_from(home)
            .ok()
            .and_then(|home| is_asked.get(home))
            .is_some_and(|is_asked| *is_asked)
    };
    let mut counts = vec![0_u64; names.num_terms()];
    let mut found = claims.scorer(part, 1.0)?;
    let mut document = found.doc();
    while document != TERMINATED {
        let is_alive = part
            .alive_bitset()
            .is_none_or(|alive| alive.is_alive(document));
        if is_alive && home_of.first(document).is_some_and(is_asked) {
            for name in names.term_ords(document) {
                let count = usize::try_from(name)
                    .ok()
                    .and_then(|name| counts.get_mut(name));
                if let Some(count) = count {
                    *count += 1;
                }
            }
        }
        document = found.advance();
    }
    let bounds = (Bound::Excluded(after), Bound::Unbounded);
    let (from, _) = names.dictionary().term_bounds_to_ord(bounds.0, bounds.1)?;
    let from = match from {
        Bound::Included(from) => from,
        Bound::Excluded(before) => before + 1,
        Bound::Unbounded => 0,
    };
    let behind = (0_u64..)
        .zip(counts)
        .skip(usize::try_from(from).unwrap_or(usize::MAX));
    let mut first = Vec::new();
    for (ordinal, count) in behind.filter(|(_, count)| *count > 0).take(max) {
        let mut name = String::new();
        if names.ord_to_str(ordinal, &mut name)? {
            first.push((name, count));
        }
    }
    Ok(first)
}
