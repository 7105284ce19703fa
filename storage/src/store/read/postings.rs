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

/// Some records.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PostedRecords {
    /// Those that can be read.
    pub records: Vec<StoredRecord>,
    /// Where those are that cannot.
    pub damaged: Vec<LogPosition>,
}

/// What [`StoreReader::visit_referring`] went over.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VisitSummary {
    /// Where those are that cannot be read.
    pub damaged: BTreeSet<LogPosition>,
    /// From where in the log on more may be found later: nothing before that has a stamp after the
    /// time asked for.
    pub next: LogPosition,
    /// Whether the visit ended at its limit, so that more is there from `next` on.
    pub is_cut: bool,
}

/// Which of many records are wanted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PostingsEnd {
    /// Those that came first after a stamp.
    OldestAfter(Stamp),
    /// Those that came last.
    Newest,
}

/// How many postings are held in memory at a time where records are visited and not kept.
const VISITED_AT_ONCE: usize = 4_096;

/// Some postings under a prefix.
struct PostingScan {
    found: Vec<KeyedPosting>,
    /// The first that was left out for its stamp.
    left_out: Option<LogPosition>,
    /// Just behind the last that was found, or where the next page begins.
    next: LogPosition,
    /// Which limit ended them, if one did.
    full: Option<ReadError>,
}

/// In log order; claims are filed by their authors.
fn in_log_order(mut found: Vec<KeyedPosting>) -> Vec<KeyedPosting> {
    found.sort_unstable_by_key(|(_, posting)| posting.position);
    found
}

/// What a posting led to.
pub(super) enum FiledPosting {
    Record(StoredRecord),
    Damaged(LogPosition),
    /// Something that is filed elsewhere now, and needed there only.
    Nothing,
    /// It was moved or erased meanwhile.
    Changed,
}

impl StoreReader {
    /// The claims on one question with a stamp at or before `as_of`, in log order. Claims after it
    /// are not read. They are held in memory together: at most `max`, whose frames have at most
    /// `bytes_max` bytes. Both are known from the index before the first claim is read.
    ///
    /// # Errors
    ///
    /// [`ReadError::TooMany`] or [`ReadError::TooLarge`] beyond that; [`ReadError::Rebuilding`],
    /// and the others.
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

    /// As many of the claims that [`StoreReader::claims`] would find as keep within its limits, and
    /// how many others there are. Authors share the room fairly, each with its newest claims. A
    /// function of the claims alone, so every owner finds the same. Cost: a look at every posting,
    /// and a read of the log for each claim returned.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::claims`], but no number is too large.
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

