//! Finds the claims that match one search word: in their own text, in a name of their subject, or
//! in their source.

use crate::index::SearchError;
use crate::schema::ClaimLink;
use crate::segment::{OpenSegment, add_documents};
use crate::variants::{VariantKind, WordVariants};
use crate::visible::{SearchScope, VisiblePart};
use model::search::WordMatching;
use std::collections::BTreeMap;
use tantivy::postings::{Postings as _, SegmentPostings};
use tantivy::schema::{Field, IndexRecordOption};
use tantivy::{DocId, DocSet as _, TERMINATED};

/// Weight of a match, in percent, by where it occurs: in the claim's own text, a note, a name of
/// its subject or its source.
const IN_TEXT: u32 = 100;
const IN_NOTE: u32 = 50;
const IN_LABEL: u32 = 100;
const IN_SOURCE: u32 = 15;
/// The weighted term frequency of one exact match in a claim's own text.
pub(crate) const ONCE: u32 = 100 * IN_TEXT;

/// A search word, with the subjects and sources whose names or text contain it.
pub(crate) struct SearchWord<'a> {
    pub(crate) variants: WordVariants<'a>,
    /// Link hashes of the matching subjects and sources, keyed by the kind of variant that matched
    /// and the weight of the field.
    links: BTreeMap<(VariantKind, u32), Vec<u64>>,
}

/// A cursor over the claims of one segment that match a word, in ascending document order.
pub(crate) struct WordCursor {
    lists: Vec<WordOccurrences>,
    document: DocId,
}

/// The documents that match a word through one kind of variant in one field.
struct WordOccurrences {
    documents: OccurrenceList,
    frequency: u32,
    is_guess: bool,
}

enum OccurrenceList {
    /// The postings of a single term, with its frequency in each document.
    Term(Box<SegmentPostings>),
    /// The merged documents of several terms, and the cursor's index in them. Each document counts
    /// once, however many terms it has.
    Merged(Vec<DocId>, usize),
}

impl<'a> SearchWord<'a> {
    /// Creates a search word that is not yet linked to any subject or source.
    pub(crate) fn new(word: &'a str, matching: WordMatching) -> Self {
        Self {
            variants: WordVariants::new(word, matching),
            links: BTreeMap::new(),
        }
    }

