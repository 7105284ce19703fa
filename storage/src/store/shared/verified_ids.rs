//! Remembers the records that were verified to hash to their ids.
//!
//! A checksum shows that bytes are unchanged, not that they were right when written. So a record is
//! hashed before it is first served, once in the life of the store. Once is enough: a position
//! never names two frames, and every read verifies the checksum.

use crate::log::LogPosition;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{PoisonError, RwLock};

/// One bit stands for so many bytes of the log. Of a record that has no more of them nothing is
/// remembered, so that no two share one.
pub(super) const BYTES_A_BIT: u32 = 128;
/// How many words of 64 bits a stretch has: 4 MiB of the log in 4 KiB.
const WORDS: usize = 512;
/// How many stretches are remembered: 16 GiB of the log in 16 MiB. The first ones are forgotten
/// first.
const STRETCHES_MAX: usize = 4_096;

type NamedStretch = [AtomicU64; WORDS];

/// See the module.
#[derive(Debug, Default)]
pub(super) struct NamedRecords {
    /// By segment, and which one in it.
    stretches: RwLock<BTreeMap<(u32, u32), Box<NamedStretch>>>,
}

/// Where the bit of a position is: the stretch, the word in it, and the bit in that.
fn place(position: LogPosition) -> ((u32, u32), usize, u64) {
    let number = position.at / BYTES_A_BIT;
    let words = u32::try_from(WORDS).unwrap_or(u32::MAX);
    let word = usize::try_from(number / u64::BITS % words).unwrap_or_default();
    (
        (position.segment, number / u64::BITS / words),
        word,
        1 << (number % u64::BITS),
    )
}

impl NamedRecords {
    pub(super) fn contains(&self, position: LogPosition) -> bool {
        let (stretch, word, bit) = place(position);
        let stretches = self
            .stretches
            .read()
            .unwrap_or_else(PoisonError::into_inner);
        let word = stretches.get(&stretch).and_then(|words| words.get(word));
        word.is_some_and(|word| word.load(Ordering::Relaxed) & bit != 0)
    }

    pub(super) fn insert(&self, position: LogPosition) {
        let (stretch, word, bit) = place(position);
        let set = |words: &NamedStretch| {
            words
                .get(word)
                .map(|word| word.fetch_or(bit, Ordering::Relaxed))
        };
        if self
            .stretches
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .get(&stretch)
            .and_then(|it| set(it))
            .is_some()
        {
            return;
        }
        let mut stretches = self
            .stretches
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        if stretches.len() >= STRETCHES_MAX && !stretches.contains_key(&stretch) {
            stretches.pop_first();
        }
        set(stretches
            .entry(stretch)
            .or_insert_with(|| Box::new([const { AtomicU64::new(0) }; WORDS])));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    proptest! {
        #[test]
        fn records_that_were_seen_are_known_and_no_others(
            seen in prop::collection::btree_set((1_u32..4, 0_u32..200_000), 0..200),
            asked in prop::collection::btree_set((1_u32..4, 0_u32..200_000), 0..200),
        ) {
            // Frames begin so far apart at least.
            let position = |(segment, at): &(u32, u32)| LogPosition {
                segment: *segment,
                at: at * BYTES_A_BIT + at % BYTES_A_BIT,
            };
            let named = NamedRecords::default();
            seen.iter().for_each(|place| named.insert(position(place)));
            let known: BTreeSet<_> = seen
                .union(&asked)
                .filter(|place| named.contains(position(place)))
                .copied()
                .collect();
            prop_assert_eq!(known, seen);
        }
    }

    #[test]
    fn the_number_of_remembered_records_is_bounded() {
        let named = NamedRecords::default();
        let segments = u32::try_from(STRETCHES_MAX).unwrap() + 1;
        (1..=segments).for_each(|segment| named.insert(LogPosition { segment, at: 0 }));
        assert_eq!(named.stretches.read().unwrap().len(), STRETCHES_MAX);
        assert!(
            !named.contains(LogPosition { segment: 1, at: 0 })
                && named.contains(LogPosition {
                    segment: segments,
                    at: 0
                })
        );
    }
}
