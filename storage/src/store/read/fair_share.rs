//! Chooses the claims that count when a question has more than an answer can take: max-min fairness
//! by author.
//!
//! The authors with the most bytes lose their oldest claims first, so no author can crowd out one
//! with less data. The choice never depends on log positions, so every owner makes the same choice.

use crate::index::entry::{Posting, StatementKey};
use model::Stamp;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// An index key, and the posting under it that locates a record in the log.
pub(super) type KeyedPosting = (Vec<u8>, Posting);

/// Selects a fair share of each author's postings. They must be offered grouped by author, as in
/// the index.
pub(super) struct FairShare {
    /// The current author's postings, newest statement first.
    author: FirstPostings<(StatementKey, Reverse<Stamp>)>,
    current: Option<[u8; 8]>,
    /// The claims selected from the authors processed so far. Each is ranked by the bytes that its
    /// author has used up to that claim, so prolific authors lose claims first.
    chosen: FirstPostings<(u64, Reverse<Stamp>)>,
    offered: u64,
}

impl FairShare {
    /// Creates a selector. `limits` holds the maximum number of claims and of bytes.
    pub(super) fn within(limits: (usize, u64)) -> Self {
        Self {
            author: FirstPostings::within(limits),
            current: None,
            chosen: FirstPostings::within(limits),
            offered: 0,
        }
    }

    pub(super) fn offer(&mut self, statement: StatementKey, keyed: KeyedPosting) {
        let author = statement.author_bytes();
        if self.current.replace(author) != Some(author) {
            self.end_author();
        }
        self.offered += 1;
        self.author
            .offer((statement, Reverse(keyed.1.stamp)), keyed);
    }

    /// Returns the selected postings, and the number left out.
    pub(super) fn finish(mut self) -> (Vec<KeyedPosting>, u64) {
        self.end_author();
        let left_out = self.offered - self.chosen.len as u64;
        (
            self.chosen.by_rank.into_values().flatten().collect(),
            left_out,
        )
    }

    fn end_author(&mut self) {
        let next = FirstPostings::within(self.author.limits);
        let mut used = 0;
        for ((_, stamp), postings) in std::mem::replace(&mut self.author, next).by_rank {
            used += bytes(&postings);
            for keyed in postings {
                self.chosen.offer((used, stamp), keyed);
            }
        }
    }
}

/// Keeps the lowest-ranked postings that fit the limits. Postings of equal rank are kept or dropped
/// together.
struct FirstPostings<Rank> {
    limits: (usize, u64),
    by_rank: BTreeMap<Rank, Vec<KeyedPosting>>,
    len: usize,
    bytes: u64,
    /// The lowest rank that exceeded the count or byte limit. Postings of this rank or higher are
    /// dropped.
    cut: Option<Rank>,
}

impl<Rank: Copy + Ord> FirstPostings<Rank> {
    fn within(limits: (usize, u64)) -> Self {
        Self {
            limits,
            by_rank: BTreeMap::new(),
            len: 0,
            bytes: 0,
            cut: None,
        }
    }

    fn offer(&mut self, rank: Rank, keyed: KeyedPosting) {
        if self.cut.is_some_and(|cut| rank >= cut) {
            return;
        }
        self.len += 1;
        self.bytes += u64::from(keyed.1.length);
        self.by_rank.entry(rank).or_default().push(keyed);
        let (max, bytes_max) = self.limits;
        while (self.len > max || self.bytes > bytes_max)
            && let Some((rank, last)) = self.by_rank.pop_last()
        {
            self.len -= last.len();
            self.bytes -= bytes(&last);
            self.cut = Some(rank);
        }
    }
}

fn bytes(postings: &[KeyedPosting]) -> u64 {
    let lengths = postings.iter().map(|(_, posting)| posting.length);
    lengths.map(u64::from).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::LogPosition;
    use model::{AgentId, Timestamp};

    /// Each claim is an author, a timestamp and a stamp, and has 100 bytes. Returns chosen stamps.
    fn chosen(claims: &[(u8, u64, u64)], limits: (usize, u64)) -> Vec<u64> {
        let mut share = FairShare::within(limits);
        for &(author, ms, stamp) in claims {
            let said = StatementKey::new(&AgentId([author; 32]), Timestamp::from_ms(ms).unwrap());
            let posting = Posting {
                position: LogPosition::START,
                length: 100,
                stamp: Stamp::from_bits(stamp),
            };
            share.offer(said, (Vec::new(), posting));
        }
        let (found, left_out) = share.finish();
        assert_eq!(found.len() as u64 + left_out, claims.len() as u64);
        let mut stamps: Vec<_> = found.iter().map(|found| found.1.stamp.to_bits()).collect();
        stamps.sort_unstable();
        stamps
    }

    #[test]
    fn the_author_with_most_claims_loses_its_oldest_first() {
        let mut claims = [
            (1, 5, 1),
            (2, 5, 3),
            (2, 5, 4),
            (2, 5, 5),
            (2, 4, 6),
            (3, 5, 2),
        ];
        for _ in 0..2 {
            assert_eq!(chosen(&claims, (6, 600)), [1, 2, 3, 4, 5, 6]);
            assert_eq!(chosen(&claims, (5, 600)), [1, 2, 3, 4, 5]);
            assert_eq!(chosen(&claims, (6, 399)), [1, 2, 5]);
            assert_eq!(
                chosen(&claims, (2, 600)),
                [2, 5],
                "of equal authors the latest"
            );
            claims.reverse();
        }
    }
}
