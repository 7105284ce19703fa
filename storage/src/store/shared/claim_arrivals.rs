//! Remembers how late a claim on each question can have been accepted.
//!
//! The index sorts a question's claims by their signed dates, so it can rule out a recent arrival
//! only by passing the whole history. This table does so for most questions in one step.

use crate::index::IndexBatch;
use crate::index::entry::{IndexTable, Posting, claims_on, split_claim_key};
use model::{Question, Stamp};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::atomic::{AtomicU64, Ordering};

/// Number of slots. Questions share them by hash, which only makes a bound later than necessary.
const SLOTS: usize = 1 << 14;

/// An upper bound on the stamps of each question's claims.
#[derive(Debug)]
pub(crate) struct ClaimArrivals(Box<[AtomicU64]>);

impl ClaimArrivals {
    /// Creates the table for a log whose records are all stamped at or before `latest`.
    pub(crate) fn new(latest: Stamp) -> Self {
        let slots = (0..SLOTS).map(|_| AtomicU64::new(latest.to_bits()));
        Self(slots.collect())
    }

    /// Notes the claims of `batch`. Call it before the batch is applied, so that no reader finds a
    /// claim beyond its bound.
    pub(crate) fn note(&self, batch: &IndexBatch) {
        for (key, value) in batch.changes_under(&IndexTable::Question.prefix()) {
            if let Some(((question, tail), value)) = split_claim_key(key).zip(value)
                && let Some(posting) = Posting::decode_claim(tail, value)
                && let Some(slot) = self.slot(question)
            {
                slot.fetch_max(posting.stamp.to_bits(), Ordering::AcqRel);
            }
        }
    }

    /// A stamp at or after those of all indexed claims on `question`.
    pub(crate) fn bound(&self, question: &Question) -> Stamp {
        let slot = self.slot(&claims_on(question));
        slot.map_or(Stamp::MAX, |it| {
            Stamp::from_bits(it.load(Ordering::Acquire))
        })
    }

    fn slot(&self, question_key: &[u8]) -> Option<&AtomicU64> {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(question_key);
        self.0.get(usize::try_from(hash % SLOTS as u64).ok()?)
    }
}
