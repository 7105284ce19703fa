//! Tells that an index cannot have a claim yet, without asking the index.
//!
//! A claim comes again under the same stamp or an earlier one. So it is new if it is not among the
//! claims added last, and its stamp is later than those of all others.

use model::Stamp;
use std::collections::BTreeSet;

/// How many claims are forgotten at once. Twice as many are remembered at most.
const GENERATION_CLAIMS: usize = 16_384;

/// The keys of the claims that were added last.
#[derive(Default)]
pub(crate) struct RecentClaims {
    newer: ClaimGeneration,
    older: ClaimGeneration,
    /// The latest stamp of a claim that is in neither.
    forgotten_to: Stamp,
}

#[derive(Default)]
struct ClaimGeneration {
    keys: BTreeSet<u64>,
    latest: Stamp,
}

impl RecentClaims {
    /// For an index that has claims up to this stamp.
    pub(crate) fn after(forgotten_to: Stamp) -> Self {
        Self {
            forgotten_to,
            ..Self::default()
        }
    }

    pub(crate) fn note(&mut self, key: u64, stamp: Stamp) {
        if self.newer.keys.len() == GENERATION_CLAIMS {
            self.forgotten_to = self.forgotten_to.max(self.older.latest);
            self.older = std::mem::take(&mut self.newer);
        }
        self.newer.keys.insert(key);
        self.newer.latest = self.newer.latest.max(stamp);
    }

    pub(crate) fn may_have(&self, key: u64, stamp: Stamp) -> bool {
        stamp <= self.forgotten_to
            || self.newer.keys.contains(&key)
            || self.older.keys.contains(&key)
    }
}

#[test]
fn no_claim_is_taken_for_new_twice() {
    let mut recent = RecentClaims::default();
    for number in 1..100_000 {
        assert!(!recent.may_have(number, Stamp::from_bits(number)));
        recent.note(number, Stamp::from_bits(number));
    }
    assert!((1..100_000).all(|number| recent.may_have(number, Stamp::from_bits(number))));
    assert!(recent.newer.keys.len() + recent.older.keys.len() <= 2 * GENERATION_CLAIMS);
}
