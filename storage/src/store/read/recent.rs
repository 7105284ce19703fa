//! Reads each author's newest statements on a question, and seeks past the older ones.
//!
//! The caller decides whether those statements are enough for an answer. The selection depends only
//! on the claims, so every owner makes the same one.

use super::fair_share::KeyedPosting;
use super::postings::{PostedRecords, answers};
use super::reader::StoreReader;
use crate::index::entry::{StatementKey, claims_on};
use crate::store::error::ReadError;
use crate::stored::StoredRecord;
use model::{AgentId, Question, Stamp, Timestamp};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

/// The number of authors on a question whose statements are read to the full depth.
const DEEP_AUTHORS_MAX: usize = 100;
/// Maximum number of statements that are read of each further author.
const SHALLOW_STATEMENTS_MAX: usize = 3;

/// How far back each author's statements are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StatementDepth {
    /// The number of newest statements that are read; at least 1. From [`u32::MAX`] on, all
    /// statements of all authors are read.
    pub statements: usize,
    /// An author's older claims are read too if there are at most this many, since a seek would
    /// cost more.
    pub spare_claims: usize,
}

/// The newest statements of each author on a question.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecentClaims {
    /// The claims of those statements, without duplicates.
    pub claims: PostedRecords,
    /// The keys whose claims were not all read. Each has the timestamp from which all were.
    pub read_from: BTreeMap<AgentId, Timestamp>,
}

impl StatementDepth {
    /// The number of statements that are read of the author at `place`, which counts a question's
    /// authors from 0 in the order of their keys.
    pub fn of_author(self, place: usize) -> usize {
        match place < DEEP_AUTHORS_MAX || self.statements >= u32::MAX as usize {
            true => self.statements,
            false => self.statements.min(SHALLOW_STATEMENTS_MAX),
        }
    }
}

impl StoreReader {
    /// Reads each author's newest statements on `question` that are stamped at or before `as_of`,
    /// and all statements of the `whole_authors`. The limits are a number of claims and their
    /// bytes.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::claims`].
    pub fn recent_claims(
        &self,
        question: &Question,
        as_of: Stamp,
        depth: StatementDepth,
        whole_authors: &[AgentId],
        limits: (usize, u64),
    ) -> Result<RecentClaims, ReadError> {
        let prefix = claims_on(question);
        self.note(&prefix);
        let cuts = Cell::new(Vec::new());
        let find = || {
            let mut cutter = StatementCutter::new(depth, whole_authors);
            let found = self.recent_postings(&prefix, as_of, &mut cutter, limits)?;
            cuts.set(cutter.cuts);
            Ok(found)
        };
        let claims = self.all(find, answers(question))?;
        if let Some(read_from) = read_from(&claims.records, &cuts.take()) {
            return Ok(RecentClaims { claims, read_from });
        }
        let Question { subject, predicate } = question;
        Ok(RecentClaims {
            claims: self.claims(subject, predicate, as_of, limits.0, limits.1)?,
            read_from: BTreeMap::new(),
        })
    }

    fn recent_postings(
        &self,
        prefix: &[u8],
        as_of: Stamp,
        cutter: &mut StatementCutter,
        (max, bytes_max): (usize, u64),
    ) -> Result<Vec<KeyedPosting>, ReadError> {
        // A claim is indexed under each of its authors, so its position tells whether it is new.
        let mut found = BTreeMap::new();
        let mut spare = Vec::new();
        let mut bytes = 0;
        let mut next = Some(Vec::new());
        while let Some(from) = next.take() {
            self.each_claim(prefix, &from, &mut |key, statement, posting| {
                if posting.stamp > as_of {
                    return ControlFlow::Continue(());
                }
                let age = cutter.take(statement);
                let keyed = (key.to_vec(), posting);
                if found.insert(posting.position, keyed).is_none() {
                    bytes += u64::from(posting.length);
                    spare.push(posting);
                }
                match age {
                    EntryAge::Recent => spare.clear(),
                    EntryAge::Spare => {}
                    EntryAge::Old => {
                        for posting in spare.drain(..) {
                            found.remove(&posting.position);
                            bytes -= u64::from(posting.length);
                        }
                        next = Some([prefix, &statement.next_author()].concat());
                    }
                }
                let is_full = spare.is_empty() && (found.len() > max || bytes > bytes_max);
                match is_full || next.is_some() {
                    true => ControlFlow::Break(()),
                    false => ControlFlow::Continue(()),
                }
            })?;
        }
        match found.len() {
            count if count > max => Err(ReadError::TooMany(max)),
            _ if bytes > bytes_max => Err(ReadError::TooLarge(bytes_max)),
            _ => Ok(found.into_values().collect()),
        }
    }
}

/// Finds the key and the timestamp of each of the sorted `cuts` among the claims that were read.
/// Returns `None` if one of those statements was damaged or erased.
pub(super) fn read_from(
    claims: &[StoredRecord],
    cuts: &[StatementKey],
) -> Option<BTreeMap<AgentId, Timestamp>> {
    let mut found = BTreeMap::new();
    let claims = claims.iter().take_while(|_| !cuts.is_empty());
    for signed in claims.filter_map(StoredRecord::assertion) {
        let timestamp = Timestamp::from(&signed.body.timestamp);
        for author in signed.body.authors.as_slice().iter().map(AgentId::from) {
            let statement = StatementKey::new(&author, timestamp);
            if cuts.binary_search(&statement).is_ok() {
                found.insert(author, timestamp);
            }
        }
    }
    (found.len() == cuts.len()).then_some(found)
}

/// Where an index entry lies in its author's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EntryAge {
    /// The entry belongs to one of the newest statements.
    Recent,
    /// The entry is older. It is read unless its author turns out to have an `Old` entry.
    Spare,
    /// The author has too many older entries, so the scan seeks to the next author.
    Old,
}

/// Counts the statements among a question's index entries, which it takes in key order.
#[derive(Debug)]
pub(super) struct StatementCutter {
    depth: StatementDepth,
    whole_authors: BTreeSet<[u8; 8]>,
    authors: usize,
    /// The last recent statement so far.
    last: Option<StatementKey>,
    statements_left: usize,
    spare_claims_left: usize,
    /// The oldest recent statement of each author that has `Old` entries.
    pub(super) cuts: Vec<StatementKey>,
}

impl StatementCutter {
    pub(super) fn new(depth: StatementDepth, whole_authors: &[AgentId]) -> Self {
        Self {
            depth,
            whole_authors: whole_authors.iter().map(StatementKey::author).collect(),
            authors: 0,
            last: None,
            statements_left: 0,
            spare_claims_left: 0,
            cuts: Vec::new(),
        }
    }

    pub(super) fn take(&mut self, statement: StatementKey) -> EntryAge {
        match self.last.filter(|it| it.is_by_the_author_of(&statement)) {
            None => {
                let is_whole = self.whole_authors.contains(&statement.author_bytes());
                self.statements_left = match is_whole {
                    true => usize::MAX,
                    false => self.depth.of_author(self.authors).saturating_sub(1),
                };
                self.spare_claims_left = self.depth.spare_claims;
                self.authors += 1;
            }
            Some(last) if last == statement => {}
            Some(_) if self.statements_left > 0 => self.statements_left -= 1,
            Some(_) if self.spare_claims_left > 0 => {
                self.spare_claims_left -= 1;
                return EntryAge::Spare;
            }
            Some(last) => {
                self.cuts.push(last);
                return EntryAge::Old;
            }
        }
        self.last = Some(statement);
        EntryAge::Recent
    }
}
