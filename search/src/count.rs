//! Counting claims by a name that they have in common.

use crate::find::ClaimFinder;
use crate::index::SearchError;
use crate::schema::{AGENT, PREDICATE, SOURCE, SUBJECT};
use crate::visible::SearchScope;
use model::search::{ClaimSearch, CountedField, SearchWeights};
use std::collections::BTreeMap;
use std::ops::Bound;
use tantivy::{DocId, SegmentReader};

impl ClaimFinder {
    /// The first `max` names behind `after` in the order of their bytes, each with the number of
    /// its claims that have every word of the search. Cost: a pass over those claims.
    ///
    /// # Errors
    ///
    /// [`SearchError`].
    pub fn count(
        &self,
        search: (&ClaimSearch, Option<&SearchWeights>),
        scope: SearchScope<'_>,
        (field, after, max): (CountedField, &str, usize),
    ) -> Result<Vec<(String, u64)>, SearchError> {
        let column = match field {
            CountedField::Subject => SUBJECT,
            CountedField::Predicate => PREDICATE,
            CountedField::Agent => AGENT,
            CountedField::Source => SOURCE,
        };
        self.prepare(search, scope, |prepared| {
            let mut all: BTreeMap<String, u64> = BTreeMap::new();
            for part in &prepared.parts {
                let claims = prepared
                    .walk(part.segment, true)?
                    .map(|claim| claim.document);
                let claims = claims.filter(|document| part.has(*document));
                // Each part names its first ones: so the first of all are whole.
                for (name, count) in count_in(&part.segment.reader, claims, (column, after, max))? {
                    *all.entry(name).or_default() += count;
                }
            }
            Ok(all.into_iter().take(max).collect())
        })
    }
}

fn count_in(
    part: &SegmentReader,
    claims: impl Iterator<Item = DocId>,
    (column, after, max): (&str, &str, usize),
) -> Result<Vec<(String, u64)>, SearchError> {
    let Some(names) = part.fast_fields().str(column)? else {
        return Ok(Vec::new());
    };
    let mut counts = vec![0_u64; names.num_terms()];
    for name in claims.flat_map(|document| names.term_ords(document)) {
        if let Some(count) = usize::try_from(name)
            .ok()
            .and_then(|name| counts.get_mut(name))
        {
            *count += 1;
        }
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
