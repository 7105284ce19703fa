//! Reads records through their postings: claims by their question, other records by their
//! references.
//!
//! A posting says where a record is and when it was accepted, so records that are too late or
//! beyond a limit are known before the log is read.

use super::fair_share::{FairShare, KeyedPosting};
use super::lookup::ATTEMPTS;
use super::reader::StoreReader;
use crate::index::IndexError;
use crate::index::entry::{
    IndexTable, Posting, StatementKey, claims_on, position_bytes, referring_to,
};
use crate::log::{self, LogPosition};
use crate::reference::{RecordReference, ReferenceAnchor, ReferenceKind};
use crate::store::entries::posting_keys::read_posting;
use crate::store::error::{ReadError, unreadable};
use crate::store::shared::state::{IndexNeeds, SharedStore};
use crate::stored::StoredRecord;
use model::record::{Predicate, Subject};
use model::{AgentId, Question, Stamp};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

/// The records found through a set of postings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PostedRecords {
    /// The matching records that could be read from the log.
    pub records: Vec<StoredRecord>,
    /// The log positions of the damaged records.
    pub damaged: Vec<LogPosition>,
}

/// The result of [`StoreReader::visit_referring`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VisitSummary {
    /// The log positions of the damaged records.
    pub damaged: BTreeSet<LogPosition>,
    /// The position at which a later visit should resume. No matching record before it was skipped
    /// for being stamped after `as_of`.
    pub next: LogPosition,
    /// Whether the visit stopped at its limit, so that more records follow from `next`.
    pub is_cut: bool,
}

/// Selects the oldest or the newest of the matching records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PostingsEnd {
    /// The oldest records stamped after this time.
    OldestAfter(Stamp),
    /// The newest records.
    Newest,
}

/// Number of postings held in memory at a time while records are streamed to a visitor.
const VISITED_AT_ONCE: usize = 4_096;

/// A page of the postings under a key prefix.
struct PostingScan {
    found: Vec<KeyedPosting>,
    /// The position of the first posting skipped for being stamped after `as_of`.
    left_out: Option<LogPosition>,
    /// The position at which the next page begins.
    next: LogPosition,
    /// The error for the count or byte limit that stopped the scan; `None` if no limit was reached.
    full: Option<ReadError>,
}

/// Sorts postings by log position. The index orders claims by author.
fn in_log_order(mut found: Vec<KeyedPosting>) -> Vec<KeyedPosting> {
    found.sort_unstable_by_key(|(_, posting)| posting.position);
    found
}

/// The result of reading the record that a posting points to.
pub(super) enum FiledPosting {
    Record(StoredRecord),
    Damaged(LogPosition),
    /// The posting is stale: its record is now indexed elsewhere, or a rule has erased it.
    Nothing,
    /// The record was moved or erased concurrently.
    Changed,
}

impl StoreReader {
    /// Reads the claims on one question stamped at or before `as_of`, in log order. All are held in
    /// memory, limited to `max` claims and `bytes_max` bytes of frames. Stamps and limits are
    /// checked in the index before any claim is read.
    ///
    /// # Errors
    ///
    /// Returns [`ReadError::TooMany`] or [`ReadError::TooLarge`] if a limit is exceeded,
    /// [`ReadError::Rebuilding`] during a rebuild, or another error if the index or the log is
    /// unavailable.
    pub fn claims(
        &self,
        subject: &Subject,
        predicate: &Predicate,
        as_of: Stamp,
        max: usize,
        bytes_max: u64,
    ) -> Result<PostedRecords, ReadError> {
        let question = Question {
            subject: subject.clone(),
            predicate: predicate.clone(),
        };
        let prefix = claims_on(&question);
        self.note(&prefix);
        self.all(
            || {
                Ok(in_log_order(self.postings_within(
                    &prefix,
                    as_of,
                    (max, bytes_max),
                )?))
            },
            answers(&question),
        )
    }