    /// Links the word to the sources that contain it, so that it matches the claims that cite them.
    /// In a confined search this applies only to claims by the source's own authors, since anyone
    /// can cite a source that they may not read.
    pub(crate) fn add_sources(
        &mut self,
        parts: &[VisiblePart<'_>],
        is_confined: bool,
    ) -> Result<(), SearchError> {
        for segment in parts.iter().map(|part| part.segment) {
            for (kind, sources) in self.by_kind(segment, segment.fields.source_words)? {
                let links = self.links.entry((kind, IN_SOURCE)).or_default();
                for source in sources
                    .into_iter()
                    .filter(|at| !segment.reader.is_deleted(*at))
                {
                    let id = segment.short_id(source);
                    let citation = |author| ClaimLink::Citation(&id, &author).hash();
                    match is_confined {
                        true => links.extend(segment.agents(source).map(citation)),
                        false => links.push(ClaimLink::Source(&id).hash()),
                    }
                }
            }
        }
        Ok(())
    }

    /// Links the word to the subjects that have it in a name that is not withdrawn, so that it
    /// matches their claims.
    pub(crate) fn add_subjects(
        &mut self,
        parts: &[VisiblePart<'_>],
        scope: SearchScope<'_>,
    ) -> Result<(), SearchError> {
        for part in parts {
            for (kind, labels) in self.labels(part)? {
                let counts =
                    |at: &DocId| !part.segment.locator(*at).is_some_and(scope.is_withdrawn);
                let subjects = labels.into_iter().filter(counts);
                let subjects = subjects.filter_map(|at| part.segment.subject(at));
                let links = subjects.map(|subject| ClaimLink::Subject(&subject).hash());
                self.links
                    .entry((kind, IN_LABEL))
                    .or_default()
                    .extend(links);
            }
        }
        Ok(())
    }

    /// Returns the visible claims that give their subject a name containing the word, grouped by
    /// kind of variant.
    pub(crate) fn labels(
        &self,
        part: &VisiblePart<'_>,
    ) -> Result<BTreeMap<VariantKind, Vec<DocId>>, SearchError> {
        let mut labels = self.by_kind(part.segment, part.segment.fields.label)?;
        labels
            .values_mut()
            .for_each(|documents| documents.retain(|at| part.has(*at)));
        Ok(labels)
    }

    /// Whether the word is linked to any subject or source.
    pub(crate) fn has_links(&self) -> bool {
        self.links.values().any(|links| !links.is_empty())
    }

    /// Returns a cursor over the claims that match the word through a `wanted` kind of variant.
    pub(crate) fn cursor(
        &self,
        segment: &OpenSegment,
        wanted: impl Fn(VariantKind) -> bool,
    ) -> Result<WordCursor, SearchError> {
        let mut lists = Vec::new();
        let mut add = |documents, kind: VariantKind, place: u32| {
            lists.push(WordOccurrences {
                documents,
                frequency: kind.frequency() * place,
                is_guess: kind.is_guess(),
            });
        };
        for (field, place) in [
            (segment.fields.words, IN_TEXT),
            (segment.fields.notes, IN_NOTE),
        ] {
            let index = segment.reader.inverted_index(field)?;
            let mut guesses = BTreeMap::<_, Vec<_>>::new();
            let variants = self.variants.among(index.terms())?.into_iter();
            for (term, kind) in variants.filter(|(_, kind)| wanted(*kind)) {
                if kind.is_guess() {
                    add_documents(&index, &term, guesses.entry(kind).or_default())?;
                } else {
                    let option = IndexRecordOption::WithFreqs;
                    let postings = index.read_postings_from_terminfo(&term, option)?;
                    add(OccurrenceList::Term(Box::new(postings)), kind, place);
                }
            }
            for (kind, documents) in guesses {
                add(OccurrenceList::Merged(ascending(documents), 0), kind, place);
            }
        }
        for ((kind, place), links) in self.links.iter().filter(|((kind, _), _)| wanted(*kind)) {
            add(
                OccurrenceList::Merged(segment.linked(links)?, 0),
                *kind,
                *place,
            );
        }
        lists.retain(|list| list.documents.document() != TERMINATED);
        let first = lists.iter().map(|list| list.documents.document()).min();
        Ok(WordCursor {
            document: first.unwrap_or(TERMINATED),
            lists,
        })
    }

    fn by_kind(
        &self,
        segment: &OpenSegment,
        field: Field,
    ) -> Result<BTreeMap<VariantKind, Vec<DocId>>, SearchError> {
        let index = segment.reader.inverted_index(field)?;
        let mut all = BTreeMap::<_, Vec<_>>::new();
        for (term, kind) in self.variants.among(index.terms())? {
            add_documents(&index, &term, all.entry(kind).or_default())?;
        }
        let sorted = all
            .into_iter()
            .map(|(kind, documents)| (kind, ascending(documents)));
        Ok(sorted.collect())
    }
}

fn ascending(mut documents: Vec<DocId>) -> Vec<DocId> {
    documents.sort_unstable();
    documents.dedup();
    documents
}

impl WordCursor {
    /// Advances to the first document at or after `target`. Returns [`TERMINATED`] if there is
    /// none.
    pub(crate) fn seek(&mut self, target: DocId) -> DocId {
        if self.document < target {
            let next = self
                .lists
                .iter_mut()
                .map(|list| list.documents.seek(target));
            self.document = next.min().unwrap_or(TERMINATED);
        }
        self.document
    }

    /// Returns the word's weighted frequency in the current document, where one exact match is
    /// [`ONCE`], and whether all matches are guesses (prefix or typo matches).
    pub(crate) fn frequency(&self) -> (u32, bool) {
        let here = self
            .lists
            .iter()
            .filter(|list| list.documents.document() == self.document);
        here.fold((0, true), |(sum, is_guess), list| {
            let times = match &list.documents {
                OccurrenceList::Term(postings) => postings.term_freq(),
                OccurrenceList::Merged(..) => 1,
            };
            let more = times.saturating_mul(list.frequency);
            (more.saturating_add(sum), is_guess && list.is_guess)
        })
    }

    /// Iterates over the remaining documents, starting with the current one.
    pub(crate) fn documents(mut self) -> impl Iterator<Item = DocId> {
        let first = Some(self.document);
        let all = std::iter::successors(first, move |last| Some(self.seek(last + 1)));
        all.take_while(|document| *document != TERMINATED)
    }
}

impl OccurrenceList {
    fn document(&self) -> DocId {
        match self {
            Self::Term(postings) => postings.doc(),
            Self::Merged(documents, at) => documents.get(*at).copied().unwrap_or(TERMINATED),
        }
    }

    fn seek(&mut self, target: DocId) -> DocId {
        if self.document() >= target.min(TERMINATED) {
            return self.document();
        }
        match self {
            Self::Term(postings) => {
                if postings.advance() < target {
                    postings.seek(target.min(TERMINATED));
                }
            }
            Self::Merged(documents, at) => *at = place_from(documents, *at, target),
        }
        self.document()
    }
}

/// Returns the index of the first document at or after `target`, searching from index `from`.
pub(crate) fn place_from(documents: &[DocId], from: usize, target: DocId) -> usize {
    let rest = documents.get(from..).unwrap_or_default();
    let near = rest.iter().take(2).position(|document| *document >= target);
    from + near.unwrap_or_else(|| rest.partition_point(|document| *document < target))
}
