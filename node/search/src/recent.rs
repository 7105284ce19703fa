//! Rules out that a claim is already indexed, without querying the index.
//!
//! A duplicate claim always arrives with the same stamp or an earlier one. So a claim is new if it
//! is not among the recently added claims, and its stamp is later than that of every other claim.

use model::Stamp;
use std::collections::BTreeSet;

/// Number of recently indexed claims remembered per generation. Two generations are kept, and the
/// older one is dropped as a whole.
const GENERATION_CLAIMS: usize = 16_384;

/// The keys of the most recently added claims.
#[derive(Default)]
pub(crate) struct RecentClaims {
    newer: ClaimGeneration,
    older: ClaimGeneration,
    /// The latest stamp of any indexed claim whose key is no longer remembered here.
    forgotten_to: Stamp,
}

#[derive(Default)]
struct ClaimGeneration {
    keys: BTreeSet<u64>,
    latest: Stamp,
}

impl RecentClaims {
    /// Starts tracking for an index that already holds claims with stamps up to `forgotten_to`.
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