    /// Like [`StoreReader::claims`], but returns as many claims as fit the limits, and the number
    /// left out. Each author gets a fair share, filled with its newest claims. The selection
    /// depends only on the claims, so every owner makes the same one.
    ///
    /// Scans all postings of the question, and reads the log once per claim returned.
    ///
    /// # Errors
    ///
    /// Fails like [`StoreReader::claims`], except that exceeding a limit is not an error.
    pub fn newest_claims(
        &self,
        question: &Question,
        as_of: Stamp,
        max: usize,
        bytes_max: u64,
    ) -> Result<(PostedRecords, u64), ReadError> {
        let prefix = claims_on(question);
        self.note(&prefix);
        let left_out = Cell::new(0);
        let find = || {
            let (found, others) = self.newest_postings(&prefix, as_of, (max, bytes_max))?;
            left_out.set(others);
            Ok(in_log_order(found))
        };
        let claims = self.all(find, answers(question))?;
        Ok((claims, left_out.get()))
    }

    /// Reads the records that refer to `to` by `relation`, such as the votes on a claim. Returns
    /// those stamped at or before `as_of`, in log order. The target need not be stored.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::claims`].
    pub fn referring(
        &self,
        to: ReferenceAnchor,
        relation: ReferenceKind,
        as_of: Stamp,
        max: usize,
        bytes_max: u64,
    ) -> Result<PostedRecords, ReadError> {
        let prefix = referring_to(&to, relation);
        self.note(&prefix);
        if self.holds_none(relation)? {
            return Ok(PostedRecords::default());
        }
        self.all(
            || self.postings_within(&prefix, as_of, (max, bytes_max)),
            refers(to, relation),
        )
    }

    /// Like [`StoreReader::referring`], but streams the records from position `from` to `visit`,
    /// without limits. Some may be visited twice if records are moved or erased concurrently.
    ///
    /// # Errors
    ///
    /// Fails like [`StoreReader::claims`], except that there are no limit errors.
    pub fn visit_referring(
        &self,
        to: ReferenceAnchor,
        relation: ReferenceKind,
        from: LogPosition,
        as_of: Stamp,
        visit: &mut dyn FnMut(StoredRecord),
    ) -> Result<VisitSummary, ReadError> {
        self.visit_first_referring((to, relation), from, as_of, usize::MAX, visit)
    }

    /// Like [`StoreReader::visit_referring`], but stops after `max` records.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as `visit_referring`.
    pub fn visit_first_referring(
        &self,
        (to, relation): (ReferenceAnchor, ReferenceKind),
        from: LogPosition,
        as_of: Stamp,
        max: usize,
        visit: &mut dyn FnMut(StoredRecord),
    ) -> Result<VisitSummary, ReadError> {
        let prefix = referring_to(&to, relation);
        self.note(&prefix);
        let mut visited = VisitSummary {
            next: from,
            ..VisitSummary::default()
        };
        if self.holds_none(relation)? {
            return Ok(visited);
        }
        let mut from = from;
        let mut left_out = None;
        let mut changes = 0;
        let mut left = max;
        loop {
            let at_once = left.min(VISITED_AT_ONCE);
            let page = self.postings(&prefix, from, as_of, (at_once, u64::MAX))?;
            let mut changed = false;
            for (key, posting) in page.found {
                match self.filed(&key, &posting, &refers(to, relation))? {
                    FiledPosting::Record(record) => visit(record),
                    FiledPosting::Damaged(position) => drop(visited.damaged.insert(position)),
                    FiledPosting::Nothing => {}
                    FiledPosting::Changed => changed = true,
                }
            }
            if changed && changes < ATTEMPTS {
                changes += 1;
                continue;
            }
            left_out = left_out.or(page.left_out);
            left -= at_once;
            if page.full.is_none() || left == 0 {
                visited.next = left_out.unwrap_or(page.next);
                visited.is_cut = page.full.is_some();
                return Ok(visited);
            }
            from = page.next;
        }
    }

    /// Reads the `limit` oldest or newest records that refer to `to` by `relation` and are stamped
    /// at or before `as_of`. Records tied with the last one's stamp are included too.
    ///
    /// Scans all postings of the target, and reads the log once per record returned.
    ///
    /// # Errors
    ///
    /// Fails like [`StoreReader::claims`], except that there are no limit errors.
    pub fn some_referring(
        &self,
        to: ReferenceAnchor,
        relation: ReferenceKind,
        end: PostingsEnd,
        as_of: Stamp,
        limit: usize,
    ) -> Result<PostedRecords, ReadError> {
        let prefix = referring_to(&to, relation);
        self.note(&prefix);
        if self.holds_none(relation)? {
            return Ok(PostedRecords::default());
        }
        self.all(
            || self.postings_at(&prefix, end, as_of, limit),
            refers(to, relation),
        )
    }

