//! Counts claims, grouped by subject, subject prefix, predicate, agent or source.

use crate::find::ClaimFinder;
use crate::index::SearchError;
use crate::schema::{AGENT, PREDICATE, SOURCE, SUBJECT};
use crate::visible::SearchScope;
use model::search::{ClaimSearch, CountedField, SearchWeights};
use std::collections::BTreeMap;
use std::ops::Bound;
use tantivy::{DocId, SegmentReader};

impl ClaimFinder {
    /// Counts the claims that match every search word, grouped by `field`. Returns the first `max`
    /// names after `after`, in byte order. Costs one pass over the matching claims.
    ///
    /// # Errors
    ///
    /// [`SearchError`] if the index cannot be read, or has too many vectors for a vector search.
    pub fn count(
        &self,
        search: (&ClaimSearch, Option<&SearchWeights>),
        scope: SearchScope<'_>,
        (field, after, max): (CountedField, &str, usize),
    ) -> Result<Vec<(String, u64)>, SearchError> {
        self.prepare(search, scope, |prepared| {
            let mut all: BTreeMap<String, u64> = BTreeMap::new();
            for part in &prepared.parts {
                let claims = prepared
                    .walk(part.segment, true)?
                    .map(|claim| claim.document);
                let claims = claims.filter(|document| part.has(*document));
                // Each segment returns its first `max` names, so the counts of the first `max`
                // names overall are complete.
                for (name, count) in count_in(&part.segment.reader, claims, (field, after, max))? {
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
    (field, after, max): (CountedField, &str, usize),
) -> Result<Vec<(String, u64)>, SearchError> {
    let column = match field {
        CountedField::Subject | CountedField::Prefix(_) => SUBJECT,
        CountedField::Predicate => PREDICATE,
        CountedField::Agent => AGENT,
        CountedField::Source => SOURCE,
    };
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
    let ordinal_behind = |name: &[u8]| {
        let dictionary = names.dictionary();
        let (from, _) = dictionary.term_bounds_to_ord(Bound::Excluded(name), Bound::Unbounded)?;
        let from = match from {
            Bound::Included(from) => from,
            Bound::Excluded(before) => before + 1,
            Bound::Unbounded => 0,
        };
        Ok::<_, SearchError>(usize::try_from(from).map_or(counts.len(), |it| it.min(counts.len())))
    };
    let mut from = ordinal_behind(after.as_bytes())?;
    let mut first = Vec::new();
    while first.len() < max
        && let Some(skipped) = counts.iter().skip(from).position(|count| *count > 0)
    {
        let ordinal = from + skipped;
        let mut name = String::new();
        names.ord_to_str(ordinal as u64, &mut name)?;
        from = ordinal + 1;
        if let CountedField::Prefix(bytes) = field
            && let Some(length) = level_length(&name, bytes.into())
        {
            name.truncate(length);
            // 0xff never occurs in UTF-8, so this skips every name with the prefix.
            from = from.max(ordinal_behind(&[name.as_bytes(), &[0xff]].concat())?);
        }
        if name.as_str() > after {
            first.push((name, counts.iter().take(from).skip(ordinal).sum()));
        }
    }
    Ok(first)
}

/// Returns the length of `subject` up to and including the first `/` or `://` from offset `bytes`
/// on, or `None` if there is no such separator.
fn level_length(subject: &str, bytes: usize) -> Option<usize> {
    let end = bytes + subject.get(bytes..)?.find('/')? + 1;
    let (level, rest) = subject.split_at_checked(end)?;
    Some(end + usize::from(level.ends_with(":/") && rest.starts_with('/')))
}
