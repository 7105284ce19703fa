//! The keys under which a record is indexed, and the record that a posting points to.

use crate::index::entry::{Posting, StatementKey};
use crate::log::{self, Frame, LogPosition, LogReader};
use crate::reference::{RecordReference, ReferenceAnchor};
use crate::store::error::{ReadError, disagrees};
use crate::stored::StoredRecord;
use model::record::{Predicate, Subject};
use model::{AgentId, Question, Timestamp};

/// The keys under which a record is indexed.
pub(crate) struct RecordFiling {
    /// A claim's question, and the anchors of its authors and its source; `None` for other records.
    pub(crate) claim: Option<(Question, Vec<ReferenceAnchor>)>,
    /// A claim's statement keys, one per author.
    statements: Vec<StatementKey>,
    /// The references under which the record is indexed.
    references: Vec<RecordReference>,
}

impl RecordFiling {
    /// Derives the index keys of `record`.
    pub(crate) fn of(record: &StoredRecord) -> Self {
        let claim = record.assertion().and_then(|signed| {
            let assertion = &signed.body;
            let question = Question {
                subject: Subject::new(assertion.subject.as_str()).ok()?,
                predicate: Predicate::new(assertion.predicate.as_str()).ok()?,
            };
            let authors = assertion
                .authors
                .as_slice()
                .iter()
                .map(|author| ReferenceAnchor(author.0));
            Some((
                question,
                authors
                    .chain(
                        assertion
                            .source_hash
                            .as_ref()
                            .map(|source| ReferenceAnchor(source.0)),
                    )
                    .collect(),
            ))
        });
        let statements = record.assertion().map(|signed| {
            let timestamp = Timestamp::from(&signed.body.timestamp);
            let authors = signed.body.authors.as_slice().iter().map(AgentId::from);
            authors
                .map(|author| StatementKey::new(&author, timestamp))
                .collect()
        });
        Self {
            claim,
            statements: statements.unwrap_or_default(),
            references: record.filed_under(),
        }
    }

    /// The keys of the record's `q` and `r` entries, for a frame at `position`.
    pub(crate) fn posting_keys(&self, position: LogPosition) -> impl Iterator<Item = Vec<u8>> {
        let on_question = self.claim.iter().flat_map(move |(question, _)| {
            self.statements
                .iter()
                .enumerate()
                .map(move |(place, statement)| {
                    Posting::claim_key(question, (statement, place == 0), position)
                })
        });
        let references = self.references.iter();
        on_question.chain(references.map(move |RecordReference { to, relation }| {
            Posting::reference_key(to, *relation, position)
        }))
    }
}

/// Reads the record that a posting points to, with the posting's stamp.
///
/// # Errors
///
/// Returns [`crate::index::IndexError::Disagrees`] if the position holds no record.
pub(crate) fn read_posting(log: &LogReader, posting: &Posting) -> Result<StoredRecord, ReadError> {
    let Posting {
        position,
        length,
        stamp,
    } = *posting;
    let owned = match log.read(position, length) {
        Err(log::FrameReadError::Gone(_)) => return Err(disagrees("nothing is", position).into()),
        read => read?,
    };
    let Frame::Record(record) = owned.frame() else {
        return Err(disagrees("no record is", position).into());
    };
    StoredRecord::new(&record, stamp).ok_or(ReadError::Archive(position))
}
