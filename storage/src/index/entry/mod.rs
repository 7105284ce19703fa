//! The byte layout of the keys and values of index entries.
//!
//! Nothing else in the workspace builds or takes apart a key. The tables are in
//! `docs/internals/formats.md`, "The index". Numbers in keys are big-endian, so that they sort;
//! numbers in values are little-endian, as in the log. A zero byte ends a subject or a predicate:
//! neither can hold one, since control characters are refused in both.

pub mod hint;
mod record;
pub mod row;
pub mod set;
pub mod timed;

pub use record::{IdBucket, IdEntry, RecordEntry, SetPlace};

use crate::log::LogPosition;
use crate::reference::{ReferenceAnchor, ReferenceKind};
use model::record::{KnownKind, Predicate, Subject};
use model::{AgentId, Question, Stamp, Timestamp};

/// The format version of index entries. An index of another version is rebuilt. Each kind of opaque
/// record that becomes indexed raises the version.
pub const FORMAT: u16 = 15 + KnownKind::LISTED;

/// The byte that terminates a subject or a predicate inside a key.
const END: u8 = 0;

/// A kind of entry: the first byte of every key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum IndexTable {
    /// Leads from the first bytes of an id to its `s` entry. Key: `i short-id`.
    Id,
    /// Lists the claims on a question, by author and then newest first. Key:
    /// `q subject 00 predicate 00 author time place position`.
    Question,
    /// Lists the questions that have a given predicate. Key: `p predicate 00 subject`.
    Predicate,
    /// Lists the rows of editions, under their authors and sources. Key:
    /// `a anchor subject 00 author time`.
    Origin,
    /// Lists all other claims under their authors and sources, by question and by the end of their
    /// periods. Key: `e anchor subject 00 predicate 00 end position`.
    Expiry,
    /// Lists the votes under a subject, by voter and then newest first. Key:
    /// `v subject 00 voter time position`.
    Vote,
    /// Lists the records that refer to an anchor. Key: `r anchor relation position`.
    Reference,
    /// Lists a partition's records by stamp, with their log positions and set elements. Key:
    /// `s partition stamp id`.
    Element,
    /// Holds the set sum of a partition, and that of its newest hour. Key: `t partition`.
    Sum,
    /// Holds the set sum of one past hour of a partition. Key: `u partition hour`.
    Hour,
    /// Lists the hints kept for the owners of a partition. Key: `h partition id`.
    Hint,
    /// Maps a hint's record id to its partition. Key: `j id`.
    HintHome,
    /// Holds the index's own metadata. Key: `m name`.
    Meta,
}

impl IndexTable {
    /// Every table of the index, one per type of entry.
    pub const ALL: [Self; 13] = [
        Self::Id,
        Self::Question,
        Self::Predicate,
        Self::Origin,
        Self::Expiry,
        Self::Vote,
        Self::Reference,
        Self::Element,
        Self::Sum,
        Self::Hour,
        Self::Hint,
        Self::HintHome,
        Self::Meta,
    ];

    /// The tables whose entries are [postings](Posting).
    pub const POSTINGS: [Self; 4] = [Self::Question, Self::Reference, Self::Expiry, Self::Vote];

    /// The table that `key` belongs to; `None` if its first byte is unknown.
    pub fn of(key: &[u8]) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|table| key.first() == Some(&table.byte()))
    }

    /// The first byte of this table's keys.
    pub fn byte(self) -> u8 {
        match self {
            Self::Id => b'i',
            Self::Question => b'q',
            Self::Predicate => b'p',
            Self::Origin => b'a',
            Self::Expiry => b'e',
            Self::Vote => b'v',
            Self::Reference => b'r',
            Self::Element => b's',
            Self::Sum => b't',
            Self::Hour => b'u',
            Self::Hint => b'h',
            Self::HintHome => b'j',
            Self::Meta => b'm',
        }
    }

    /// The prefix of all keys in this table.
    pub fn prefix(self) -> Vec<u8> {
        vec![self.byte()]
    }
}

/// The part of a `q` key that identifies a statement: the first 8 bytes of the author's public key,
/// then 8 bytes that sort the newest `timestamp` first.
///
/// A claim with several authors is indexed under each. The next byte of the key is 0 for the first
/// author and 1 for the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct StatementKey([u8; 16]);

impl StatementKey {
    /// The length of a statement key in bytes.
    pub const LENGTH: usize = 16;

    /// The key of the statement that `author` made at `timestamp`.
    pub fn new(author: &AgentId, timestamp: Timestamp) -> Self {
        let mut key = [0; Self::LENGTH];
        let (who, when) = key.split_at_mut(8);
        who.copy_from_slice(&Self::author(author));
        when.copy_from_slice(&(!timestamp.ms()).to_be_bytes());
        Self(key)
    }

