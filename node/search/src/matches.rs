//! The claims that one word of a search finds: by their own text, by a name of their subject, or by
//! their source.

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

/// What a word counts in a claim's own text, a note, a name of its subject and its source, in
/// hundredths.
const IN_TEXT: u32 = 100;
const IN_NOTE: u32 = 50;
const IN_LABEL: u32 = 100;
const IN_SOURCE: u32 = 15;
/// The frequency of a word that a claim's own text has once, as it was typed.
pub(crate) const ONCE: u32 = 100 * IN_TEXT;

/// A word of a search, with the subjects and sources that it leads to.
pub(crate) struct SearchWord<'a> {
    pub(crate) variants: WordVariants<'a>,
    /// The links of their claims, by the variant that led there and what that place counts.
    links: BTreeMap<(VariantKind, u32), Vec<u64>>,
}

/// Goes over the claims of one segment that have a word, by ascending document.
pub(crate) struct WordCursor {
    lists: Vec<WordOccurrences>,
    document: DocId,
}

/// The documents in which a word occurs in one way.
struct WordOccurrences {
    documents: OccurrenceList,
    frequency: u32,
    is_guess: bool,
}

enum OccurrenceList {
    /// Those of one term, with its frequency in each.
    Term(Box<SegmentPostings>),
    /// Those of many terms, of which any number counts once; and the place among them.
    Merged(Vec<DocId>, usize),
}

impl<'a> SearchWord<'a> {
    /// A word that leads to no subject or source yet.
    pub(crate) fn new(word: &'a str, matching: WordMatching) -> Self {
        Self {
            variants: WordVariants::new(word, matching),
            links: BTreeMap::new(),
        }
    }

    /// Adds the sources that have the word. A confined search finds only claims of a source's own
    /// authors by it, since anyone can cite a source that they may not read.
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
                    let id = segment.id(source);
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

    /// Adds the subjects that have the word in a name.
    pub(crate) fn add_subjects(
        &mut self,
        parts: &[VisiblePart<'_>],
        scope: SearchScope<'_>,
    ) -> Result<(), SearchError> {
        for part in parts {
            for (kind, labels) in self.labels(part)? {
                let counts = |at: &DocId| !(scope.is_retracted)(&part.segment.id(*at));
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

    /// The visible claims that name their subject with the word.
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

    /// Whether it leads to a subject or a source.
    pub(crate) fn has_links(&self) -> bool {
        self.links.values().any(|links| !links.is_empty())
    }

    /// The claims that have a variant of a `wanted` kind.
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
    /// Goes on to the first document from `target` on; [`TERMINATED`] if there is none.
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

    /// How often the present document has the word, in parts of [`ONCE`], and whether only by a
    /// guess.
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

    /// All further documents.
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

/// The place of the first document from `target` on, which is at `from` or later.
pub(crate) fn place_from(documents: &[DocId], from: usize, target: DocId) -> usize {
    let rest = documents.get(from..).unwrap_or_default();
    let near = rest.iter().take(2).position(|document| *document >= target);
    from + near.unwrap_or_else(|| rest.partition_point(|document| *document < target))
}
