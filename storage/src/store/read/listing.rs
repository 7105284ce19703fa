//! Reads the claims on many consecutive questions: one pass over the index lists them, and
//! neighbours in the log are read together.
//!
//! Unusual cases (a large question, damage, or a concurrently moved record) are left to
//! [`StoreReader::claims`]. These reads are not tracked by watches.

use super::postings::{PostedRecords, answers};
use super::reader::StoreReader;
use super::recent::{EntryAge, RecentClaims, StatementCutter, StatementDepth, read_from};
use crate::index::entry::{
    Posting, StatementKey, claim_question, claims_about, claims_after, claims_below, claims_on,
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
    /// Lists only each author's newest statements; `None` lists all.
    pub depth: Option<StatementDepth>,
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
    /// The oldest listed statement of each author whose older ones were skipped.
    cuts: Vec<StatementKey>,
    /// If set, the skipped statements are wanted only if one was accepted after this time.
    wanted_after: Option<Stamp>,
}

impl ListedQuestion {
    /// Whether the question has a listed claim that was accepted after `time`, or is too large to
    /// tell.
    pub fn lists_claim_after(&self, time: Stamp) -> bool {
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
            cutter: None,
            recent_postings: 0,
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
                ListingStep::Seek(key) => from = key,
                ListingStep::Next | ListingStep::End => return Ok(lister.listing),
            }
        }
    }

    /// Keeps a question only if one of its skipped statements may have been accepted after `time`,
    /// despite its old date. If the recent statements do not suffice and the index shows no such
    /// claim, [`Self::read_listed`] returns the question without claims.
    pub fn if_skipped_claim_after(
        &self,
        listed: ListedQuestion,
        time: Stamp,
    ) -> Option<ListedQuestion> {
        let may_have_one =
            !listed.cuts.is_empty() && self.shared.arrivals.bound(&listed.question) > time;
        may_have_one.then_some(ListedQuestion {
            wanted_after: Some(time),
            ..listed
        })
    }

    /// Reads the claims on the questions that were listed under `terms`, a batch at a time. Where
    /// older statements were skipped, `completes` says whether the recent ones suffice, and may add
    /// claims to them. If they do not suffice, all claims on that question are read.
    pub fn read_listed(
        &self,
        questions: Vec<ListedQuestion>,
        terms: ListingTerms<'_>,
        mut completes: impl FnMut(&Question, &mut RecentClaims) -> bool,
    ) -> impl Iterator<Item = PreloadedQuestion> {
        batches(questions).flat_map(move |mut batch| {
            let skipped = |it: &mut ListedQuestion| (std::mem::take(&mut it.cuts), it.wanted_after);
            let skipped = Vec::from_iter(batch.iter_mut().map(skipped));
            let mut preloaded = Vec::with_capacity(batch.len());
            let mut relisted = Vec::new();
            let read = self.read_batch(batch).into_iter().zip(skipped);
            for ((question, records), (cuts, wanted_after)) in read {
                if cuts.is_empty() || records.is_none() {
                    preloaded.push(Some((question, records)));
                } else if let Some(mut recent) = records.and_then(|it| as_recent(it, &cuts))
                    && completes(&question, &mut recent)
                {
                    preloaded.push(Some((question, Some(recent.claims.records))));
                } else if wanted_after.is_some_and(|it| self.has_no_claim_after(&question, it)) {
                    preloaded.push(Some((question, Some(Vec::new()))));
                } else {
                    preloaded.push(None);
                    relisted.push(self.list_whole(question, terms));
                }
            }
            let mut whole = batches(relisted).flat_map(move |it| self.read_batch(it));
            (preloaded.into_iter()).filter_map(move |it| it.or_else(|| whole.next()))
        })
    }

    /// Whether the index shows that no claim on `question` was accepted after `time`. A failure
    /// counts as no, so that the read of all claims reports it.
    fn has_no_claim_after(&self, question: &Question, time: Stamp) -> bool {
        let mut has_later = false;
        let scanned = self.each_posting(&claims_on(question), &[], &mut |_, posting| {
            has_later = posting.stamp > time;
            match has_later {
                true => ControlFlow::Break(()),
                false => ControlFlow::Continue(()),
            }
        });
        scanned.is_ok() && !has_later
    }

    /// Lists all claims on a question. If that fails, the question is not preloaded.
    fn list_whole(&self, question: Question, terms: ListingTerms<'_>) -> ListedQuestion {
        let limits = (terms.claims_max, BATCH_BYTES);
        let found = self.postings_within(&claims_on(&question), terms.as_of, limits);
        let postings = (found.ok()).map(|all| Vec::from_iter(all.into_iter().map(|(_, it)| it)));
        let lengths = postings.iter().flatten().map(|it| u64::from(it.length));
        ListedQuestion {
            question,
            bytes: lengths.sum(),
            postings,
            cuts: Vec::new(),
            wanted_after: None,
        }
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
        let are_named = (self.shared).were_named_right(frames.iter().map(|(at, _)| *at));
        self.shared.log.read_each(&frames, &mut |number, frame| {
            if let (Some((posting, place)), Frame::Record(frame)) = (postings.get(number), frame)
                && let Some(record) = StoredRecord::new(&frame, posting.stamp)
                && (are_named || self.shared.is_named_right(posting.position, &record))
                && let Some(claims) = claims.get_mut(*place)
            {
                claims.push(record);
            }
        });
        let checked = |(listed, mut claims): (ListedQuestion, Vec<_>)| {
            let is_whole = listed.postings.is_some_and(|it| it.len() == claims.len())
                && claims.iter().all(answers(&listed.question));
            claims.retain(|claim| !self.shared.notes.hides(claim));
            (listed.question, is_whole.then_some(claims))
        };
        batch.into_iter().zip(claims).map(checked).collect()
    }
}