    /// The first 8 bytes of the agent's public key, which identify it in statement keys.
    pub fn author(agent: &AgentId) -> [u8; 8] {
        let [first, ..] = agent.0.as_chunks::<8>().0 else {
            unreachable!("a key has 32 bytes")
        };
        *first
    }

    /// The 8 bytes that identify this statement's author.
    pub fn author_bytes(&self) -> [u8; 8] {
        let [author, ..] = self.0.as_chunks::<8>().0 else {
            unreachable!("it has 16 bytes")
        };
        *author
    }

    /// Whether the question (`q`) index key that ends in `tail` belongs to the claim's first
    /// author. A claim has one such key per author.
    pub fn is_first(tail: &[u8]) -> bool {
        tail.get(Self::LENGTH) == Some(&0)
    }

    /// Reads the statement key from `tail`, the part of a `q` key after the question.
    pub fn of_tail(tail: &[u8]) -> Option<Self> {
        tail.first_chunk().map(|key| Self(*key))
    }

    /// Whether both statements have the same author.
    pub fn is_by_the_author_of(&self, other: &Self) -> bool {
        self.author_bytes() == other.author_bytes()
    }

    /// The key to seek to in order to reach this statement in the list with `prefix`.
    pub fn under(&self, prefix: &[u8]) -> Vec<u8> {
        [prefix, &self.0].concat()
    }

    /// The key tail to seek to in order to skip this statement and reach the author's older ones.
    pub fn older(&self) -> Vec<u8> {
        let mut key = self.0.to_vec();
        key.extend([0xff; 10]);
        key
    }

    /// The key tail to seek to in order to reach the next author's statements.
    pub fn next_author(&self) -> Vec<u8> {
        let (author, _) = self.0.split_at(8);
        [author, &[0xff; 18]].concat()
    }
}

/// The payload of a `q`, `r`, `e` or `v` entry: a record's log position and stamp. The stamp lets a
/// query apply `as_of` without reading the record.
///
/// The position is the last 8 bytes of the key. The value holds the frame's length (4 bytes) and
/// the stamp (8 bytes).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Posting {
    /// The log position of the record that this posting points to.
    pub position: LogPosition,
    /// The length of the whole frame in bytes.
    pub length: u32,
    /// The time at which a node accepted the record that this posting points to.
    pub stamp: Stamp,
}

impl Posting {
    /// The key of the entry for a claim on `question` that belongs to this statement.
    pub fn claim_key(
        question: &Question,
        (statement, is_first): (&StatementKey, bool),
        position: LogPosition,
    ) -> Vec<u8> {
        joined(
            IndexTable::Question,
            &[
                question.subject.as_str().as_bytes(),
                &[END],
                question.predicate.as_str().as_bytes(),
                &[END],
                &statement.0,
                &[u8::from(!is_first)],
                &position_bytes(position),
            ],
        )
    }

    /// The key of the entry for a record that refers to `anchor`.
    pub fn reference_key(
        anchor: &ReferenceAnchor,
        relation: ReferenceKind,
        position: LogPosition,
    ) -> Vec<u8> {
        joined(
            IndexTable::Reference,
            &[&anchor.0, &[relation.byte()], &position_bytes(position)],
        )
    }

    /// Encodes this posting as the value of an index entry.
    pub fn value(&self) -> Vec<u8> {
        let mut value = Vec::with_capacity(12);
        value.extend(self.length.to_le_bytes());
        value.extend(self.stamp.to_bits().to_le_bytes());
        value
    }

    /// The inverse of [`Posting::claim_key`] and [`Posting::value`]. `tail` is the part of the key
    /// after the question.
    pub fn decode_claim(tail: &[u8], value: &[u8]) -> Option<Self> {
        let (_, position) = tail.split_at_checked(StatementKey::LENGTH + 1)?;
        Self::decode(position, value)
    }

    /// Parses a posting from the position that ends its key (`tail`) and its value; `None` if
    /// either is malformed.
    pub fn decode(mut tail: &[u8], mut value: &[u8]) -> Option<Self> {
        let position = position(
            u32::from_be_bytes(take(&mut tail)?),
            u32::from_be_bytes(take(&mut tail)?),
        );
        let length = u32::from_le_bytes(take(&mut value)?);
        let stamp = Stamp::from_bits(u64::from_le_bytes(take(&mut value)?));
        (tail.is_empty() && value.is_empty()).then_some(Self {
            position,
            length,
            stamp,
        })
    }
}

