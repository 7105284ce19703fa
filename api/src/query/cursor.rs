//! The cursor: an opaque text that marks the end of a page, and that the client hands back.
//!
//! ```text
//! hex of: version 1 | as_of 8, big-endian | digest 8 | length of the subject 2, big-endian
//!         | subject | predicate
//! inside a question: version 3 | as_of 8 | digest 8 | beginning of the next period 8, signed
//!         | length of the subject 2 | subject | predicate
//! for a search: version 2 | as_of 8 | digest 8 | rank 45 | weights, if it has words
//! for a table: version 4 | as_of 8 | digest 8 | the place of a row
//! for a ranking: version 5 | as_of 8 | digest 8, and after an answer: | weight 8 | period 4
//!         | length of the subject 2 | subject | predicate
//! ```
//!
//! The cursor pins the time, so all pages show one moment. It also pins the digest of the
//! parameters, so any other query refuses it. It is no secret and proves nothing: a forged cursor
//! only starts the page somewhere else.
//!
//! If the query has a word such as `today`, the last four bytes of the digest are the second that
//! the word refers to, so that later pages read it alike.

use super::clock::{NOW, ZONE};
use crate::database::{AnswerRank, QueryPlan, RankingPlace};
use model::record::{Predicate, Subject, Validity};
use model::search::{SearchRank, SearchWeights};
use model::{Question, Stamp, ValidTime, canonical, hex};
use std::cmp::Reverse;

const VERSION: u8 = 1;
const SEARCH_VERSION: u8 = 2;
const PERIOD_VERSION: u8 = 3;
pub(super) const TABLE_VERSION: u8 = 4;
const RANKING_VERSION: u8 = 5;
const DIGEST_BYTES: usize = 8;

/// The decoded cursor of a query.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct QueryCursor {
    /// The time as of which all pages are read.
    pub(crate) as_of: Stamp,
    /// The last question of the previous page.
    pub(crate) after: Question,
    /// The remaining time range of the question `after`, if not all its periods fitted on the
    /// previous page.
    pub(crate) rest: Option<Validity>,
}

impl QueryCursor {
    /// Makes a plan resume at this cursor. If the cursor is inside a question, the plan covers only
    /// that question's remaining periods, and the question is returned if others may follow it.
    pub(crate) fn resume(self, plan: &mut QueryPlan) -> Option<Question> {
        plan.as_of = Some(self.as_of);
        if self.rest.is_none() {
            plan.after = Some(self.after);
            return None;
        }
        let is_list = !plan.selection.is_one_question();
        *plan = QueryPlan {
            first_period: self.rest,
            ..plan.on(&self.after)
        };
        is_list.then_some(self.after)
    }

    /// Encodes the cursor for the query with this digest.
    pub(crate) fn print(&self, digest: &QueryDigest) -> String {
        let place = question_bytes(&self.after);
        let Some(rest) = self.rest else {
            return printed(VERSION, self.as_of, digest, &place);
        };
        let from = rest.from().map_or(i64::MIN, ValidTime::ms).to_be_bytes();
        printed(
            PERIOD_VERSION,
            self.as_of,
            digest,
            &[from.as_slice(), &place].concat(),
        )
    }

    /// Extracts the subject from an encoded cursor of any query.
    pub(super) fn subject_in(text: &str) -> Option<String> {
        // The digest follows the version and `as_of`, in hex.
        let digest = QueryDigest(hex::parse(text.get(18..34)?)?);
        let cursor = Self::parse(text, &digest)?;
        Some(cursor.after.subject.as_str().to_owned())
    }

    /// Decodes a cursor; `None` unless it belongs to the query with this digest.
    pub(crate) fn parse(text: &str, digest: &QueryDigest) -> Option<Self> {
        let (as_of, rest, place) = match parsed(VERSION, text, digest) {
            Some((as_of, place)) => (as_of, None, place),
            None => {
                let (as_of, place) = parsed(PERIOD_VERSION, text, digest)?;
                let (from, place) = place.split_first_chunk()?;
                let from = ValidTime::from_ms(i64::from_be_bytes(*from));
                (as_of, Validity::new(from, None).ok(), place.to_vec())
            }
        };
        let after = question_in(&place)?;
        Some(Self { as_of, after, rest })
    }
}

