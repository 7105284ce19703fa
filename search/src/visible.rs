//! The part of an index that a confined search may depend on: the claims on its subjects, and the
//! sources that their own authors cite there.
//!
//! Which words stand for another, and how much a word weighs, follow from this part alone.
//! Otherwise hits and scores would tell which words other claims have.

use crate::find::ClaimFinder;
use crate::index::SearchError;
use crate::query::{all_of, any_of, equal};
use std::cell::RefCell;
use std::collections::BTreeMap;
use tantivy::index::InvertedIndexReader;
use tantivy::postings::TermInfo;
use tantivy::query::{Bm25StatisticsProvider, EnableScoring, Query};
use tantivy::schema::{Field, IndexRecordOption};
use tantivy::{DocAddress, DocId, DocSet, TERMINATED, Term};

/// The documents that a search may depend on.
pub(crate) struct VisiblePart<'a> {
    finder: &'a ClaimFinder,
    /// For each segment and document, whether it is a claim on the subjects.
    claims: Vec<Vec<bool>>,
    claim_count: u64,
    /// How many words these claims have in a field, as far as that was asked.
    tokens: RefCell<BTreeMap<Field, u64>>,
    /// Whether a source is visible, as far as that was asked.
    sources: RefCell<BTreeMap<DocAddress, bool>>,
}

impl<'a> VisiblePart<'a> {
    /// The part with the claims that `subjects` finds. Cost: a pass over all documents.
    pub(crate) fn of(finder: &'a ClaimFinder, subjects: &dyn Query) -> Result<Self, SearchError> {
        let weight = subjects.weight(EnableScoring::disabled_from_searcher(&finder.searcher))?;
        let mut claims = Vec::new();
        for segment in finder.searcher.segment_readers() {
            let mut visible = vec![false; place(segment.max_doc())];
            weight.for_each_no_score(segment, &mut |documents| {
                for document in documents {
                    if let Some(is_visible) = visible.get_mut(place(*document)) {
                        *is_visible = !segment.is_deleted(*document);
                    }
                }
            })?;
            claims.push(visible);
        }
        Ok(Self {
            finder,
            claim_count: claims.iter().flatten().copied().map(u64::from).sum(),
            claims,
            tokens: RefCell::default(),
            sources: RefCell::default(),
        })
    }

    /// The visible documents of a segment that have a word of `field`.
    pub(crate) fn with_word(
        &self,
        (segment, field): (u32, Field),
        (index, word): (&InvertedIndexReader, &TermInfo),
    ) -> tantivy::Result<Vec<DocAddress>> {
        let postings = index.read_postings_from_terminfo(word, IndexRecordOption::Basic)?;
        let mut visible = Vec::new();
        for at in documents(postings).map(|document| DocAddress::new(segment, document)) {
            let is_source = field == self.finder.fields.source_words;
            if self.has_claim(at) || (is_source && self.has_source(at)?) {
                visible.push(at);
            }
        }
        Ok(visible)
    }

    /// The visible documents that have a word.
    pub(crate) fn with_term(&self, term: &Term) -> tantivy::Result<Vec<DocAddress>> {
        let mut visible = Vec::new();
        for (number, segment) in (0..).zip(self.finder.searcher.segment_readers()) {
            let index = segment.inverted_index(term.field())?;
            if let Some(word) = index.get_term_info(term)? {
                visible.extend(self.with_word((number, term.field()), (&index, &word))?);
            }
        }
        Ok(visible)
    }

    fn has_claim(&self, at: DocAddress) -> bool {
        let segment = self.claims.get(place(at.segment_ord));
        segment.and_then(|claims| claims.get(place(at.doc_id))) == Some(&true)
    }

    fn has_source(&self, at: DocAddress) -> tantivy::Result<bool> {
        if let Some(known) = self.sources.borrow().get(&at) {
            return Ok(*known);
        }
        let is_visible = self.is_cited_by_an_author(at)?;
        self.sources.borrow_mut().insert(at, is_visible);
        Ok(is_visible)
    }

    fn is_cited_by_an_author(&self, source: DocAddress) -> tantivy::Result<bool> {
        let fields = self.finder.fields;
        let searcher = &self.finder.searcher;
        let columns = self.finder.columns(source);
        let Some((columns, id)) = columns.zip(columns.and_then(|one| one.source(source.doc_id)))
        else {
            return Ok(false);
        };
        let authors = columns.agents(source.doc_id);
        let by_an_author = any_of(authors.iter().map(|author| equal(fields.agent, author)));
        let citing = all_of([equal(fields.source, &id), by_an_author].into_iter());
        let citing = citing.weight(EnableScoring::disabled_from_searcher(searcher))?;
        for (number, segment) in (0..).zip(searcher.segment_readers()) {
            let mut found = documents(citing.scorer(segment, 1.0)?);
            if found.any(|document| self.has_claim(DocAddress::new(number, document))) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl Bm25StatisticsProvider for VisiblePart<'_> {
    fn total_num_tokens(&self, field: Field) -> tantivy::Result<u64> {
        if let Some(known) = self.tokens.borrow().get(&field) {
            return Ok(*known);
        }
        let mut tokens = 1; // a mean length of zero would be divided by
        if self.finder.fields.of_words().contains(&field) {
            for (segment, claims) in self
                .finder
                .searcher
                .segment_readers()
                .iter()
                .zip(&self.claims)
            {
                let lengths = segment.get_fieldnorms_reader(field)?;
                let visible = (0..).zip(claims).filter(|(_, is_visible)| **is_visible);
                let visible = visible.map(|(document, _)| u64::from(lengths.fieldnorm(document)));
                tokens += visible.sum::<u64>();
            }
        }
        self.tokens.borrow_mut().insert(field, tokens);
        Ok(tokens)
    }

    fn total_num_docs(&self) -> tantivy::Result<u64> {
        Ok(self.claim_count.max(1))
    }

    /// Other terms than the words of claims only filter, and add nothing to a score.
    fn doc_freq(&self, term: &Term) -> tantivy::Result<u64> {
        let fields = self.finder.fields;
        match [fields.words, fields.notes].contains(&term.field()) {
            true => Ok(self.with_term(term)?.len() as u64),
            false => Ok(0),
        }
    }
}

fn documents(mut set: impl DocSet) -> impl Iterator<Item = DocId> {
    std::iter::from_fn(move || {
        let document = set.doc();
        (document != TERMINATED).then(|| {
            set.advance();
            document
        })
    })
}

fn place(number: u32) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}
