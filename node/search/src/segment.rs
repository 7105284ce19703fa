//! One segment of the index, opened once for all searches.

use crate::index::SearchError;
use crate::schema::{
    ACCEPTED, AGENT, ClaimLink, FINGERPRINT, Fields, HOME, KEY, PREDICATE, STATED, SUBJECT,
    id_of_key,
};
use crate::tails::SegmentTails;
use crate::vectors::SegmentVectors;
use crate::visible::ClaimLocator;
use model::record::{Predicate, Subject};
use model::table::ValueFingerprint;
use model::{AgentId, Home, Question, RecordId, Stamp};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};
use tantivy::columnar::{Column, StrColumn};
use tantivy::fieldnorm::FieldNormReader;
use tantivy::index::InvertedIndexReader;
use tantivy::postings::TermInfo;
use tantivy::schema::IndexRecordOption;
use tantivy::{DocId, SegmentReader, Term};

/// One count per partition.
pub(crate) type HomeCounts = [u64; Home::COUNT as usize];

/// A segment with its columns opened. For a source, only the key and author columns have values.
pub(crate) struct OpenSegment {
    pub(crate) reader: SegmentReader,
    pub(crate) fields: Fields,
    pub(crate) accepted: Column<u64>,
    pub(crate) stated: Column<u64>,
    pub(crate) subject: Option<StrColumn>,
    /// How many words each claim has.
    pub(crate) lengths: FieldNormReader,
    pub(crate) vectors: Arc<SegmentVectors>,
    /// Per partition, the number of claims and their total number of words.
    pub(crate) totals: [HomeCounts; 2],
    /// Cache for frequent words: the number of claims that contain the word, per partition.
    pub(crate) frequent: Mutex<BTreeMap<String, Arc<HomeCounts>>>,
    /// The subjects by their last segments, once a query has asked for a tail.
    pub(crate) tails: OnceLock<SegmentTails>,
    key: Column<u64>,
    fingerprint: Column<u64>,
    home: Column<u64>,
    predicate: Option<StrColumn>,
    agents: Option<StrColumn>,
}

impl OpenSegment {
    /// Opens a segment. Makes one pass over its documents, and loads its vectors unless `known`
    /// provides them.
    pub(crate) fn open(
        reader: &SegmentReader,
        fields: Fields,
        known: Option<Arc<SegmentVectors>>,
    ) -> Result<Self, SearchError> {
        let columns = reader.fast_fields();
        let mut segment = Self {
            reader: reader.clone(),
            fields,
            accepted: columns.u64(ACCEPTED)?,
            stated: columns.u64(STATED)?,
            fingerprint: columns.u64(FINGERPRINT)?,
            lengths: reader.get_fieldnorms_reader(fields.words)?,
            vectors: known.clone().unwrap_or_default(),
            totals: [[0; _]; 2],
            frequent: Mutex::default(),
            tails: OnceLock::new(),
            key: columns.u64(KEY)?,
            home: columns.u64(HOME)?,
            subject: columns.str(SUBJECT)?,
            predicate: columns.str(PREDICATE)?,
            agents: columns.str(AGENT)?,
        };
        segment.totals = segment.totals_of(reader.doc_ids_alive());
        if known.is_none() {
            let documents = segment.linked(&[ClaimLink::Likeness.hash()])?;
            segment.vectors = Arc::new(SegmentVectors::read(reader, &fields, &documents)?);
        }
        Ok(segment)
    }

    /// Counts the claims and words of `documents` per partition, as in [`OpenSegment::totals`].
    pub(crate) fn totals_of(&self, documents: impl Iterator<Item = DocId>) -> [HomeCounts; 2] {
        let [mut claims, mut words]: [HomeCounts; 2] = [[0; _]; 2];
        for document in documents {
            if let Some(home) = self.home(document)
                && let Some((claims, words)) = claims.get_mut(home).zip(words.get_mut(home))
            {
                *claims += 1;
                *words += u64::from(self.lengths.fieldnorm(document));
            }
        }
        [claims, words]
    }

    /// Returns the documents that have any of these link hashes, in ascending order.
    pub(crate) fn linked(&self, links: &[u64]) -> Result<Vec<DocId>, SearchError> {
        let index = self.reader.inverted_index(self.fields.links)?;
        let mut documents = Vec::new();
        for link in links {
            let term = Term::from_field_u64(self.fields.links, *link);
            if let Some(info) = index.get_term_info(&term)? {
                add_documents(&index, &info, &mut documents)?;
            }
        }
        documents.sort_unstable();
        documents.dedup();
        Ok(documents)
    }

    /// Returns the number of a claim's partition, or `None` if the document is a source.
    pub(crate) fn home(&self, document: DocId) -> Option<usize> {
        self.home.first(document)?.try_into().ok()
    }

    pub(crate) fn key(&self, document: DocId) -> u64 {
        self.key.first(document).unwrap_or(0)
    }

    pub(crate) fn short_id(&self, document: DocId) -> RecordId {
        id_of_key(self.key(document))
    }

    pub(crate) fn locator(&self, document: DocId) -> Option<ClaimLocator> {
        Some(ClaimLocator {
            short_id: self.short_id(document),
            home: Home::from_number(self.home(document)?.try_into().ok()?)?,
            accepted: Stamp::from_bits(self.accepted.first(document)?),
        })
    }

    pub(crate) fn fingerprint(&self, document: DocId) -> Option<ValueFingerprint> {
        let bits = self.fingerprint.first(document)?;
        bits.try_into().ok().map(ValueFingerprint)
    }

    /// Returns the ordinals of a claim's subject and predicate, which hold only in this segment.
    pub(crate) fn question_ordinals(&self, document: DocId) -> [Option<u64>; 2] {
        [&self.subject, &self.predicate].map(|column| column.as_ref()?.ords().first(document))
    }

    pub(crate) fn subject(&self, document: DocId) -> Option<String> {
        texts(self.subject.as_ref()?, document).next()
    }

    pub(crate) fn question(&self, document: DocId) -> Option<Question> {
        let predicate = texts(self.predicate.as_ref()?, document).next()?;
        Some(Question {
            subject: Subject::new(self.subject(document)?).ok()?,
            predicate: Predicate::new(predicate).ok()?,
        })
    }

    pub(crate) fn agents(&self, document: DocId) -> impl Iterator<Item = AgentId> {
        let ids = self
            .agents
            .iter()
            .flat_map(move |column| texts(column, document));
        ids.filter_map(|id| AgentId::from_hex(&id))
    }
}

/// Appends the documents that have a term.
pub(crate) fn add_documents(
    index: &InvertedIndexReader,
    term: &TermInfo,
    documents: &mut Vec<DocId>,
) -> Result<(), SearchError> {
    let mut blocks = index.read_block_postings_from_terminfo(term, IndexRecordOption::Basic)?;
    while !blocks.docs().is_empty() {
        documents.extend_from_slice(blocks.docs());
        blocks.advance();
    }
    Ok(())
}

fn texts(column: &StrColumn, document: DocId) -> impl Iterator<Item = String> {
    column.term_ords(document).filter_map(|ordinal| {
        let mut text = String::new();
        column.ord_to_str(ordinal, &mut text).ok()?.then_some(text)
    })
}