fn question_bytes(question: &Question) -> Vec<u8> {
    let subject = question.subject.as_str().as_bytes();
    let length = u16::try_from(subject.len()).unwrap_or(u16::MAX);
    let predicate = question.predicate.as_str().as_bytes();
    [&length.to_be_bytes(), subject, predicate].concat()
}

fn question_in(bytes: &[u8]) -> Option<Question> {
    let (&length, bytes) = bytes.split_first_chunk::<2>()?;
    let (subject, predicate) = bytes.split_at_checked(usize::from(u16::from_be_bytes(length)))?;
    Some(Question {
        subject: Subject::new(str::from_utf8(subject).ok()?).ok()?,
        predicate: Predicate::new(str::from_utf8(predicate).ok()?).ok()?,
    })
}

impl RankingPlace {
    /// Encodes the cursor for the ranking with this digest.
    pub(crate) fn print(&self, digest: &QueryDigest) -> String {
        let mut place = Vec::new();
        if let Some(after) = &self.after {
            place.extend(after.weight.0.to_be_bytes());
            place.extend(after.period.to_be_bytes());
            place.extend(question_bytes(&after.question));
        }
        printed(RANKING_VERSION, self.as_of, digest, &place)
    }

    /// Decodes a cursor; `None` unless it belongs to the ranking with this digest.
    pub(super) fn parse(text: &str, digest: &QueryDigest) -> Option<Self> {
        let (as_of, place) = parsed(RANKING_VERSION, text, digest)?;
        if place.is_empty() {
            return Some(Self { as_of, after: None });
        }
        let (weight, place) = place.split_first_chunk()?;
        let (period, place) = place.split_first_chunk()?;
        let after = Some(AnswerRank {
            weight: Reverse(u64::from_be_bytes(*weight)),
            question: question_in(place)?,
            period: u32::from_be_bytes(*period),
        });
        Some(Self { as_of, after })
    }
}

/// The decoded cursor of a list sorted by weight. Its encoding has the weight in place of `as_of`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RankedCursor {
    /// The weight of the last question of the previous page.
    pub(crate) weight: u64,
    /// The last question of the previous page.
    pub(crate) after: Question,
}

impl RankedCursor {
    /// Encodes the cursor for the list with this digest.
    pub(crate) fn print(self, digest: &QueryDigest) -> String {
        let (as_of, after) = (Stamp::from_bits(self.weight), self.after);
        QueryCursor {
            as_of,
            after,
            rest: None,
        }
        .print(digest)
    }

    /// Decodes a cursor; `None` unless it belongs to the list with this digest.
    pub(crate) fn parse(text: &str, digest: &QueryDigest) -> Option<Self> {
        let QueryCursor { as_of, after, .. } = QueryCursor::parse(text, digest)?;
        let weight = as_of.to_bits();
        Some(Self { weight, after })
    }
}

/// The decoded cursor of a search.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SearchCursor {
    /// The time as of which all pages are read.
    pub(crate) as_of: Stamp,
    /// The rank of the last match of the previous page.
    pub(crate) below: SearchRank,
    /// The first page's scoring weights, so that a claim that reaches an owner late does not shift
    /// all scores.
    pub(crate) weights: Option<SearchWeights>,
}

impl SearchCursor {
    /// Encodes the cursor for the search with this digest.
    pub(crate) fn print(&self, digest: &QueryDigest) -> String {
        let mut place = self.below.to_bytes();
        place.extend(self.weights.iter().flat_map(SearchWeights::to_bytes));
        printed(SEARCH_VERSION, self.as_of, digest, &place)
    }