/// The prefix of the claims on `question`.
pub fn claims_on(question: &Question) -> Vec<u8> {
    let subject = question.subject.as_str();
    let predicate = question.predicate.as_str();
    joined(
        IndexTable::Question,
        &[subject.as_bytes(), &[END], predicate.as_bytes(), &[END]],
    )
}

/// A key that sorts after all claims on `question` and before those on the next question.
pub fn claims_after(question: &Question) -> Vec<u8> {
    after_name(claims_on(question))
}

/// The least key after all keys with `prefix`, which must end with a whole subject or predicate.
pub fn after_name(mut prefix: Vec<u8>) -> Vec<u8> {
    if let Some(end) = prefix.last_mut() {
        *end = END + 1;
    }
    prefix
}

/// The prefix of the claims on every question about `subject`.
pub fn claims_about(subject: &Subject) -> Vec<u8> {
    joined(IndexTable::Question, &[subject.as_str().as_bytes(), &[END]])
}

/// The prefix of the claims about every subject that starts with `subject_prefix`.
pub fn claims_below(subject_prefix: &str) -> Vec<u8> {
    joined(IndexTable::Question, &[subject_prefix.as_bytes()])
}

/// Parses the key of a `q` entry into the question and the tail for [`Posting::decode_claim`].
pub fn claim_question(key: &[u8]) -> Option<(Question, &[u8])> {
    let (subject, rest) = ended(key.strip_prefix(b"q")?)?;
    let (predicate, tail) = ended(rest)?;
    Some((question(subject, predicate)?, tail))
}

/// Splits the key of a `q` entry into its [`claims_on`] prefix and its tail, without validation.
pub fn split_claim_key(key: &[u8]) -> Option<(&[u8], &[u8])> {
    key.split_at_checked(
        key.len()
            .checked_sub(StatementKey::LENGTH + 1 + size_of::<u64>())?,
    )
}

/// The prefix of the records that refer to `anchor` in this relation.
pub fn referring_to(anchor: &ReferenceAnchor, relation: ReferenceKind) -> Vec<u8> {
    joined(IndexTable::Reference, &[&anchor.0, &[relation.byte()]])
}

/// Returns the end of a reference (`r`) index key, which holds the log position, for
/// [`Posting::decode`].
pub fn reference_tail(key: &[u8]) -> Option<&[u8]> {
    key.strip_prefix(b"r")?.get(ReferenceAnchor::LENGTH + 1..)
}

/// The prefix of the questions with `predicate`, about subjects that start with `subject_prefix`.
pub fn subjects_with(predicate: &Predicate, subject_prefix: &str) -> Vec<u8> {
    joined(
        IndexTable::Predicate,
        &[
            predicate.as_str().as_bytes(),
            &[END],
            subject_prefix.as_bytes(),
        ],
    )
}

/// The key of the index entry (`p`) that lists `question` under its predicate.
pub fn predicate_key(question: &Question) -> Vec<u8> {
    subjects_with(&question.predicate, question.subject.as_str())
}

/// Parses the question from a predicate (`p`) index key.
pub fn predicate_question(key: &[u8]) -> Option<Question> {
    let (predicate, subject) = ended(key.strip_prefix(b"p")?)?;
    question(subject, predicate)
}

fn joined(table: IndexTable, parts: &[&[u8]]) -> Vec<u8> {
    let mut key = Vec::with_capacity(1 + parts.iter().map(|part| part.len()).sum::<usize>() + 8);
    key.push(table.byte());
    parts.iter().for_each(|part| key.extend_from_slice(part));
    key
}

fn question(subject: &[u8], predicate: &[u8]) -> Option<Question> {
    let subject = Subject::new(str::from_utf8(subject).ok()?).ok()?;
    let predicate = Predicate::new(str::from_utf8(predicate).ok()?).ok()?;
    Some(Question { subject, predicate })
}

/// Splits `bytes` at the first [`END`], which is dropped.
fn ended(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let end = bytes.iter().position(|byte| *byte == END)?;
    Some((bytes.get(..end)?, bytes.get(end + 1..)?))
}

fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (head, tail) = bytes.split_first_chunk()?;
    *bytes = tail;
    Some(*head)
}

fn position(segment: u32, at: u32) -> LogPosition {
    LogPosition { segment, at }
}

/// The position in the last 8 bytes of a posting's key.
pub fn position_at_the_end_of(key: &[u8]) -> Option<LogPosition> {
    key.last_chunk()
        .map(|bytes| LogPosition::from_bits(u64::from_be_bytes(*bytes)))
}

