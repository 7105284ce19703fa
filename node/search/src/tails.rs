//! Finds the subjects that end in given path segments.
//!
//! The first such query builds a table from each index segment's dictionary of subjects. The table
//! takes 12 bytes of memory for a subject, and nothing on disk.

use crate::find::ClaimFinder;
use crate::index::SearchError;
use model::record::Subject;
use model::search::SubjectPart;
use model::{Home, SubjectTail};
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hasher as _};
use tantivy::columnar::{StrColumn, TermOrdHit};

/// Number of subjects that are read from a dictionary at a time.
const SUBJECTS_AT_ONCE: usize = 1_024;

/// The subjects to look for by their tail.
#[derive(Clone, Debug)]
pub struct TailLookup<'a> {
    /// The segments in which the subjects end.
    pub tail: &'a SubjectTail,
    /// Only this subject and later ones.
    pub first: Option<&'a Subject>,
    /// Only subjects in one of these parts; empty for all.
    pub parts: &'a [SubjectPart],
    /// Only subjects in these partitions.
    pub homes: BTreeSet<Home>,
    /// Maximum number of subjects.
    pub max: usize,
}

/// For each subject, the hashes of its last two path segments and its ordinal, in ascending order.
pub(crate) struct SegmentTails(Vec<[u32; 3]>);

impl ClaimFinder {
    /// Returns the first subjects that `lookup` selects, whether their claims count or not.
    ///
    /// # Errors
    ///
    /// [`SearchError`] if the index cannot be read.
    pub fn subjects_with_tail(
        &self,
        lookup: &TailLookup<'_>,
    ) -> Result<BTreeSet<Subject>, SearchError> {
        let mut subjects = BTreeSet::new();
        for segment in self.segments.iter() {
            let Some(names) = &segment.subject else {
                continue;
            };
            let tails = match segment.tails.get() {
                Some(tails) => tails,
                None => {
                    let built = SegmentTails::build(names)?;
                    segment.tails.get_or_init(|| built)
                }
            };
            let first = lookup.first.map_or("", Subject::as_str);
            let (TermOrdHit::Exact(first) | TermOrdHit::Next(first)) =
                names.dictionary().term_ord_or_next(first.as_bytes())?;
            let mut matches = 0;
            for ordinals in tails
                .candidates(lookup.tail, first)
                .chunks(SUBJECTS_AT_ONCE)
            {
                names
                    .dictionary()
                    .sorted_ords_to_term_cb(ordinals, |name| {
                        let name = str::from_utf8(name).unwrap_or_default();
                        matches += usize::from(lookup.offer(name, &mut subjects));
                    })?;
                if matches >= lookup.max {
                    break;
                }
            }
        }
        Ok(subjects)
    }
}

impl TailLookup<'_> {
    /// Adds a subject to `found` if it is selected, and returns whether it is. Only the first `max`
    /// subjects are kept.
    pub fn offer(&self, name: &str, found: &mut BTreeSet<Subject>) -> bool {
        let Some(Ok(subject)) = self.tail.matches(name).then(|| Subject::new(name)) else {
            return false;
        };
        let is_selected = Some(&subject) >= self.first
            && (self.parts.is_empty() || self.parts.iter().any(|part| part.contains(&subject)))
            && self.homes.contains(&Home::of(&subject));
        if is_selected && found.insert(subject) && found.len() > self.max {
            found.pop_last();
        }
        is_selected
    }
}

impl SegmentTails {
    fn build(names: &StrColumn) -> Result<Self, SearchError> {
        let mut entries = Vec::with_capacity(names.num_terms());
        let mut stream = names.dictionary().stream()?;
        let mut ordinal = 0;
        while stream.advance() {
            let mut hashes = hashes_from_the_end(stream.key());
            entries.push([
                hashes.next().unwrap_or(0),
                hashes.next().unwrap_or(0),
                ordinal,
            ]);
            ordinal += 1;
        }
        entries.sort_unstable();
        Ok(Self(entries))
    }

    /// Returns the ordinals from `first` on whose subjects may end in `tail`, in ascending order.
    fn candidates(&self, tail: &SubjectTail, first: u64) -> Vec<u64> {
        let hashes = Vec::from_iter(hashes_from_the_end(tail.as_str().as_bytes()).take(2));
        let start = self
            .0
            .partition_point(|entry| entry.as_slice() < hashes.as_slice());
        let entries = self
            .0
            .iter()
            .skip(start)
            .take_while(|entry| entry.starts_with(&hashes));
        let mut ordinals = Vec::from_iter(entries.map(|[_, _, ordinal]| u64::from(*ordinal)));
        ordinals.retain(|ordinal| *ordinal >= first);
        ordinals.sort_unstable();
        ordinals
    }
}

/// Hashes each segment of a path, the last one first.
fn hashes_from_the_end(path: &[u8]) -> impl Iterator<Item = u32> {
    path.rsplit(|byte| *byte == b'/').map(|segment| {
        let mut hasher = DefaultHasher::new();
        hasher.write(segment);
        u32::try_from(hasher.finish() >> 32).unwrap_or(0)
    })
}
