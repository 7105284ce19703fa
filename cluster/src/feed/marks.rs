//! Positions in the feed: a stamp for each partition.

use crate::placement::homes;
use model::{Home, Stamp};
use std::collections::{BTreeMap, BTreeSet};

/// A feed position in each partition: everything stamped at or below a partition's mark has been
/// handled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeedMarks(Box<[Stamp]>);

impl FeedMarks {
    /// Sets the mark of every partition to `stamp`.
    pub fn at(stamp: Stamp) -> Self {
        Self(homes().map(|_| stamp).collect())
    }

    /// The feed position in partition `home`.
    pub fn of(&self, home: Home) -> Stamp {
        self.0
            .get(usize::from(home.number()))
            .copied()
            .unwrap_or_default()
    }

    /// Raises the mark of a partition; never lowers it.
    pub fn raise(&mut self, home: Home, to: Stamp) {
        if let Some(mark) = self.0.get_mut(usize::from(home.number())) {
            *mark = to.max(*mark);
        }
    }

    /// Raises every mark to that of `others`.
    pub fn raise_all(&mut self, others: &Self) {
        homes().for_each(|home| self.raise(home, others.of(home)));
    }

    /// Whether these feed positions are at or past `others` in every partition in `of`.
    pub fn cover(&self, others: &Self, of: &BTreeSet<Home>) -> bool {
        of.iter().all(|home| self.of(*home) >= others.of(*home))
    }

    /// Returns a copy with every mark capped at `stamp`.
    #[must_use]
    pub fn capped(&self, stamp: Stamp) -> Self {
        Self(self.0.iter().map(|mark| stamp.min(*mark)).collect())
    }

    /// Returns a copy with every mark moved `ms` milliseconds back.
    #[must_use]
    pub fn back(&self, ms: u64) -> Self {
        Self(
            self.0
                .iter()
                .map(|mark| Stamp::new(mark.ms().saturating_sub(ms), 0).unwrap_or_default())
                .collect(),
        )
    }

    /// Groups the partitions by their marks.
    pub fn groups(&self) -> BTreeMap<Stamp, BTreeSet<Home>> {
        let mut groups: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for home in homes() {
            groups.entry(self.of(home)).or_default().insert(home);
        }
        groups
    }
}
