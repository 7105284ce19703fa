//! Reads the claims on many consecutive questions: one pass over the index lists them, and
//! neighbours in the log are read together.
//!
//! Unusual cases (a large question, damage, or a concurrently moved record) are left to
//! [`StoreReader::claims`]. These reads are not tracked by watches.

use super::postings::answers;
use super::reader::StoreReader;
use crate::index::entry::{
    Posting, StatementKey, claim_question, claims_about, claims_after, claims_below,
    split_claim_key,
};
use crate::log::Frame;
use crate::store::error::{ReadError, unreadable};
use crate::store::shared::state::IndexNeeds;
use crate::stored::StoredRecord;
use model::record::Subject;
use model::search::SubjectPart;
use model::{AgentId, Question, Stamp};
use std::ops::ControlFlow;

/// Approximate bytes of claims read per batch. A question with more counts as large, and is not
/// preloaded.
const BATCH_BYTES: u64 = 256 << 10;

/// The filters and limits of a claim listing.
#[derive(Clone, Copy, Debug)]
pub struct ListingTerms<'a> {
    /// The subjects to list; `None` for all subjects.
    pub part: Option<&'a SubjectPart>,
    /// Lists only the questions that sort after this one.
    pub after: Option<&'a Question>,
    /// Lists only claims by these authors, matched by the first 8 bytes of their keys. Large
    /// questions are not filtered.
    pub authors: Option<&'a [AgentId]>,
    /// Lists only claims stamped at or before this time.
    pub as_of: Stamp,
    /// A question with more claims than this counts as large, and is not preloaded.
    pub claims_max: usize,
    /// Once this many index entries are scanned, matching or not, the listing ends after the
    /// current subject.
    pub entries: usize,
    /// Maximum number of questions, even if the listing then ends within a subject.
    pub questions_max: usize,
}

/// A page of consecutive questions, with the locations of their claims.
#[derive(Debug, Default)]
pub struct ClaimListing {
    /// The listed questions, in ascending order.
    pub questions: Vec<ListedQuestion>,
    /// The last question scanned, matching or not; `None` if no more questions follow.
    pub looked_to: Option<Question>,
    /// Number of index entries scanned.
    pub entries: usize,
}

/// A question, and where its claims are.
#[derive(Clone, Debug)]
pub struct ListedQuestion {
    /// The subject and predicate whose claims are listed.
    pub question: Question,
    /// The postings of the claims; `None` if the question is too large to preload.
    postings: Option<Vec<Posting>>,
    bytes: u64,
}

impl ListedQuestion {
    /// Whether the question may have a listed claim that was accepted after `time`.
    pub fn may_have_claims_after(&self, time: Stamp) -> bool {
        let postings = self.postings.as_ref();
        postings.is_none_or(|all| all.iter().any(|it| it.stamp > time))
    }
}

/// A question with its claims in log order, or with `None` if they must be read through
/// [`StoreReader::claims`].
pub type PreloadedQuestion = (Question, Option<Vec<StoredRecord>>);

impl StoreReader {
    /// Lists the questions that match `terms` and whose subject passes `is_wanted`. Reads only the
    /// index.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::questions`].
    pub fn list_claims(
        &self,
        terms: ListingTerms<'_>,
        is_wanted: &dyn Fn(&Subject) -> bool,
    ) -> Result<ClaimListing, ReadError> {
        let prefix = match terms.part {
            Some(SubjectPart::One(subject)) => claims_about(subject),
            part => claims_below(part.map_or("", SubjectPart::text)),
        };
        let mut lister = ClaimLister {
            terms,
            is_wanted,
            listing: ClaimListing::default(),
            subject_key: Vec::new(),
            question_key: Vec::new(),
            is_listing: false,
            passed: 0,
        };
        let mut from = terms.after.map(claims_after).unwrap_or_default();
        loop {
            let step = self.shared.index_with(IndexNeeds::Postings, |index, _| {
                let mut step = Ok(ListingStep::Next);
                index.scan(&prefix, &from, &mut |key, value| {
                    step = lister
                        .take(key, value)
                        .ok_or_else(|| unreadable("q", &key.escape_ascii()));
                    match step {
                        Ok(ListingStep::Next) => ControlFlow::Continue(()),
                        Ok(_) | Err(_) => ControlFlow::Break(()),
                    }
                })?;
                Ok(step?)
            })?;
            match step {
                ListingStep::Skip(question) => from = claims_after(&question),
                ListingStep::Next | ListingStep::End => return Ok(lister.listing),
            }
        }
    }