    /// The records that refer to something in this relation, with a stamp at or before `as_of`, in
    /// log order: the votes on a claim, for one. Their target need not be known.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::claims`].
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
        if self.has_none(relation)? {
            return Ok(PostedRecords::default());
        }
        self.all(
            || self.postings_within(&prefix, as_of, (max, bytes_max)),
            refers(to, relation),
        )
    }

    /// Hands `visit` what [`StoreReader::referring`] would find from a position in the log on,
    /// however much it is; some of it twice, if records are moved or erased meanwhile.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::claims`], but no number is too large.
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

    /// As [`StoreReader::visit_referring`], but it ends after `max` records.
    ///
    /// # Errors
    ///
    /// The same.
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
        if self.has_none(relation)? {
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

    /// The first or the last of the records that refer to something in this relation, by their
    /// stamps, up to `as_of`: `limit` of them, and those that share a stamp with the last of these.
    /// Cost: a look at every posting, and a read of the log for each record returned.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::claims`], but no number is too large.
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
        if self.has_none(relation)? {
            return Ok(PostedRecords::default());
        }
        self.all(
            || self.postings_at(&prefix, end, as_of, limit),
            refers(to, relation),
        )
    }

    /// Whether it is worth while to ask what each of `signers` says of something in this relation,
    /// of any time: if not, none of them says anything. Watches are over what they say, and not
    /// over what others do.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::claims`], but no number is too large.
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
        if self.has_none(relation)? {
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

    /// Whether anybody refers to something in this relation, at any time. Watches are over all.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::may_be_referred_to`].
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

    /// Whether no record is of the kind that has this relation, so that no look is needed.
    ///
    /// # Errors
    ///
    /// [`ReadError::Rebuilding`] and [`ReadError::Closed`].
    pub fn has_none(&self, relation: ReferenceKind) -> Result<bool, ReadError> {
        let counts_none = || self.counts().of(relation.kind()) == 0;
        if !counts_none() {
            return Ok(false);
        }
        // A rebuild counts from zero, and may end just now.
        self.shared.must_have_postings()?;
        Ok(counts_none())
    }

    /// The postings under `prefix` from a position on and up to `as_of`, each with its key: no
    /// more, and of no more bytes of log, than given.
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

    /// All postings under `prefix` up to `as_of`, or the limit that they exceed.
    fn postings_within(
        &self,
        prefix: &[u8],
        as_of: Stamp,
        limits: (usize, u64),
    ) -> Result<Vec<KeyedPosting>, ReadError> {
        let page = self.postings(prefix, LogPosition::START, as_of, limits)?;
        page.full.map_or(Ok(page.found), Err)
    }

    /// The postings at one end of those under `prefix`, in the order of their stamps from there:
    /// `limit`, and those that share a stamp with the last of them.
    fn postings_at(
        &self,
        prefix: &[u8],
        end: PostingsEnd,
        as_of: Stamp,
        limit: usize,
    ) -> Result<Vec<KeyedPosting>, ReadError> {
        // By how far they are from that end.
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

    fn each_posting(
        &self,
        prefix: &[u8],
        from_key: &[u8],
        visit: &mut dyn FnMut(&[u8], Posting) -> ControlFlow<()>,
    ) -> Result<(), ReadError> {
        let is_of_claims = IndexTable::of(prefix) == Some(IndexTable::Question);
        let decode = if is_of_claims {
            Posting::decode_claim
        } else {
            Posting::decode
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

    /// The records that the postings lead to which `find` finds, in their order; `fits` says
    /// whether a record belongs there. If one is moved or erased meanwhile, they are looked for
    /// again.
    pub(crate) fn all(
        &self,
        find: impl Fn() -> Result<Vec<KeyedPosting>, ReadError>,
        fits: impl Fn(&StoredRecord) -> bool,
    ) -> Result<PostedRecords, ReadError> {
        let mut claims = PostedRecords::default();
        for _ in 0..ATTEMPTS {
            claims = PostedRecords::default();
            let mut changed = false;
            for (key, posting) in find()? {
                match self.filed(&key, &posting, &fits)? {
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

    /// What a posting leads to; `fits` says whether a record belongs there.
    pub(super) fn filed(
        &self,
        key: &[u8],
        posting: &Posting,
        fits: &impl Fn(&StoredRecord) -> bool,
    ) -> Result<FiledPosting, ReadError> {
        match read_posting(&self.shared.log, posting) {
            // Once it was written anew, it is filed by what it says, and this posting belongs to no
            // record.
            Ok(record) if !self.shared.is_named_right(posting.position, &record) => {
                let entry = self.shared.id_entry(&record.id())?;
                let is_needed = entry.is_some_and(|entry| entry.position == posting.position);
                Ok(if is_needed {
                    FiledPosting::Damaged(posting.position)
                } else {
                    FiledPosting::Nothing
                })
            }
            Ok(record) if fits(&record) => Ok(FiledPosting::Record(record)),
            Err(ReadError::Log(log::FrameReadError::Damaged(position))) => {
                Ok(FiledPosting::Damaged(position))
            }
            Ok(_) | Err(ReadError::Index(_)) => self.shared.gone(key, posting),
            Err(error) => Err(error),
        }
    }
}

/// Whether a record is a claim on this question.
pub fn answers(question: &Question) -> impl Fn(&StoredRecord) -> bool {
    move |record| {
        record.assertion().is_some_and(|signed| {
            signed.body.subject.as_str() == question.subject.as_str()
                && signed.body.predicate.as_str() == question.predicate.as_str()
        })
    }
}

/// Whether a record is filed as one that refers to something in this relation.
fn refers(to: ReferenceAnchor, relation: ReferenceKind) -> impl Fn(&StoredRecord) -> bool {
    move |record| {
        record
            .filed_under()
            .contains(&RecordReference { to, relation })
    }
}

impl SharedStore {
    /// A posting led nowhere: fine if it was taken back meanwhile. Else the index is wrong, unless
    /// the disk put another frame there.
    fn gone(&self, key: &[u8], posting: &Posting) -> Result<FiledPosting, ReadError> {
        let found = self.with_index(|index| Ok(index.get(key)?))?;
        if found != Some(posting.value()) {
            return Ok(FiledPosting::Changed);
        }
        if !self.log.vouches_for(posting.position)? {
            return Ok(FiledPosting::Damaged(posting.position));
        }
        let wrong = format!(
            "{} points to {}, where something else is",
            key.escape_ascii(),
            posting.position
        );
        self.with_index(|_| Err(IndexError::Disagrees(wrong).into()))
    }
}
