//! Remembers the records that were verified to hash to their ids.
//!
//! A checksum shows that bytes are unchanged, not that they were right when written. So a record is
//! hashed the first time it is served after the store is opened. Once is enough: a position is
//! never reused, and every read verifies the checksum.

use crate::log::{CELL_STRIDE, LogPosition};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{PoisonError, RwLock};

/// Bytes of log per bit of the bitmap. No two records have positions that are closer.
const BYTES_A_BIT: u32 = CELL_STRIDE;
/// Number of 64-bit words per bitmap chunk. A 4 KiB chunk covers 1 MiB of the log.
const WORDS: usize = 512;
/// Maximum number of bitmap chunks: 16 MiB, covering 4 GiB of the log. The lowest positions are
/// evicted first.
const STRETCHES_MAX: usize = 4_096;

type NamedStretch = [AtomicU64; WORDS];

/// A bitmap of the log positions whose records were verified to hash to their ids.
#[derive(Debug, Default)]
pub(super) struct NamedRecords {
    /// The bitmap chunks, keyed by segment and chunk number.
    stretches: RwLock<BTreeMap<(u32, u32), Box<NamedStretch>>>,
}

/// Locates a position in the bitmap: its chunk, the word in the chunk, and the bit mask.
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
        self.contains_all([position])
    }

    /// Takes the lock once, since cores that scan together would contend for it.
    pub(super) fn contains_all(&self, positions: impl IntoIterator<Item = LogPosition>) -> bool {
        let stretches = self
            .stretches
            .read()
            .unwrap_or_else(PoisonError::into_inner);
        positions
            .into_iter()
            .map(place)
            .all(|(stretch, word, bit)| {
                let word = stretches.get(&stretch).and_then(|words| words.get(word));
                word.is_some_and(|word| word.load(Ordering::Relaxed) & bit != 0)
            })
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
            // Cached frames start at least `BYTES_A_BIT` bytes apart.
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