    /// Decodes a cursor; `None` unless it belongs to the search with this digest.
    pub(crate) fn parse(text: &str, digest: &QueryDigest) -> Option<Self> {
        let (as_of, place) = parsed(SEARCH_VERSION, text, digest)?;
        let (below, rest) = SearchRank::from_bytes(&place)?;
        let weights = SearchWeights::from_bytes(rest);
        (weights.is_some() || rest.is_empty()).then_some(Self {
            as_of,
            below,
            weights,
        })
    }
}

pub(super) fn printed(version: u8, as_of: Stamp, digest: &QueryDigest, place: &[u8]) -> String {
    let bytes = [
        &[version][..],
        &as_of.to_bits().to_be_bytes(),
        &digest.0,
        place,
    ]
    .concat();
    let mut text = Vec::with_capacity(bytes.len() * 2);
    hex::push(&bytes, &mut text);
    String::from_utf8(text).unwrap_or_default()
}

/// Decodes the time and position in a cursor; `None` unless its version and digest match.
pub(super) fn parsed(version: u8, text: &str, digest: &QueryDigest) -> Option<(Stamp, Vec<u8>)> {
    let (pairs, rest) = text.as_bytes().as_chunks::<2>();
    let pair = |pair: &[u8; 2]| hex::parse::<1>(str::from_utf8(pair).ok()?).map(|[byte]| byte);
    let bytes: Vec<u8> = pairs.iter().map(pair).collect::<Option<_>>()?;
    let (as_of, bytes) = bytes.strip_prefix(&[version])?.split_first_chunk()?;
    let place = bytes.strip_prefix(&digest.0).filter(|_| rest.is_empty())?;
    Some((Stamp::from_bits(u64::from_be_bytes(*as_of)), place.to_vec()))
}

/// A short hash that identifies a query, and binds cursors to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct QueryDigest([u8; DIGEST_BYTES]);

impl QueryDigest {
    /// The digest of a route and its parameters.
    pub(crate) fn of(route: &str, parameters: &[(&str, &str)]) -> Self {
        let mut text = route.to_owned();
        // Nodes of earlier releases ignore the zone, and must still accept the cursor.
        for (name, value) in parameters.iter().filter(|(name, _)| *name != ZONE) {
            text.extend(["\0", name, "\0", value]);
        }
        let hash = canonical::id_of(text.as_bytes()).0;
        let mut digest: [u8; DIGEST_BYTES] = hash.first_chunk().copied().unwrap_or_default();
        let now = parameters.iter().find(|(name, _)| *name == NOW);
        let second = now.and_then(|(_, ms)| u32::try_from(ms.parse::<u64>().ok()? / 1000).ok());
        if let Some((second, end)) = second.zip(digest.last_chunk_mut::<4>()) {
            *end = second.to_be_bytes();
        }
        Self(digest)
    }

    /// Extracts the time of the first page from an encoded cursor of a query with a relative word.
    pub(super) fn now_ms_in(cursor: &str) -> Option<u64> {
        let second = u32::from_be_bytes(hex::parse(cursor.get(26..34)?)?);
        Some(u64::from(second) * 1000)
    }
}

#[test]
fn a_cursor_reads_back_for_its_own_query_alone() {
    let question = Question {
        subject: Subject::new("geo://é").unwrap(),
        predicate: Predicate::new("p").unwrap(),
    };
    let cursor = QueryCursor {
        as_of: Stamp::from_bits(77),
        after: question,
        rest: Validity::new(ValidTime::from_ms(-5), None).ok(),
    };
    let ours = QueryDigest::of("/v1/query", &[("lens", "none")]);
    let other = QueryDigest::of("/v1/query", &[("lens", "recency")]);
    let text = cursor.print(&ours);
    assert_eq!(QueryCursor::parse(&text, &ours), Some(cursor));
    assert_eq!(QueryCursor::parse(&text, &other), None);
    for wrong in ["", "0", "00", "zz", &text[..40], &text.to_uppercase(), "é"] {
        assert_eq!(QueryCursor::parse(wrong, &ours), None, "{wrong}");
    }
}
