//! Reads each author's latest statement on a question, and skips its earlier ones. So the cost of
//! an answer grows with the number of authors, not of claims.
//!
//! The caller decides whether a statement is in force; this module does not weigh claims.
//! Answers under lens versions before 7 list exactly the claims that are read here. Later versions
//! use [`StoreReader::recent_claims`].

use super::lookup::ATTEMPTS;
use super::postings::{FiledPosting, PostedRecords, answers};
use super::reader::StoreReader;
use crate::index::entry::{Posting, StatementKey, claims_on};
use crate::store::error::{ReadError, unreadable};
use crate::store::shared::state::IndexNeeds;
use crate::stored::StoredRecord;
use model::{AgentId, Question, RecordId, Stamp};
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// After skipping this many claims of one author, seeking to the next author is faster than
/// scanning on.
const CLAIMS_PASSED_MAX: usize = 16;
/// How many statements are looked up at a time.
const STATEMENTS_AT_ONCE: usize = 4_096;

/// The postings of one statement's claims.
#[derive(Debug)]
struct FiledStatement {
    key: StatementKey,
    postings: Vec<(Vec<u8>, Posting)>,
    /// Whether the author may have older statements.
    has_older: bool,
}

impl FiledStatement {
    /// Total frame bytes of the statement's claims stamped at or before `as_of`.
    fn bytes(&self, as_of: Stamp) -> u64 {
        let postings = self.postings.iter().map(|(_, posting)| posting);
        let seen = postings.filter(|posting| posting.stamp <= as_of);
        seen.map(|posting| u64::from(posting.length)).sum()
    }
}

/// Says whether a statement is in force at the start and at the end of a queried time range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Coverage {
    first: bool,
    last: bool,
}

impl Coverage {
    /// The statement is in force at neither end of the queried time range.
    pub const NONE: Self = Self::of(false, false);
    /// The statement is in force at both ends of the queried time range, and therefore throughout
    /// it.
    pub const ALL: Self = Self::of(true, true);

    /// Creates a value that says whether a statement is in force at the start (`first`) and at the
    /// end (`last`) of the queried time range.
    pub const fn of(first: bool, last: bool) -> Self {
        Self { first, last }
    }

    /// Returns the ends of the queried time range that either `self` or `other` covers.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self::of(self.first || other.first, self.last || other.last)
    }

    /// Whether `self` covers the start or the end of the queried time range where `covered` does
    /// not.
    pub fn adds_to(self, covered: Self) -> bool {
        covered.and(self) != covered
    }
}

/// Each author's latest statements on a question.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LastWords {
    /// The claims of these statements, without duplicates.
    pub claims: PostedRecords,
    /// Whether the limits were reached, so that some authors may be missing.
    pub is_cut: bool,
    /// The 8-byte key prefixes of the authors whose older claims were skipped.
    abridged: BTreeSet<[u8; 8]>,
}

impl LastWords {
    /// Whether older claims by `agent` may have been skipped.
    pub fn leaves_out(&self, agent: &AgentId) -> bool {
        self.abridged.contains(&StatementKey::author(agent))
    }
}

impl StoreReader {
    /// Reads each author's latest statements on `question`, among the claims stamped at or before
    /// `as_of`. For each author it goes from newest to oldest, until `cover` reports that the
    /// statements certainly cover the whole queried time. Stops at `max` claims or `bytes_max`
    /// bytes.
    ///
    /// Costs an index lookup and a log read per statement returned. Skipped older statements cost
    /// nothing.
    ///
    /// # Errors
    ///
    /// Fails if `cover` fails, or like [`StoreReader::claims`], except that reaching a limit is not
    /// an error.
    pub fn last_words<E: From<ReadError>>(
        &self,
        question: &Question,
        as_of: Stamp,
        (max, bytes_max): (usize, u64),
        mut cover: impl FnMut(&[StoredRecord]) -> Result<Coverage, E>,
    ) -> Result<LastWords, E> {
        self.note(&claims_on(question));
        let mut words = LastWords::default();
        for _ in 0..ATTEMPTS {
            let mut search = WordSearch {
                reader: self,
                question,
                as_of,
                prefix: claims_on(question),
                seen: BTreeSet::new(),
                bytes: 0,
                is_changed: false,
                words: LastWords::default(),
            };
            search.collect((max, bytes_max), &mut cover)?;
            words = search.words;
            if !search.is_changed {
                break;
            }
        }
        Ok(words)
    }
}

