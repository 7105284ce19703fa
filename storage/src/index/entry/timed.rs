//! The postings that sort by a time, latest first: `e` lists claims by the end of their period, and
//! `v` lists votes by their timestamp. A read of either stops at the first entry that is too early.

use super::{END, IndexTable, Posting, ended, joined, position_bytes, question};
use crate::log::LogPosition;
use crate::reference::ReferenceAnchor;
use model::{AgentId, Question, Timestamp, ValidTime};

/// The length of the time and the log position with which a key ends.
pub const TIMED_TAIL: usize = 16;

/// A key without its log position: a list of postings, and a time in that list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimedPlace {
    /// The prefix of the list's keys.
    pub prefix: Vec<u8>,
    time: [u8; 8],
}

impl TimedPlace {
    /// The place of the claims of an author or a source that expire at `valid_to`, or never.
    pub fn of_claim(
        origin: &ReferenceAnchor,
        question: &Question,
        valid_to: Option<ValidTime>,
    ) -> Self {
        let time = valid_to.map_or(0, |it| i64::MAX.abs_diff(it.ms()));
        Self {
            prefix: assertions_on(origin, question),
            time: time.to_be_bytes(),
        }
    }

    /// The place of the votes under `subject` that `voter` cast at `timestamp`.
    pub fn of_vote(voter: &AgentId, subject: &str, timestamp: Timestamp) -> Self {
        Self {
            prefix: joined(IndexTable::Vote, &[subject.as_bytes(), &[END], &voter.0]),
            time: (!timestamp.ms()).to_be_bytes(),
        }
    }

    /// The key of the entry for a frame at `position`.
    pub fn key(&self, position: LogPosition) -> Vec<u8> {
        [&self.prefix[..], &self.time, &position_bytes(position)].concat()
    }

    /// Whether the entry with `key`, which is in the same list, has an earlier time.
    pub fn is_later_than(&self, key: &[u8]) -> bool {
        let tail = key.last_chunk::<TIMED_TAIL>();
        tail.and_then(|it| it.first_chunk()) > Some(&self.time)
    }
}

impl Posting {
    /// Parses the posting of an `e` or a `v` entry. `tail` is its key, or the end of that.
    pub fn decode_timed(tail: &[u8], value: &[u8]) -> Option<Self> {
        Self::decode(tail.last_chunk::<8>()?, value)
    }
}

/// The prefix of the `e` entries of `origin`.
pub fn assertions_by(origin: &ReferenceAnchor) -> Vec<u8> {
    joined(IndexTable::Expiry, &[&origin.0])
}

/// The prefix of the `e` entries of `origin` on `question`.
pub fn assertions_on(origin: &ReferenceAnchor, question: &Question) -> Vec<u8> {
    let subject = question.subject.as_str().as_bytes();
    let predicate = question.predicate.as_str().as_bytes();
    joined(
        IndexTable::Expiry,
        &[&origin.0, subject, &[END], predicate, &[END]],
    )
}

/// Parses the question from the key of an `e` entry.
pub fn asserted_question(key: &[u8]) -> Option<Question> {
    let (subject, rest) = ended(key.strip_prefix(b"e")?.get(ReferenceAnchor::LENGTH..)?)?;
    question(subject, ended(rest)?.0)
}

#[test]
fn claims_sort_from_the_latest_end_to_the_earliest() {
    let asked = question(b"a", b"is").unwrap();
    let ends = [ValidTime::MAX, ValidTime::EPOCH, ValidTime::MIN].map(Some);
    let places = [None].into_iter().chain(ends);
    let places = Vec::from_iter(
        places.map(|it| TimedPlace::of_claim(&ReferenceAnchor([0; 32]), &asked, it)),
    );
    for [later, earlier] in places.array_windows() {
        let key = earlier.key(LogPosition::START);
        assert!(later.key(LogPosition::from_bits(u64::MAX)) < key);
        assert!(later.is_later_than(&key) && !earlier.is_later_than(&key));
        assert_eq!(asserted_question(&key).as_ref(), Some(&asked));
    }
}
