//! The writes that a coordinator acknowledges locally, until a second zone has them.

use crate::id::Millis;
use std::collections::BTreeMap;

/// Maximum bytes of locally acknowledged writes that a coordinator keeps for resending.
const BYTES_MAX: usize = 64 << 20;

/// A handle to a write in a [`ZoneBacklog`], which may still exist in only one zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BacklogEntry(u64);

/// Tracks the writes that may still exist in only one zone.
#[derive(Debug, Default)]
pub struct ZoneBacklog {
    /// The start time and size of each write, oldest first.
    writes: BTreeMap<BacklogEntry, (Millis, usize)>,
    added: u64,
    bytes: usize,
}

impl ZoneBacklog {
    /// Registers a write as it starts. `now` must never decrease.
    pub fn add(&mut self, bytes: usize, now: Millis) -> BacklogEntry {
        self.added += 1;
        self.bytes += bytes;
        self.writes.insert(BacklogEntry(self.added), (now, bytes));
        BacklogEntry(self.added)
    }

    /// Removes a write that has reached a second zone.
    pub fn remove(&mut self, entry: BacklogEntry) {
        self.bytes -= self.writes.remove(&entry).map_or(0, |(_, bytes)| bytes);
    }

    /// The age of the oldest write that may exist in only one zone; zero if there is none.
    pub fn age(&self, now: Millis) -> Millis {
        (self.writes.values().next()).map_or(Millis(0), |(began, _)| now - *began)
    }

    /// Whether no further write may be acknowledged locally.
    pub fn is_full(&self) -> bool {
        self.bytes >= BYTES_MAX
    }
}

#[test]
fn later_writes_that_arrive_do_not_hide_an_older_one() {
    let mut backlog = ZoneBacklog::default();
    let [older, later] = [100, 700].map(|at| backlog.add(BYTES_MAX / 2, Millis(at)));
    assert!(backlog.is_full());
    backlog.remove(later);
    assert!(!backlog.is_full());
    assert_eq!(backlog.age(Millis(1_000)), Millis(900));
    backlog.remove(older);
    assert_eq!(backlog.age(Millis(1_000)), Millis(0));
}