impl StoreReader {
    /// Reads the claims by `agent` on `question` stamped at or before `as_of`, newest statement
    /// first. The limits are `max` claims and `bytes_max` bytes of frames. Other authors' claims
    /// are not scanned.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::claims`].
    pub fn claims_by(
        &self,
        question: &Question,
        agent: &AgentId,
        as_of: Stamp,
        (max, bytes_max): (usize, u64),
    ) -> Result<PostedRecords, ReadError> {
        let prefix = claims_on(question);
        self.note(&prefix);
        let author = StatementKey::author(agent);
        let from = [prefix.as_slice(), &author].concat();
        let find = || {
            let mut found = Vec::new();
            let mut bytes = 0;
            self.each_claim(&prefix, &from, &mut |key, statement, posting| {
                if statement.author_bytes() != author {
                    return ControlFlow::Break(());
                }
                if posting.stamp <= as_of {
                    bytes += u64::from(posting.length);
                    found.push((key.to_vec(), posting));
                }
                if found.len() > max || bytes > bytes_max {
                    return ControlFlow::Break(());
                }
                ControlFlow::Continue(())
            })?;
            if found.len() > max {
                return Err(ReadError::TooMany(max));
            }
            if bytes > bytes_max {
                return Err(ReadError::TooLarge(bytes_max));
            }
            Ok(found)
        };
        let is_on = answers(question);
        self.all(find, |claim| is_on(claim) && claim.agents().contains(agent))
    }
}

/// The state of a search for each author's latest statements on a question.
struct WordSearch<'r> {
    reader: &'r StoreReader,
    question: &'r Question,
    as_of: Stamp,
    prefix: Vec<u8>,
    /// The ids collected so far. A claim with several authors is indexed under each of them.
    seen: BTreeSet<RecordId>,
    bytes: u64,
    /// Whether a claim was moved, restamped or erased during this search, so that the result is
    /// stale.
    is_changed: bool,
    words: LastWords,
}

impl WordSearch<'_> {
    fn collect<E: From<ReadError>>(
        &mut self,
        (max, bytes_max): (usize, u64),
        cover: &mut impl FnMut(&[StoredRecord]) -> Result<Coverage, E>,
    ) -> Result<(), E> {
        let mut from = Vec::new();
        loop {
            let page = self.reader.statements(&self.prefix, &from)?;
            for statement in page.found {
                let mut statement = Some(statement);
                let mut covered = Coverage::NONE;
                while let Some(said) = statement {
                    // Check before reading, since a single statement may not fit in memory.
                    if said.bytes(self.as_of) > bytes_max {
                        self.words.is_cut = true;
                        return Ok(());
                    }
                    let claims = self.read(&said)?;
                    covered = if said.has_older {
                        covered.and(cover(&claims)?)
                    } else {
                        Coverage::ALL
                    };
                    self.take(claims);
                    if self.words.claims.records.len() >= max || self.bytes >= bytes_max {
                        self.words.is_cut = true;
                        return Ok(());
                    }
                    statement = if covered == Coverage::ALL {
                        let author = said.has_older.then(|| said.key.author_bytes());
                        self.words.abridged.extend(author);
                        None
                    } else {
                        self.reader.older(&self.prefix, &said.key)?
                    };
                }
            }
            match page.next {
                Some(next) => from = next,
                None => return Ok(()),
            }
        }
    }

    /// Adds claims to the result, skipping those already added for a co-author.
    fn take(&mut self, claims: Vec<StoredRecord>) {
        for claim in claims {
            if self.seen.insert(claim.id()) {
                self.bytes += claim.archive().len() as u64;
                self.words.claims.records.push(claim);
            }
        }
    }

    /// Reads the claims of a statement, and records the positions of damaged ones.
    fn read(&mut self, statement: &FiledStatement) -> Result<Vec<StoredRecord>, ReadError> {
        let mut claims = Vec::new();
        for (key, posting) in &statement.postings {
            if posting.stamp > self.as_of {
                continue;
            }
            match self.reader.filed(key, posting, &answers(self.question))? {
                FiledPosting::Record(record) => claims.push(record),
                FiledPosting::Damaged(position) => self.words.claims.damaged.push(position),
                FiledPosting::Nothing => {}
                FiledPosting::Changed => self.is_changed = true,
            }
        }
        Ok(claims)
    }
}