    /// Whether any of `signers` may have a record that refers to `to` by `relation`, at any time.
    /// `false` is definite, so per-signer lookups can be skipped. Watches track only these signers'
    /// references.
    ///
    /// # Errors
    ///
    /// Fails like [`StoreReader::claims`], except that there are no limit errors.
    pub fn may_be_referred_to<'a>(
        &self,
        to: ReferenceAnchor,
        relation: ReferenceKind,
        signers: impl IntoIterator<Item = &'a AgentId>,
    ) -> Result<bool, ReadError> {
        if self.is_watched() {
            for signer in signers {
                self.note(&referring_to(&to.by_agent(signer), relation));
            }
        }
        if self.holds_none(relation)? {
            return Ok(false);
        }
        let first = self.postings(
            &referring_to(&to, relation),
            LogPosition::START,
            Stamp::MAX,
            (0, u64::MAX),
        )?;
        Ok(first.full.is_some())
    }

    /// Whether any record refers to `to` by `relation`, at any time. Watches track the references
    /// of all signers.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::may_be_referred_to`].
    pub fn is_referred_to(
        &self,
        to: ReferenceAnchor,
        relation: ReferenceKind,
    ) -> Result<bool, ReadError> {
        if self.is_watched() {
            self.note(&referring_to(&to, relation));
        }
        self.may_be_referred_to(to, relation, [])
    }

    /// Whether the store has no record of the kind that uses `relation`, so that lookups can be
    /// skipped. Never true under a watch, which must learn of lookups without a result too.
    ///
    /// # Errors
    ///
    /// Returns [`ReadError::Rebuilding`] during a rebuild, and [`ReadError::Closed`] if the store
    /// is closed.
    pub fn has_none(&self, relation: ReferenceKind) -> Result<bool, ReadError> {
        Ok(!self.is_watched() && self.holds_none(relation)?)
    }

    fn holds_none(&self, relation: ReferenceKind) -> Result<bool, ReadError> {
        let counts_none = || self.counts().of(relation.kind()) == 0;
        if !counts_none() {
            return Ok(false);
        }
        // A rebuild counts from zero and may have just finished, so check the state and count
        // again.
        self.shared.must_have_postings()?;
        Ok(counts_none())
    }

    /// Scans a page of postings under `prefix`, from position `from` and stamped at or before
    /// `as_of`. Stops at `max` postings or `bytes_max` bytes of frames.
    fn postings(
        &self,
        prefix: &[u8],
        from: LogPosition,
        as_of: Stamp,
        (max, bytes_max): (usize, u64),
    ) -> Result<PostingScan, ReadError> {
        let from_key = [prefix, &position_bytes(from)].concat();
        let mut page = PostingScan {
            found: Vec::new(),
            left_out: None,
            next: from,
            full: None,
        };
        let mut bytes = 0;
        self.each_posting(prefix, &from_key, &mut |key, posting| {
            if posting.stamp > as_of {
                page.left_out = page.left_out.or(Some(posting.position));
                return ControlFlow::Continue(());
            }
            bytes += u64::from(posting.length);
            page.full = match page.found.len() {
                len if len == max => Some(ReadError::TooMany(max)),
                _ if bytes > bytes_max => Some(ReadError::TooLarge(bytes_max)),
                _ => None,
            };
            if page.full.is_some() {
                page.next = posting.position;
                return ControlFlow::Break(());
            }
            page.next = LogPosition::from_bits(posting.position.to_bits() + 1);
            page.found.push((key.to_vec(), posting));
            ControlFlow::Continue(())
        })?;
        Ok(page)
    }

    /// Returns all postings under `prefix` up to `as_of`, or an error if they exceed `limits`.
    pub(super) fn postings_within(
        &self,
        prefix: &[u8],
        as_of: Stamp,
        limits: (usize, u64),
    ) -> Result<Vec<KeyedPosting>, ReadError> {
        let page = self.postings(prefix, LogPosition::START, as_of, limits)?;
        page.full.map_or(Ok(page.found), Err)
    }

    /// Returns the `limit` oldest or newest postings under `prefix`, sorted by stamp from that end,
    /// plus any tied with the last one.
    fn postings_at(
        &self,
        prefix: &[u8],
        end: PostingsEnd,
        as_of: Stamp,
        limit: usize,
    ) -> Result<Vec<KeyedPosting>, ReadError> {
        // Keyed by distance from the requested end.
        let mut nearest = BTreeMap::<u64, Vec<KeyedPosting>>::new();
        let mut len = 0;
        self.each_posting(prefix, &[], &mut |key, posting| {
            let (rank, is_wanted) = match end {
                PostingsEnd::OldestAfter(after) => (posting.stamp.to_bits(), posting.stamp > after),
                PostingsEnd::Newest => (!posting.stamp.to_bits(), true),
            };
            let is_too_far = len >= limit
                && nearest
                    .last_key_value()
                    .is_none_or(|(last, _)| rank > *last);
            if is_wanted && posting.stamp <= as_of && !is_too_far {
                nearest
                    .entry(rank)
                    .or_default()
                    .push((key.to_vec(), posting));
                len += 1;
                while let Some(last) = nearest
                    .last_entry()
                    .filter(|last| len - last.get().len() >= limit)
                {
                    len -= last.remove().len();
                }
            }
            ControlFlow::Continue(())
        })?;
        Ok(nearest.into_values().flatten().collect())
    }

    /// The newest postings under `prefix` up to `as_of` that keep within the limits.
    fn newest_postings(
        &self,
        prefix: &[u8],
        as_of: Stamp,
        limits: (usize, u64),
    ) -> Result<(Vec<KeyedPosting>, u64), ReadError> {
        let mut share = FairShare::within(limits);
        self.each_posting(prefix, &[], &mut |key, posting| {
            let statement = key.get(prefix.len()..).and_then(StatementKey::of_tail);
            if let Some(statement) = statement.filter(|_| posting.stamp <= as_of) {
                share.offer(statement, (key.to_vec(), posting));
            }
            ControlFlow::Continue(())
        })?;
        Ok(share.finish())
    }

    pub(super) fn each_posting(
        &self,
        prefix: &[u8],
        from_key: &[u8],
        visit: &mut dyn FnMut(&[u8], Posting) -> ControlFlow<()>,
    ) -> Result<(), ReadError> {
        let is_of_claims = IndexTable::of(prefix) == Some(IndexTable::Question);
        let decode = match IndexTable::of(prefix) {
            Some(IndexTable::Question) => Posting::decode_claim,
            Some(IndexTable::Expiry | IndexTable::Vote) => Posting::decode_timed,
            Some(_) | None => Posting::decode,
        };
        self.shared.index_with(IndexNeeds::Postings, |index, _| {
            let mut failed = None;
            index.scan(prefix, from_key, &mut |key, value| {
                let tail = key.get(prefix.len()..).unwrap_or_default();
                if is_of_claims && !StatementKey::is_first(tail) {
                    return ControlFlow::Continue(());
                }
                let Some(posting) = decode(tail, value) else {
                    failed = Some(unreadable("posting", &key.escape_ascii()).into());
                    return ControlFlow::Break(());
                };
                visit(key, posting)
            })?;
            failed.map_or(Ok(()), Err)
        })
    }

    /// Reads the records of the postings that `find` returns, in order. `fits` checks that a record
    /// matches its posting. Retries if a record is moved or erased concurrently.
    pub(crate) fn all(
        &self,
        find: impl Fn() -> Result<Vec<KeyedPosting>, ReadError>,
        fits: impl Fn(&StoredRecord) -> bool,
    ) -> Result<PostedRecords, ReadError> {
        let mut claims = PostedRecords::default();
        for _ in 0..ATTEMPTS {
            claims = PostedRecords::default();
            let mut changed = false;
            let found = find()?;
            for ((key, posting), record) in found.iter().zip(self.read_neighbours(&found)) {
                let read = record.map_or_else(|| read_posting(&self.shared.log, posting), Ok);
                match self.checked(read, key, posting, &fits)? {
                    FiledPosting::Record(record) => claims.records.push(record),
                    FiledPosting::Damaged(position) => claims.damaged.push(position),
                    FiledPosting::Nothing => {}
                    FiledPosting::Changed => changed = true,
                }
            }
            if !changed {
                break;
            }
        }
        Ok(claims)
    }

    /// Reads the records of several postings, and those that lie close in the log together. Any
    /// that are `None` must be read singly, which tells why.
    fn read_neighbours(&self, postings: &[KeyedPosting]) -> Vec<Option<StoredRecord>> {
        let mut records = vec![None; postings.len()];
        let frames = Vec::from_iter(postings.iter().map(|(_, it)| (it.position, it.length)));
        if frames.len() > 1 && frames.is_sorted() {
            self.shared.log.read_each(&frames, &mut |number, frame| {
                let place = postings.get(number).zip(records.get_mut(number));
                if let (Some(((_, posting), record)), log::Frame::Record(frame)) = (place, frame) {
                    *record = StoredRecord::new(&frame, posting.stamp);
                }
            });
        }
        records
    }

    /// Reads the record that a posting points to. `fits` checks that the record matches the
    /// posting.
    pub(super) fn filed(
        &self,
        key: &[u8],
        posting: &Posting,
        fits: &impl Fn(&StoredRecord) -> bool,
    ) -> Result<FiledPosting, ReadError> {
        self.checked(read_posting(&self.shared.log, posting), key, posting, fits)
    }

    /// Decides what it means that reading a posting's record had this outcome.
    fn checked(
        &self,
        read: Result<StoredRecord, ReadError>,
        key: &[u8],
        posting: &Posting,
        fits: &impl Fn(&StoredRecord) -> bool,
    ) -> Result<FiledPosting, ReadError> {
        match read {
            // The content does not match its id. If the record has since been rewritten, it is
            // indexed by its correct content, and this posting is stale.
            Ok(record) if !self.shared.is_named_right(posting.position, &record) => {
                let entry = self.shared.id_entry(&record.id())?;
                let is_needed = entry.is_some_and(|entry| entry.position == posting.position);
                Ok(if is_needed {
                    FiledPosting::Damaged(posting.position)
                } else {
                    FiledPosting::Nothing
                })
            }
            Ok(record) if self.shared.notes.hides(&record) => Ok(FiledPosting::Nothing),
            Ok(record) if fits(&record) => Ok(FiledPosting::Record(record)),
            Err(ReadError::Log(log::FrameReadError::Damaged(position))) => {
                Ok(FiledPosting::Damaged(position))
            }
            Ok(_) | Err(ReadError::Index(_)) => self.shared.gone(key, posting),
            Err(error) => Err(error),
        }
    }
}

