//! The columns of a segment, opened once for all searches.

use crate::index::SearchError;
use crate::schema::{ACCEPTED, AGENT, HOME, PREDICATE, QUESTION, SOURCE, SUBJECT};
use model::record::{Predicate, Subject};
use model::{Home, Question};
use tantivy::columnar::{Column, StrColumn};
use tantivy::{DocId, SegmentReader};

/// Values by document. A source has none but its id and its authors.
pub(crate) struct SegmentColumns {
    pub(crate) accepted: Column<u64>,
    pub(crate) question_hash: Column<u64>,
    home: Column<u64>,
    subject: Option<StrColumn>,
    predicate: Option<StrColumn>,
    source: Option<StrColumn>,
    agents: Option<StrColumn>,
}

impl SegmentColumns {
    pub(crate) fn open(segment: &SegmentReader) -> Result<Self, SearchError> {
        let columns = segment.fast_fields();
        Ok(Self {
            accepted: columns.u64(ACCEPTED)?,
            question_hash: columns.u64(QUESTION)?,
            home: columns.u64(HOME)?,
            subject: columns.str(SUBJECT)?,
            predicate: columns.str(PREDICATE)?,
            source: columns.str(SOURCE)?,
            agents: columns.str(AGENT)?,
        })
    }

    pub(crate) fn home(&self, document: DocId) -> Option<Home> {
        Home::from_number(self.home.first(document)?.try_into().ok()?)
    }

    pub(crate) fn question(&self, document: DocId) -> Option<Question> {
        Some(Question {
            subject: Subject::new(text(self.subject.as_ref()?, document)?).ok()?,
            predicate: Predicate::new(text(self.predicate.as_ref()?, document)?).ok()?,
        })
    }

    /// The id of a source, or of the one that a claim rests on.
    pub(crate) fn source(&self, document: DocId) -> Option<String> {
        text(self.source.as_ref()?, document)
    }

    /// The ids of the authors.
    pub(crate) fn agents(&self, document: DocId) -> Vec<String> {
        let columns = self.agents.iter();
        columns.flat_map(|column| texts(column, document)).collect()
    }
}

fn text(column: &StrColumn, document: DocId) -> Option<String> {
    texts(column, document).next()
}

fn texts(column: &StrColumn, document: DocId) -> impl Iterator<Item = String> {
    column.term_ords(document).filter_map(|ordinal| {
        let mut text = String::new();
        column.ord_to_str(ordinal, &mut text).ok()?.then_some(text)
    })
}
