//! Scans this node's hints for records on some questions, since no owner may have those records
//! yet.
//!
//! Hints are not indexed by question, so the scan reads all hints of the requested partitions, up
//! to a limit. A read with `consistency=all` asks for hints before it asks the owners. A hint is
//! dropped only once every owner has the record, so the read finds it in one of the two places.

use crate::scan::linked_authors::LinkedAuthors;
use crate::scan::{SCAN_BYTES_MAX, ScanError, ScanResult, ScannedQuestion, ScannedRecord};
use model::record::{Predicate, Subject};
use model::{Home, Question, QuestionSelector};
use proto::limits::PAGE_RECORDS_MAX;
use proto::{ScanRequest, ScanSelector, VoteForm};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use storage::store::{ReadError, StoreReader};
use storage::stored::StoredRecord;

/// A scan fails if it must read more hints than this. A scan of one partition reads only that
/// partition's hints.
pub(crate) const HINTS_READ_MAX: usize = 20_000;
/// Maximum size of the hinted retractions and votes in a scan, which must fit in one message.
const LOOSE_BYTES_MAX: u64 = 1 << 20;
/// How many hints are read at once.
const HINTS_A_PAGE: usize = 1_024;

/// Scans this node's hints, checking `abandoned` between pages.
///
/// A scan by agent returns all questions, whoever made the claims: an answer also needs other
/// agents' claims.
pub(crate) fn scan_hints(
    reader: &StoreReader,
    request: &ScanRequest,
    abandoned: &AtomicBool,
) -> Result<ScanResult, ScanError> {
    let mut kept = KeptHints::new(usize::try_from(request.limit).unwrap_or(usize::MAX));
    let mut read = 0;
    let mut after = None;
    let mut more = true;
    while more {
        if abandoned.load(Ordering::Relaxed) {
            return Err(ScanError::Abandoned);
        }
        let page = match only(request) {
            Some(home) => reader.hinted(home, after.map(|(_, id)| id), HINTS_A_PAGE)?,
            None => reader.hints(after, HINTS_A_PAGE)?,
        };
        read += page.hints.len() + page.damaged.len();
        if read > HINTS_READ_MAX {
            return Err(ScanError::TooManyHints);
        }
        if page
            .damaged
            .iter()
            .any(|(home, _)| request.homes.contains(*home))
        {
            return Err(ScanError::DamagedHint);
        }
        let hints = page
            .hints
            .into_iter()
            .filter(|hint| request.homes.contains(hint.home));
        for record in hints
            .map(|hint| hint.record)
            .filter(|record| record.stamp() <= request.as_of)
        {
            match question_of(&record) {
                Some(question) if is_asked(request, &question) => kept.add(question, record),
                Some(_) => {}
                None if is_wanted_loose(request, &record) => kept.add_loose(record)?,
                None => {}
            }
        }
        (after, more) = (page.next, page.next.is_some());
    }
    kept.scanned()
}

/// Collects the hinted records on the first `limit` questions, within a size limit.
struct KeptHints {
    limit: usize,
    claims: BTreeMap<Question, Vec<StoredRecord>>,
    bytes: u64,
    /// The first question that did not fit. It and all later questions are left out.
    end: Option<Question>,
    loose: Vec<StoredRecord>,
    loose_bytes: u64,
}

impl KeptHints {
    fn new(limit: usize) -> Self {
        Self {
            limit,
            claims: BTreeMap::new(),
            bytes: 0,
            end: None,
            loose: Vec::new(),
            loose_bytes: 0,
        }
    }

    fn add_loose(&mut self, record: StoredRecord) -> Result<(), ScanError> {
        self.loose_bytes += length(&record);
        self.loose.push(record);
        let fits = self.loose.len() <= PAGE_RECORDS_MAX && self.loose_bytes <= LOOSE_BYTES_MAX;
        if fits {
            Ok(())
        } else {
            Err(ScanError::TooManyHints)
        }
    }

    fn add(&mut self, question: Question, record: StoredRecord) {
        if self.end.as_ref().is_some_and(|end| question >= *end) {
            return;
        }
        self.bytes += length(&record);
        self.claims.entry(question).or_default().push(record);
        while self.claims.len() > 1
            && (self.claims.len() > self.limit || self.bytes > SCAN_BYTES_MAX)
        {
            let Some((question, records)) = self.claims.pop_last() else {
                return;
            };
            self.bytes -= records.iter().map(length).sum::<u64>();
            self.end = Some(question);
        }
    }

    fn scanned(self) -> Result<ScanResult, ScanError> {
        if self.bytes > SCAN_BYTES_MAX {
            return Err(ReadError::TooLarge(SCAN_BYTES_MAX).into()); // one oversized question
        }
        let looked_to = self
            .end
            .and_then(|_| self.claims.keys().next_back().cloned());
        let found = |(question, records): (Question, Vec<StoredRecord>)| {
            let claims = records
                .into_iter()
                .map(|record| ScannedRecord { record, hint: true })
                .collect();
            ScannedQuestion {
                question,
                claims,
                damaged: None,
                polls: BTreeMap::new(),
                left_out: 0,
                companions: Vec::new(),
                linked_authors: LinkedAuthors::default(),
            }
        };
        Ok(ScanResult {
            found: self.claims.into_iter().map(found).collect(),
            looked_to,
            loose: self.loose,
        })
    }
}

fn length(record: &StoredRecord) -> u64 {
    record.archive().len() as u64
}

/// Returns the request's partition, if it names exactly one.
fn only(request: &ScanRequest) -> Option<Home> {
    let mut homes = request.homes.iter();
    homes.next().filter(|_| homes.next().is_none())
}

/// Whether a hint is a retraction, or a vote that the request needs. These name a claim, but not
/// its question.
fn is_wanted_loose(request: &ScanRequest, record: &StoredRecord) -> bool {
    record.home() != Home::GLOBAL
        && (record.retraction().is_some()
            || (request.votes == VoteForm::Whole && record.vote().is_some()))
}

/// Returns the subject and predicate of `record`, or `None` if it is not a valid claim.
pub(crate) fn question_of(record: &StoredRecord) -> Option<Question> {
    let claim = &record.assertion()?.body;
    let subject = Subject::new(claim.subject.as_str()).ok()?;
    Some(Question {
        subject,
        predicate: Predicate::new(claim.predicate.as_str()).ok()?,
    })
}

fn is_asked(request: &ScanRequest, question: &Question) -> bool {
    let is = |wanted: &Option<Predicate>| {
        wanted
            .as_ref()
            .is_none_or(|wanted| *wanted == question.predicate)
    };
    let is_after = request.after.as_ref().is_none_or(|after| after < question);
    is_after
        && match &request.selector {
            ScanSelector::Indexed(QuestionSelector::Subject { subject, predicate }) => {
                *subject == question.subject && is(predicate)
            }
            ScanSelector::Indexed(QuestionSelector::Prefix { prefix, predicate }) => {
                question.subject.as_str().starts_with(prefix.as_str()) && is(predicate)
            }
            ScanSelector::Indexed(QuestionSelector::Predicate(predicate)) => {
                *predicate == question.predicate
            }
            ScanSelector::Named(named) => {
                named.subjects.contains(&question.subject)
                    && named.has_predicate(&question.predicate)
            }
            ScanSelector::Indexed(QuestionSelector::Origin(_))
            | ScanSelector::Indexed(QuestionSelector::All)
            | ScanSelector::Near(..) => true,
        }
}