/// Returns a filter that matches the claims on `question`.
pub fn answers(question: &Question) -> impl Fn(&StoredRecord) -> bool {
    move |record| {
        record.assertion().is_some_and(|signed| {
            signed.body.subject.as_str() == question.subject.as_str()
                && signed.body.predicate.as_str() == question.predicate.as_str()
        })
    }
}

/// Returns a filter that matches the records that refer to `to` by `relation`.
fn refers(to: ReferenceAnchor, relation: ReferenceKind) -> impl Fn(&StoredRecord) -> bool {
    move |record| {
        record
            .filed_under()
            .contains(&RecordReference { to, relation })
    }
}

impl SharedStore {
    /// Handles a posting that does not lead to its record. This is fine if the posting changed
    /// concurrently. Otherwise the index is wrong, unless the disk misplaced a frame.
    fn gone(&self, key: &[u8], posting: &Posting) -> Result<FiledPosting, ReadError> {
        let found = self.with_index(|index| Ok(index.get(key)?))?;
        if found != Some(posting.value()) {
            return Ok(FiledPosting::Changed);
        }
        if !self.log.vouches_for(posting.position)? {
            return Ok(FiledPosting::Damaged(posting.position));
        }
        let wrong = format!(
            "{} points to {}, which holds a different frame",
            key.escape_ascii(),
            posting.position
        );
        self.with_index(|_| Err(IndexError::Disagrees(wrong).into()))
    }
}