/// Splits listed questions into batches of about [`BATCH_BYTES`].
fn batches(questions: Vec<ListedQuestion>) -> impl Iterator<Item = Vec<ListedQuestion>> {
    let mut questions = questions.into_iter();
    std::iter::from_fn(move || {
        let mut bytes = 0;
        let last = questions.as_slice().iter().position(|listed| {
            bytes += listed.bytes;
            bytes >= BATCH_BYTES
        });
        let count = last.map_or(questions.len(), |last| last + 1);
        (count > 0).then(|| questions.by_ref().take(count).collect())
    })
}

fn as_recent(records: Vec<StoredRecord>, cuts: &[StatementKey]) -> Option<RecentClaims> {
    Some(RecentClaims {
        read_from: read_from(&records, cuts)?,
        claims: PostedRecords {
            records,
            damaged: Vec::new(),
        },
    })
}

/// The next action of a listing's index scan.
enum ListingStep {
    Next,
    /// Seek to this key, past a large question or an author's older statements.
    Seek(Vec<u8>),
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
    /// Also runs on subjects that are not listed, so that listings of different partitions end at
    /// the same subject.
    cutter: Option<StatementCutter>,
    /// Number of the current question's postings up to the last recent one.
    recent_postings: usize,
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
        let posting = Posting::decode_claim(tail, value)?;
        let statement = StatementKey::of_tail(tail)?;
        let is_seen = posting.stamp <= self.terms.as_of;
        let cutter = self.cutter.as_mut().filter(|_| is_seen);
        let age = cutter.map(|it| it.take(statement));
        if age == Some(EntryAge::Old) {
            self.forget_spare_entries(statement)?;
            let next = [question_key, &statement.next_author()].concat();
            return Some(ListingStep::Seek(next));
        }
        self.listing.entries += 1;
        self.passed += 1;
        let mut is_large = self.passed > self.terms.claims_max;
        if is_seen && let Some(listed) = self.listed_for(statement) {
            let postings = listed.postings.as_mut()?;
            // A claim is indexed under each of its authors, and first under the first of them.
            if StatementKey::is_first(tail) || !postings.contains(&posting) {
                listed.bytes += u64::from(posting.length);
                postings.push(posting);
            }
            is_large |= listed.bytes > BATCH_BYTES;
            if age == Some(EntryAge::Recent) {
                self.recent_postings = postings.len();
            }
        }
        if !is_large {
            return Some(ListingStep::Next);
        }
        if self.is_listing {
            self.listing.questions.last_mut()?.postings = None;
        }
        Some(ListingStep::Seek(claims_after(&claim_question(key)?.0)))
    }

    /// The current question, if it is listed and the author of `statement` is wanted.
    fn listed_for(&mut self, statement: StatementKey) -> Option<&mut ListedQuestion> {
        let is_author = |it: &AgentId| StatementKey::author(it) == statement.author_bytes();
        let is_wanted =
            self.is_listing && (self.terms.authors).is_none_or(|all| all.iter().any(is_author));
        self.listing.questions.last_mut().filter(|_| is_wanted)
    }

    /// Takes back the entries behind the recent statements of the author of `statement`.
    fn forget_spare_entries(&mut self, statement: StatementKey) -> Option<()> {
        let spare = self.terms.depth?.spare_claims;
        self.listing.entries -= spare;
        self.passed -= spare;
        let cut = self.cutter.as_mut()?.cuts.pop()?;
        let recent = self.recent_postings;
        if let Some(listed) = self.listed_for(statement) {
            for posting in listed.postings.as_mut()?.drain(recent..) {
                listed.bytes -= u64::from(posting.length);
            }
            listed.cuts.push(cut);
        }
        Some(())
    }

    fn turn_to(&mut self, question_key: &[u8], is_new_subject: bool) -> Option<()> {
        question_key.clone_into(&mut self.question_key);
        self.passed = 0;
        self.cutter = (self.terms.depth).map(|it| StatementCutter::new(it, &[]));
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
                cuts: Vec::new(),
                wanted_after: None,
            });
        }
        Some(())
    }
}
