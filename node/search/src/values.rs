//! Finds the subjects on which some claim may state a given value.
//!
//! Words cannot do this, because equal values may have different words: `New York` and `NewYork`.

use crate::find::ClaimFinder;
use crate::index::SearchError;
use crate::segment::{OpenSegment, add_documents};
use model::lens::ClaimValue;
use model::record::{Predicate, Subject};
use model::table::ValueFingerprint;
use std::collections::BTreeSet;
use std::ops::Range;
use tantivy::Term;
use tantivy::columnar::{StrColumn, TermOrdHit};

/// The claims to look for by their values.
#[derive(Clone, Debug)]
pub struct ValueLookup<'a> {
    /// Only claims on subjects that start with this prefix.
    pub prefix: &'a str,
    /// Only claims on subjects that sort after this text.
    pub after: &'a str,
    /// Only claims with one of these predicates.
    pub predicates: &'a [Predicate],
    /// Only claims whose value has one of these fingerprints.
    pub fingerprints: BTreeSet<ValueFingerprint>,
}

impl ClaimFinder {
    /// Counts the subjects in the range of `lookup`, whatever their claims. A subject counts once
    /// for each segment that has it.
    ///
    /// # Errors
    ///
    /// [`SearchError`] if the index cannot be read.
    pub fn subjects_in_range(&self, lookup: &ValueLookup<'_>) -> Result<u64, SearchError> {
        let columns = self.segments.iter().filter_map(|it| it.subject.as_ref());
        columns
            .map(|it| {
                lookup
                    .ordinals(it)
                    .map(|it| it.end.saturating_sub(it.start))
            })
            .sum()
    }

    /// Returns the subjects of all matching claims, in any partition and at any time, or `None` if
    /// there are more than `max`. Costs one pass over the fingerprints of the predicates' claims.
    ///
    /// # Errors
    ///
    /// [`SearchError`] if the index cannot be read.
    pub fn subjects_with_value(
        &self,
        lookup: &ValueLookup<'_>,
        max: usize,
    ) -> Result<Option<BTreeSet<Subject>>, SearchError> {
        let mut subjects = BTreeSet::new();
        for segment in self.segments.iter() {
            let Some(names) = &segment.subject else {
                continue;
            };
            let ordinals = Vec::from_iter(lookup.matching_ordinals(segment, names, max)?);
            names
                .dictionary()
                .sorted_ords_to_term_cb(&ordinals, |name| {
                    subjects.extend(str::from_utf8(name).into_iter().flat_map(Subject::new));
                })?;
            if subjects.len() > max {
                return Ok(None);
            }
        }
        Ok(Some(subjects))
    }
}

impl ValueLookup<'_> {
    /// Whether the index would find a claim with these parts.
    pub fn matches(&self, subject: &str, predicate: &str, value: ClaimValue<'_>) -> bool {
        subject.starts_with(self.prefix)
            && subject > self.after
            && self.predicates.iter().any(|it| it.as_str() == predicate)
            && self.fingerprints.contains(&ValueFingerprint::of(value))
    }

    /// Returns the ordinals of the wanted subjects in a segment's dictionary.
    fn ordinals(&self, names: &StrColumn) -> Result<Range<u64>, SearchError> {
        let first_from = |text: &str, suffix: &[u8]| {
            let name = [text.as_bytes(), suffix].concat();
            let (TermOrdHit::Exact(ordinal) | TermOrdHit::Next(ordinal)) =
                names.dictionary().term_ord_or_next(name)?;
            Ok::<_, SearchError>(ordinal.min(names.num_terms() as u64))
        };
        let start = first_from(self.prefix, &[])?.max(first_from(self.after, &[0])?);
        // 0xff never occurs in UTF-8, so the range ends after every name with the prefix.
        Ok(start..first_from(self.prefix, &[0xff])?)
    }

    /// Returns the ordinals of the subjects with a matching claim. Stops once it has over `max`.
    fn matching_ordinals(
        &self,
        segment: &OpenSegment,
        names: &StrColumn,
        max: usize,
    ) -> Result<BTreeSet<u64>, SearchError> {
        let wanted = self.ordinals(names)?;
        let index = segment.reader.inverted_index(segment.fields.predicate)?;
        let mut claims = Vec::new();
        for predicate in self.predicates.iter().filter(|_| !wanted.is_empty()) {
            let term = Term::from_field_text(segment.fields.predicate, predicate.as_str());
            if let Some(info) = index.get_term_info(&term)? {
                add_documents(&index, &info, &mut claims)?;
            }
        }
        let mut found = BTreeSet::new();
        for claim in claims {
            let fingerprint = segment.fingerprint(claim);
            if fingerprint.is_some_and(|it| self.fingerprints.contains(&it)) {
                found.extend(names.term_ords(claim).filter(|it| wanted.contains(it)));
                if found.len() > max {
                    break;
                }
            }
        }
        Ok(found)
    }
}
