//! Reads each author's latest statement on a question, and skips its earlier ones. So the cost of
//! an answer grows with the number of authors, not of claims.
//!
//! The caller decides whether a statement stands; this module does not weigh claims.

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

/// After so many claims of an author it is quicker to look for the next author than to pass them.
const CLAIMS_PASSED_MAX: usize = 16;
/// How many statements are looked up at a time.
const STATEMENTS_AT_ONCE: usize = 4_096;

/// The claims of one statement, where they are.
#[derive(Debug)]
struct FiledStatement {
    key: StatementKey,
    postings: Vec<(Vec<u8>, Posting)>,
    /// Whether its author may have said something before.
    has_older: bool,
}

impl FiledStatement {
    /// The bytes of its claims with a stamp at or before `as_of`.
    fn bytes(&self, as_of: Stamp) -> u64 {
        let postings = self.postings.iter().map(|(_, posting)| posting);
        let seen = postings.filter(|posting| posting.stamp <= as_of);
        seen.map(|posting| u64::from(posting.length)).sum()
    }
}

/// At which of two moments something holds that is asked about a time between them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Coverage {
    first: bool,
    last: bool,
}

impl Coverage {
    /// At neither.
    pub const NONE: Self = Self::of(false, false);
    /// At both, so all the time.
    pub const ALL: Self = Self::of(true, true);

    /// At these.
    pub const fn of(first: bool, last: bool) -> Self {
        Self { first, last }
    }

    /// At those of either.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self::of(self.first || other.first, self.last || other.last)
    }

    /// Whether something holds at a moment at which `covered` does not.
    pub fn adds_to(self, covered: Self) -> bool {
        covered.and(self) != covered
    }
}

/// The last words on a question.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LastWords {
    /// The claims, each once.
    pub claims: PostedRecords,
    /// Whether there is more than the limits allow: some authors are not heard then.
    pub is_cut: bool,
    /// The authors of whom older claims were left out, as the index tells them apart.
    abridged: BTreeSet<[u8; 8]>,
}

impl LastWords {
    /// Whether an agent may have said something that is not among the claims.
    pub fn leaves_out(&self, agent: &AgentId) -> bool {
        self.abridged.contains(&StatementKey::author(agent))
    }
}

impl StoreReader {
    /// Of each author of claims on `question` with a stamp at or before `as_of`, the newest
    /// statements: one after the other, until `cover` says that they count at all moments asked
    /// about, whatever else is known. At most `max` claims of `bytes_max` bytes.
    ///
    /// Cost: a look into the index and a read of the log for each statement; an author's earlier
    /// statements cost nothing.
    ///
    /// # Errors
    ///
    /// Those of [`StoreReader::claims`], but no number is too large; and those of `cover`.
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
    /// What `agent` claims on `question` with a stamp at or before `as_of`, the newest statement
    /// first: at most `max` claims, whose frames have at most `bytes_max` bytes. Other authors'
    /// claims there cost nothing.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::claims`].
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

/// Going over the authors on a question.
struct WordSearch<'r> {
    reader: &'r StoreReader,
    question: &'r Question,
    as_of: Stamp,
    prefix: Vec<u8>,
    /// The claims so far: one of several authors is filed under each.
    seen: BTreeSet<RecordId>,
    bytes: u64,
    /// Whether a claim was moved, restamped or erased meanwhile.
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
                    // One statement may be more than memory holds.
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

    /// Adds claims, but for those that another of their authors brought.
    fn take(&mut self, claims: Vec<StoredRecord>) {
        for claim in claims {
            if self.seen.insert(claim.id()) {
                self.bytes += claim.archive().len() as u64;
                self.words.claims.records.push(claim);
            }
        }
    }

    /// The claims of a statement; those that are damaged are noted.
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

/// Is shown the key of a claim, the statement that it belongs to, and where it is.
type StatementVisitor<'v> = dyn FnMut(&[u8], StatementKey, Posting) -> ControlFlow<()> + 'v;

/// The newest statements of some authors.
struct StatementPage {
    found: Vec<FiledStatement>,
    /// Where the next authors begin; none if there are no more.
    next: Option<Vec<u8>>,
}

impl StoreReader {
    /// The newest statement of each author from a key on.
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

    /// What an author said before a statement.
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

    fn each_claim(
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
