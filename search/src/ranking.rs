//! The best questions of a search, each by its best claim.
//!
//! Claims are collapsed by question while they are scored. So a question with a million claims
//! takes one place, and hides no other.

use std::collections::BTreeMap;
use tantivy::DocAddress;

/// How well a claim fits. The greater one is better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ClaimRank {
    /// Whether it has every word.
    pub(crate) is_whole: bool,
    /// Its score in thousandths. Sums of floats depend on their order, which differs by segment.
    pub(crate) score: u32,
    /// The bits of its stamp: of equal claims the latest comes first, on every page.
    pub(crate) accepted: u64,
    pub(crate) at: DocAddress,
}

/// The best questions so far. A question is known by its hash.
pub(crate) struct TopQuestions {
    wanted: usize,
    by_rank: BTreeMap<ClaimRank, u64>,
    by_question: BTreeMap<u64, ClaimRank>,
    /// The last of all, once there are enough.
    worst: Option<ClaimRank>,
}

impl TopQuestions {
    pub(crate) fn new(wanted: usize) -> Self {
        Self {
            wanted,
            by_rank: BTreeMap::new(),
            by_question: BTreeMap::new(),
            worst: None,
        }
    }

    /// The rank that a claim has to beat; none while there is room.
    pub(crate) fn worst(&self) -> Option<ClaimRank> {
        self.worst
    }

    /// Takes a claim if it is the best of its question, and that is among the best.
    pub(crate) fn offer(&mut self, question: u64, rank: ClaimRank) {
        if self.by_question.get(&question) >= Some(&rank) {
            return;
        }
        if let Some(before) = self.by_question.insert(question, rank) {
            self.by_rank.remove(&before);
        }
        self.by_rank.insert(rank, question);
        if self.by_rank.len() > self.wanted
            && let Some((_, last)) = self.by_rank.pop_first()
        {
            self.by_question.remove(&last);
        }
        if self.by_rank.len() == self.wanted {
            self.worst = self.by_rank.keys().next().copied();
        }
    }

    pub(crate) fn best_first(self) -> impl Iterator<Item = ClaimRank> {
        self.by_rank.into_keys().rev()
    }
}