/// Encodes a position for the end of a posting's key: the segment, then `at`, big-endian.
pub fn position_bytes(position: LogPosition) -> [u8; 8] {
    (u64::from(position.segment) << 32 | u64::from(position.at)).to_be_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::RecordId;
    use proptest::prelude::*;
    use std::cmp::Reverse;

    fn text(longest: usize) -> impl Strategy<Value = String> {
        let letter = prop::sample::select(vec!['a', '/', '~', 'é', '\u{10ffff}', ' ']);
        prop::collection::vec(letter, 1..longest).prop_map(|letters| letters.into_iter().collect())
    }

    fn questions() -> impl Strategy<Value = Question> {
        (text(5), text(3)).prop_map(|(subject, predicate)| Question {
            subject: Subject::new(subject).unwrap(),
            predicate: Predicate::new(predicate).unwrap(),
        })
    }

    /// Generates the first byte of an author's key, and a timestamp.
    fn statements() -> impl Strategy<Value = (u8, u64)> {
        (0..3_u8, 0..3_u64)
    }

    fn positions() -> impl Strategy<Value = LogPosition> {
        (any::<u32>(), any::<u32>()).prop_map(|(segment, at)| position(segment, at))
    }

    proptest! {
        #[test]
        fn keys_sort_like_their_fields(
            a in questions(),
            b in questions(),
            (at, or) in (positions(), positions()),
            (one, other) in (statements(), statements()),
        ) {
            let key = |question, (author, ms): (u8, u64), at| {
                let timestamp = Timestamp::from_ms(ms).unwrap();
                Posting::claim_key(
                    question,
                    (&StatementKey::new(&AgentId([author; 32]), timestamp), true),
                    at,
                )
            };
            let first = key(&a, one, at);
            let second = key(&b, other, or);
            prop_assert_eq!(
                first.cmp(&second),
                (&a, one.0, Reverse(one.1), at.segment, at.at).cmp(&(
                    &b,
                    other.0,
                    Reverse(other.1),
                    or.segment,
                    or.at
                ))
            );
            let tail = claims_on(&a).len();
            let statement = StatementKey::of_tail(&first[tail..]).unwrap();
            let behind = |skipped: Vec<u8>| key(&a, other, or) > [claims_on(&a), skipped].concat();
            prop_assert_eq!(behind(statement.next_author()), other.0 > one.0);
            prop_assert_eq!(
                behind(statement.older()),
                (other.0, Reverse(other.1)) > (one.0, Reverse(one.1))
            );
            let origin = ReferenceAnchor([b'a'; 32]);
            let row_key = |question: &Question| {
                let subject = question.subject.clone();
                row::ClaimRow { subject, statement }.key(&origin)
            };
            prop_assert_eq!(row_key(&a).cmp(&row_key(&b)), a.subject.cmp(&b.subject));
            prop_assert!(row_key(&a).starts_with(&row::rows_about(&origin, &a.subject)));
            prop_assert_eq!(claims_after(&a) <= key(&b, other, or), a < b);
        }

        #[test]
        fn keys_decode_to_their_fields(
            question in questions(),
            at in positions(),
            stamp in any::<u64>(),
        ) {
            let posting = Posting {
                position: at,
                length: 77,
                stamp: Stamp::from_bits(stamp),
            };
            let statement = StatementKey::new(&AgentId([7; 32]), Timestamp::from_ms(9).unwrap());
            let key = Posting::claim_key(&question, (&statement, at.segment % 2 == 0), at);
            let (read, tail) = claim_question(&key).unwrap();
            prop_assert_eq!(
                (read, Posting::decode_claim(tail, &posting.value())),
                (question.clone(), Some(posting))
            );
            prop_assert_eq!(StatementKey::of_tail(tail), Some(statement));
            prop_assert_eq!(StatementKey::is_first(tail), at.segment % 2 == 0);
            let target = RecordId([0; 32]);
            let origin = ReferenceAnchor([0; 32]);
            let key =
                Posting::reference_key(&ReferenceAnchor::from(&target), ReferenceKind::Vote, at);
            prop_assert!(key.starts_with(&referring_to(
                &ReferenceAnchor::from(&target),
                ReferenceKind::Vote
            )));
            prop_assert_eq!(
                Posting::decode(reference_tail(&key).unwrap(), &posting.value()),
                Some(posting)
            );
            prop_assert_eq!(
                predicate_question(&predicate_key(&question)),
                Some(question.clone())
            );
            let row = row::ClaimRow { subject: question.subject, statement };
            prop_assert_eq!(row::ClaimRow::decode(&row.key(&origin)), Some((origin, row)));
        }
    }

    #[test]
    fn values_of_another_form_are_refused() {
        assert_eq!(Posting::decode(&[0; 8], &[0; 11]), None);
        assert_eq!(Posting::decode(&[0; 7], &[0; 12]), None);
    }
}
