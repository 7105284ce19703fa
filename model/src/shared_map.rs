//! Ordered collections whose clones share memory: the persistent B-trees of `imbl`.
//!
//! Cloning takes constant time, and a change copies only the nodes on its path. So the rulings on a
//! million agents can be handed to every query, and changed while queries use them.

use equivalent::{Comparable, Equivalent};
use std::cmp::Ordering;

/// An ordered map whose clones share memory.
pub type SharedMap<K, V> = imbl::OrdMap<K, V>;

/// An ordered set whose clones share memory.
pub type SharedSet<K> = imbl::OrdSet<K>;

/// Iterates over the members of `set` from the first that is not skipped. The skipped members must
/// precede all others.
pub fn members_past<K: Ord, Skips: Fn(&K) -> bool>(
    set: &SharedSet<K>,
    is_skipped: Skips,
) -> imbl::ordset::RangedIter<'_, K, imbl::shared_ptr::DefaultSharedPtr> {
    set.range(PastSkipped(is_skipped)..)
}

/// The place between the members that a function skips and the others.
struct PastSkipped<Skips>(Skips);

impl<K, Skips: Fn(&K) -> bool> Equivalent<K> for PastSkipped<Skips> {
    fn equivalent(&self, _: &K) -> bool {
        false
    }
}

impl<K, Skips: Fn(&K) -> bool> Comparable<K> for PastSkipped<Skips> {
    fn compare(&self, member: &K) -> Ordering {
        match (self.0)(member) {
            true => Ordering::Greater,
            false => Ordering::Less,
        }
    }
}

#[test]
fn iteration_begins_at_the_first_member_that_is_not_skipped() {
    let set = SharedSet::<u32>::from_iter(0..1_000_u32);
    for first in 0..=101 {
        let rest = members_past(&set, |member| member / 10 < first);
        assert!(rest.copied().eq(first * 10..1_000), "{first}");
    }
}
