//! The keys under which a record is indexed, and the record that a posting points to.

use crate::index::entry::row::ClaimRow;
use crate::index::entry::timed::TimedPlace;
use crate::index::entry::{Posting, StatementKey, predicate_key};
use crate::log::{self, Frame, LogPosition, LogReader};
use crate::reference::{RecordReference, ReferenceAnchor};
use crate::store::error::{ReadError, disagrees};
use crate::stored::StoredRecord;
use model::editions::EditionMark;
use model::record::{ArchivedAssertion, Predicate, Subject, Validity};
use model::{AgentId, Question, Timestamp};

/// The keys under which a record is indexed.
#[derive(Default)]
pub(crate) struct RecordFiling {
    /// A claim's question; `None` for other records.
    pub(crate) question: Option<Question>,
    /// The authors and the source of a claim that belongs to an edition. They list its row.
    pub(crate) origins: Vec<ReferenceAnchor>,
    /// A claim's statement keys, one per author.
    statements: Vec<StatementKey>,
    /// The places of any other claim under its authors and source, or of a vote under its voters.
    timed: Vec<TimedPlace>,
    /// The references under which the record is indexed.
    references: Vec<RecordReference>,
}

impl RecordFiling {
    /// Derives the index keys of `record`.
    pub(crate) fn of(record: &StoredRecord) -> Self {
        let claim = record.assertion().and_then(|it| Self::of_claim(&it.body));
        let mut filing = claim.unwrap_or_default();
        if let Some(vote) = record.vote().map(|it| &it.body) {
            let timestamp = Timestamp::from(&vote.timestamp);
            let place = |voter| TimedPlace::of_vote(&voter, vote.subject.as_str(), timestamp);
            filing.timed.extend(record.agents().into_iter().map(place));
        }
        filing.references = record.filed_under();
        filing
    }

    fn of_claim(claim: &ArchivedAssertion) -> Option<Self> {
        let question = Question {
            subject: Subject::new(claim.subject.as_str()).ok()?,
            predicate: Predicate::new(claim.predicate.as_str()).ok()?,
        };
        let timestamp = Timestamp::from(&claim.timestamp);
        let authors = claim.authors.as_slice().iter().map(AgentId::from);
        let source = claim.source_hash.as_ref().map(|it| it.0);
        let origins = authors
            .clone()
            .map(|it| it.0)
            .chain(source)
            .map(ReferenceAnchor);
        let mut filing = Self::default();
        filing
            .statements
            .extend(authors.map(|it| StatementKey::new(&it, timestamp)));
        if EditionMark::of(claim).is_some() {
            filing.origins.extend(origins);
        } else {
            let valid_to = Validity::to((&claim.validity).into());
            filing
                .timed
                .extend(origins.map(|it| TimedPlace::of_claim(&it, &question, valid_to)));
        }
        filing.question = Some(question);
        Some(filing)
    }

    /// The row of a claim that belongs to an edition.
    pub(crate) fn row(&self) -> Option<ClaimRow> {
        let question = self
            .question
            .as_ref()
            .filter(|_| !self.origins.is_empty())?;
        Some(ClaimRow {
            subject: question.subject.clone(),
            statement: *self.statements.first()?,
        })
    }

    /// The keys of a claim's `p` and `a` entries, which it shares with other claims.
    pub(crate) fn shared_keys(&self) -> impl Iterator<Item = Vec<u8>> {
        let by_origin = |row: ClaimRow| self.origins.iter().map(move |it| row.key(it));
        let by_predicate = self.question.iter().map(predicate_key);
        by_predicate.chain(self.row().into_iter().flat_map(by_origin))
    }

    /// The keys of the record's postings, for a frame at `position`.
    pub(crate) fn posting_keys(&self, position: LogPosition) -> impl Iterator<Item = Vec<u8>> {
        let on_question = self.question.iter().flat_map(move |question| {
            self.statements
                .iter()
                .enumerate()
                .map(move |(place, statement)| {
                    Posting::claim_key(question, (statement, place == 0), position)
                })
        });
        let timed = self.timed.iter().map(move |it| it.key(position));
        let references = self.references.iter();
        on_question
            .chain(timed)
            .chain(references.map(move |RecordReference { to, relation }| {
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
