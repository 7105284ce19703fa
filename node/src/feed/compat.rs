//! Sorts the records of an owner that runs an earlier release.
//!
//! Such an owner sends a snapshot as it would a feed: in several sorted passes, each up to the
//! stable time of each partition. So a later pass may have earlier records of another partition.
//!
//! This may go once a node can no longer share a cluster with release 0.3.0.

use model::{RecordId, Stamp};
use std::collections::BTreeMap;

/// Beyond this size, the earliest records are released although earlier ones may follow.
const HELD_BYTES_MAX: usize = 64 << 20;

/// Holds records back until their owner has sent all earlier ones.
#[derive(Debug)]
pub(super) struct ReorderBuffer<T> {
    /// The records by position, each with its size.
    held: BTreeMap<(Stamp, RecordId), (T, usize)>,
    bytes: usize,
    /// The stamp up to which the owner has sent all records. It starts at the maximum, since only
    /// an owner that sends several passes reports it.
    pub(super) complete_to: Stamp,
}

impl<T> ReorderBuffer<T> {
    pub(super) fn new() -> Self {
        Self {
            held: BTreeMap::new(),
            bytes: 0,
            complete_to: Stamp::MAX,
        }
    }

    pub(super) fn hold(&mut self, position: (Stamp, RecordId), record: T, bytes: usize) {
        let replaced = self.held.insert(position, (record, bytes));
        self.bytes += bytes;
        self.bytes -= replaced.map_or(0, |(_, bytes)| bytes);
    }

    /// Removes the earliest record, unless an earlier one may still come.
    pub(super) fn release(&mut self) -> Option<T> {
        let first = self.held.first_entry()?;
        let (stamp, _) = *first.key();
        if stamp > self.complete_to && self.bytes <= HELD_BYTES_MAX {
            return None;
        }
        let (record, bytes) = first.remove();
        self.bytes -= bytes;
        Some(record)
    }
}

#[test]
fn records_are_released_in_order_once_no_earlier_one_can_come_or_the_buffer_is_full() {
    let mut buffer = ReorderBuffer::new();
    let mut page = |stamps: &[u64], bytes, complete_to| {
        for stamp in stamps {
            buffer.hold((Stamp::from_bits(*stamp), RecordId([0; 32])), *stamp, bytes);
        }
        buffer.complete_to = Stamp::from_bits(complete_to);
        Vec::from_iter(std::iter::from_fn(|| buffer.release()))
    };
    assert_eq!(page(&[1, 5, 7], 1, 2), [1]);
    assert_eq!(page(&[3, 5, 6], 1, 5), [3, 5]);
    assert_eq!(page(&[8], HELD_BYTES_MAX - 1, 5), [6]);
    assert_eq!(page(&[], 1, 9), [7, 8]);
}