/// A callback that receives a claim's index key, statement key and posting.
pub(super) type StatementVisitor<'v> =
    dyn FnMut(&[u8], StatementKey, Posting) -> ControlFlow<()> + 'v;

/// One page of an index scan that finds each author's newest statement on a question.
struct StatementPage {
    found: Vec<FiledStatement>,
    /// The start key of the next page; `None` on the last page.
    next: Option<Vec<u8>>,
}

impl StoreReader {
    /// Returns a page with each author's newest statement, starting at the key `from`.
    fn statements(&self, prefix: &[u8], from: &[u8]) -> Result<StatementPage, ReadError> {
        let mut page = StatementPage {
            found: Vec::new(),
            next: None,
        };
        let mut passed = 0;
        self.each_claim(prefix, from, &mut |key, statement, posting| {
            let last = page.found.last_mut();
            match last {
                Some(last) if last.key == statement => last.postings.push((key.to_vec(), posting)),
                Some(last) if last.key.is_by_the_author_of(&statement) => {
                    last.has_older = true;
                    passed += 1;
                    if passed == CLAIMS_PASSED_MAX {
                        page.next = Some([prefix, &statement.next_author()].concat());
                        return ControlFlow::Break(());
                    }
                }
                Some(_) | None => {
                    if page.found.len() == STATEMENTS_AT_ONCE {
                        page.next = Some(key.to_vec());
                        return ControlFlow::Break(());
                    }
                    passed = 0;
                    page.found.push(FiledStatement {
                        key: statement,
                        postings: vec![(key.to_vec(), posting)],
                        has_older: false,
                    });
                }
            }
            ControlFlow::Continue(())
        })?;
        Ok(page)
    }

    /// Returns the same author's previous statement, if any.
    fn older(
        &self,
        prefix: &[u8],
        statement: &StatementKey,
    ) -> Result<Option<FiledStatement>, ReadError> {
        let mut found: Option<FiledStatement> = None;
        let from = [prefix, &statement.older()].concat();
        self.each_claim(prefix, &from, &mut |key, next, posting| {
            if !next.is_by_the_author_of(statement) {
                return ControlFlow::Break(());
            }
            let found = found.get_or_insert_with(|| FiledStatement {
                key: next,
                postings: Vec::new(),
                has_older: true,
            });
            if found.key != next {
                return ControlFlow::Break(());
            }
            found.postings.push((key.to_vec(), posting));
            ControlFlow::Continue(())
        })?;
        Ok(found)
    }

    pub(super) fn each_claim(
        &self,
        prefix: &[u8],
        from: &[u8],
        visit: &mut StatementVisitor<'_>,
    ) -> Result<(), ReadError> {
        self.shared.index_with(IndexNeeds::Postings, |index, _| {
            let mut failed = None;
            index.scan(prefix, from, &mut |key, value| {
                let tail = key.get(prefix.len()..).unwrap_or_default();
                match StatementKey::of_tail(tail).zip(Posting::decode_claim(tail, value)) {
                    Some((statement, posting)) => visit(key, statement, posting),
                    None => {
                        failed = Some(unreadable("q", &key.escape_ascii()).into());
                        ControlFlow::Break(())
                    }
                }
            })?;
            failed.map_or(Ok(()), Err)
        })
    }
}