    /// Reads the claims on listed questions, a batch at a time.
    pub fn read_listed(
        &self,
        questions: Vec<ListedQuestion>,
    ) -> impl Iterator<Item = PreloadedQuestion> {
        let mut questions = questions.into_iter();
        let batches = std::iter::from_fn(move || {
            let mut bytes = 0;
            let last = questions.as_slice().iter().position(|listed| {
                bytes += listed.bytes;
                bytes >= BATCH_BYTES
            });
            let count = last.map_or(questions.len(), |last| last + 1);
            (count > 0).then(|| self.read_batch(questions.by_ref().take(count).collect()))
        });
        batches.flatten()
    }

    fn read_batch(&self, batch: Vec<ListedQuestion>) -> Vec<PreloadedQuestion> {
        let mut postings = Vec::new();
        let mut claims = Vec::with_capacity(batch.len());
        for (place, listed) in batch.iter().enumerate() {
            let own = listed.postings.as_deref().unwrap_or_default();
            postings.extend(own.iter().map(|posting| (*posting, place)));
            claims.push(Vec::with_capacity(own.len()));
        }
        postings.sort_unstable_by_key(|(posting, _)| posting.position.to_bits());
        let frames = Vec::from_iter(postings.iter().map(|(it, _)| (it.position, it.length)));
        self.shared.log.read_each(&frames, &mut |number, frame| {
            if let (Some((posting, place)), Frame::Record(frame)) = (postings.get(number), frame)
                && let Some(record) = StoredRecord::new(&frame, posting.stamp)
                && self.shared.is_named_right(posting.position, &record)
                && let Some(claims) = claims.get_mut(*place)
            {
                claims.push(record);
            }
        });
        let checked = |(listed, claims): (ListedQuestion, Vec<_>)| {
            let is_whole = listed.postings.is_some_and(|it| it.len() == claims.len())
                && claims.iter().all(answers(&listed.question));
            (listed.question, is_whole.then_some(claims))
        };
        batch.into_iter().zip(claims).map(checked).collect()
    }
}

/// The next action of a listing's index scan.
enum ListingStep {
    Next,
    /// Seek past this large question.
    Skip(Question),
    End,
}

struct ClaimLister<'a> {
    terms: ListingTerms<'a>,
    is_wanted: &'a dyn Fn(&Subject) -> bool,
    listing: ClaimListing,
    /// The key prefix of the current subject.
    subject_key: Vec<u8>,
    question_key: Vec<u8>,
    /// Whether the subject that the scan has reached belongs in the listing.
    is_listing: bool,
    /// Number of entries scanned for the current question.
    passed: usize,
}

impl ClaimLister<'_> {
    /// Processes one claim's index entry for the listing, and returns how the scan continues.
    /// Returns `None` if the entry is malformed.
    fn take(&mut self, key: &[u8], value: &[u8]) -> Option<ListingStep> {
        let (question_key, tail) = split_claim_key(key)?;
        if question_key != self.question_key {
            let is_first = self.question_key.is_empty();
            let is_new_subject = is_first || !key.starts_with(&self.subject_key);
            let is_full = self.listing.questions.len() >= self.terms.questions_max
                || (is_new_subject && self.listing.entries >= self.terms.entries);
            if is_full && !is_first {
                self.listing.looked_to = Some(claim_question(&self.question_key)?.0);
                return Some(ListingStep::End);
            }
            self.turn_to(question_key, is_new_subject)?;
        }
        self.listing.entries += 1;
        self.passed += 1;
        let mut is_large = self.passed > self.terms.claims_max;
        if let Some(listed) = self
            .listing
            .questions
            .last_mut()
            .filter(|_| self.is_listing)
        {
            let posting = Posting::decode_claim(tail, value)?;
            let is_wanted = match self.terms.authors {
                Some(authors) => {
                    let author = StatementKey::of_tail(tail)?.author_bytes();
                    let is_known = || listed.postings.iter().flatten().any(|it| *it == posting);
                    authors.iter().any(|it| StatementKey::author(it) == author) && !is_known()
                }
                None => StatementKey::is_first(tail),
            };
            if is_wanted && posting.stamp <= self.terms.as_of {
                listed.bytes += u64::from(posting.length);
                listed.postings.as_mut()?.push(posting);
            }
            is_large |= listed.bytes > BATCH_BYTES;
            listed.postings.take_if(|_| is_large);
        }
        Some(match is_large {
            true => ListingStep::Skip(claim_question(key)?.0),
            false => ListingStep::Next,
        })
    }

    fn turn_to(&mut self, question_key: &[u8], is_new_subject: bool) -> Option<()> {
        question_key.clone_into(&mut self.question_key);
        self.passed = 0;
        if !is_new_subject && !self.is_listing {
            return Some(());
        }
        let (question, _) = claim_question(question_key)?;
        if is_new_subject {
            self.subject_key = claims_about(&question.subject);
            self.is_listing = (self.is_wanted)(&question.subject);
        }
        if self.is_listing {
            self.listing.questions.push(ListedQuestion {
                question,
                postings: Some(Vec::new()),
                bytes: 0,
            });
        }
        Some(())
    }
}
