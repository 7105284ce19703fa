//! Advances the closed time, and computes the stable time up to which this node's records are
//! final.
//!
//! The rule is that of [`cluster::frontier`]. It rests on the comparisons that
//! [`crate::anti_entropy::sessions`] makes anyway. The only extra write is a ceiling of the clock
//! now and then ([`StoreReader::close`]).

use crate::replica::LocalReplica;
use ::cluster::anti_entropy::session::HomeRoots;
use ::cluster::placement::homes;
use model::set::SetSum;
use model::{Home, Stamp};
use proto::HomeSet;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use storage::store::StoreReader;

/// Replicas are compared only up to this long ago, so that writes in progress do not show as
/// differences.
pub(crate) const CUTOFF_BACK_MS: u64 = 2_000;
/// How often a node advances the closed time of the partitions that it alone owns.
const CLOSE_EVERY: Duration = Duration::from_secs(1);

/// Advances the closed time of the partitions that this node alone owns, until the node stops.
pub(crate) async fn run(this: Arc<LocalReplica>) {
    loop {
        this.node.reach_rulings().await;
        let until = this.may_close();
        if let Ok(closed) = this.node.store.close(until).await {
            this.health.frontier(|frontier| frontier.closed(closed));
        }
        tokio::time::sleep(CLOSE_EVERY).await;
    }
}

impl LocalReplica {
    /// Returns the latest time that this node may close. Once a time is closed, new writes get
    /// later stamps.
    ///
    /// Closing must not force a new stamp on a write in progress, whichever node's clock stamped
    /// it. Nor may an owner that was away restamp records that the other owners hold under the old
    /// stamp.
    pub(super) fn may_close(&self) -> Stamp {
        if self.node.is_alone() {
            return self.node.store.reader().now(self.node.clock.wall_ms());
        }
        let Some(table) = self.node.table() else {
            return Stamp::ZERO;
        };
        // Skip partitions that this node is still joining: there it follows the other owners,
        // whatever its own closed time.
        let read: Vec<_> = homes()
            .filter(|home| table.reads(self.node.id, *home))
            .collect();
        if self.eligible_homes(read.iter().copied()) != read || self.node.clock_trouble().is_some()
        {
            return Stamp::ZERO;
        }
        let slowest_ms = self
            .node
            .clock
            .wall_ms()
            .saturating_sub(self.node.behind_ms_max());
        Stamp::end_of_ms(slowest_ms.saturating_sub(CUTOFF_BACK_MS))
    }

    /// Advances the closed time, then computes the partitions' checksums up to `cutoff`. The order
    /// matters: the checksums must cover everything that is closed.
    pub(crate) async fn close_and_sum(
        &self,
        cutoff: Stamp,
        homes: BTreeSet<Home>,
    ) -> Option<HomeRoots> {
        let until = self.may_close().min(cutoff);
        let closed = self.node.store.close(until).await.ok()?;
        let summed = self
            .node
            .store
            .read(move |reader| sum(reader, cutoff, homes));
        let sums = summed.await.ok()?;
        let stable = self.health.frontier(|frontier| {
            frontier.closed(closed);
            sums.keys()
                .filter_map(|home| Some((*home, frontier.stable(*home)?)))
                .collect()
        });
        Some(HomeRoots {
            sums,
            closed,
            stable,
            settled: BTreeMap::new(),
        })
    }

    /// Raises the store's clock ceiling, so that this node's closed time can catch up with a peer's
    /// (`theirs`). The ceiling lags when clients write only to other nodes.
    pub(crate) async fn keep_up(&self, theirs: Stamp) {
        let until = self.may_close().min(theirs);
        if self.node.store.reader().closed() < until {
            self.node.store.raise_ceiling(until).await;
        }
    }

    /// Returns the earliest stable time of the given partitions that this node keeps, if known.
    /// Call it before reading them.
    pub(crate) fn stable_at(&self, homes: &HomeSet) -> Option<Stamp> {
        self.health
            .frontier(|frontier| frontier.least(homes.iter()))
    }

    /// Returns the stable time of each given partition of which this node is a reader, where known.
    pub(crate) fn stable_by_home(&self, homes: &BTreeSet<Home>) -> BTreeMap<Home, Stamp> {
        self.note_index();
        let Some(table) = self.node.table() else {
            return BTreeMap::new();
        };
        let read = homes
            .iter()
            .copied()
            .filter(|home| table.reads(self.node.id, *home));
        self.health.frontier(|frontier| {
            read.filter_map(|home| Some((home, frontier.stable(home)?)))
                .collect()
        })
    }

    /// The stable time of the data that every answer depends on: this node's copy of
    /// [`Home::GLOBAL`], and the control plane's rulings, which are final up to the last time mark.
    pub(crate) fn global_stable_at(&self) -> Option<Stamp> {
        let marked = self.node.control_state().marked();
        marked.min(
            self.health
                .frontier(|frontier| frontier.stable(Home::GLOBAL)),
        )
    }

    /// The stable time of answers that this node gives by itself.
    pub(crate) fn all_stable_at(&self) -> Option<Stamp> {
        self.global_stable_at().min(self.stable_at(&HomeSet::all()))
    }

    /// The age of the stable time of everything that this node keeps, in milliseconds; none if it
    /// knows no stable time.
    pub(crate) fn stable_age_ms(&self) -> Option<u64> {
        let stable = self.all_stable_at()?;
        Some(self.node.clock.wall_ms().saturating_sub(stable.ms()))
    }
}

/// Returns each partition's checksum up to `cutoff`. A partition whose checksum is unavailable is
/// left out.
fn sum(reader: &StoreReader, cutoff: Stamp, homes: BTreeSet<Home>) -> BTreeMap<Home, SetSum> {
    let sum = |home: Home| Some((home, reader.root(home, cutoff).ok()?));
    homes.into_iter().filter_map(sum).collect()
}
