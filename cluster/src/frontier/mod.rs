//! Tracks the stable time of each partition: the time up to which its set of records will never
//! change again.
//!
//! It closes, compares and sends nothing itself. It derives stable times from the results of
//! comparisons.
//!
//! The rule: an owner that has **closed** a time F accepts records at or below F only from other
//! owners of the partition. F is **stable** once every owner, at some moment after it closed F, had
//! the same set at or below F. The moments need not be the same: sets only grow, stamps only fall,
//! and after its moment an owner accepts such records only from owners, none of which had any
//! others. So the first owner to differ would have had to get the difference from one that differed
//! before.
//!
//! While a partition is in transit, a leaving node still counts as an owner. A **joining** node may
//! hold records from an earlier time as an owner, and late writes with stamps that the others have
//! closed. So the others treat it like a client: a record that only it has gets a new stamp. The
//! joining node follows the readers instead: at or below a reader's closed time, it copies the
//! reader's records exactly. It becomes a full owner only once its set has matched theirs
//! ([`crate::anti_entropy::catch_up`]). A node that only keeps a copy of [`Home::GLOBAL`] follows
//! the owners in the same way.
//!
//! All this assumes that sets only grow. A set may have shrunk if its index was rebuilt from a
//! damaged log. The node then forgets which times are stable ([`FrontierTracker::forget`]), so that
//! lost records come back from an owner with their old stamps.
//!
//! Invariants: a partition's stable time never falls while this node keeps its copy and its index.
//! It never exceeds the time that any owner had closed before summing its set. Records at or below
//! it are not changed ([`FrontierTracker::take`]).

#[cfg(test)]
mod tests;

use crate::id::{NodeId, TableEpoch};
use crate::placement::PlacementTable;
use model::set::SetSum;
use model::{Home, Stamp};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of cutoffs remembered per partition while waiting for all owners to be compared
/// at the same one.
const CUTOFFS_MAX: usize = 8;

/// A partition in which this node and a peer had the same set at or below a cutoff.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EqualHome {
    /// The checksum of the partition's record set, which is equal on both nodes.
    pub sum: SetSum,
    /// The partition's stable time on the peer; `None` if the peer does not know it.
    pub stable: Option<Stamp>,
}

/// How to accept a record that a peer has and that this node lacks or has in another form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordAdmission {
    /// Merge, as between owners: keep the smaller stamp and the smaller signatures, but do not
    /// change records that this node has at or below `settled`.
    Merge {
        /// The partition's stable time on this node, if known.
        settled: Option<Stamp>,
    },
    /// Follow a reader, as a joining node does: copy the record exactly if either node has it at or
    /// below `until`. Otherwise merge.
    Follow {
        /// The closed time of the peer.
        until: Stamp,
    },
    /// Treat the record like a new write from a client.
    AsFromAnyone,
}

/// Tracks the stable times of the partitions that one node stores.
#[derive(Clone, Debug)]
pub struct FrontierTracker {
    me: NodeId,
    /// The epoch of the current table; 0 before there is one.
    epoch: TableEpoch,
    /// The closed time of this node.
    closed: Stamp,
    homes: BTreeMap<Home, HomeFrontier>,
}

/// The stable time of one partition, and the comparisons that may advance it.
#[derive(Clone, Debug, Default)]
struct HomeFrontier {
    /// The other nodes that hold the partition, including joining and leaving ones.
    others: BTreeSet<NodeId>,
    is_owner: bool,
    /// The readers in `others`. The rest are joining.
    readers: BTreeSet<NodeId>,
    is_reader: bool,
    stable: Option<Stamp>,
    /// By cutoff, the results of comparisons under the current table.
    cutoffs: BTreeMap<Stamp, PeerAgreement>,
}

/// The owners that had the same set as this node at or below a cutoff.
#[derive(Clone, Debug)]
struct PeerAgreement {
    sum: SetSum,
    /// For each other owner, a closed time that both it and this node had reached before they
    /// compared their records.
    closed: BTreeMap<NodeId, Stamp>,
}

impl FrontierTracker {
    /// A tracker that knows no stable time yet.
    pub fn new(me: NodeId) -> Self {
        Self {
            me,
            epoch: TableEpoch(0),
            closed: Stamp::ZERO,
            homes: BTreeMap::new(),
        }
    }

    /// Applies a new table. Comparisons under the old one no longer count. Stable times remain,
    /// unless this node gives up its copy.
    pub fn retable(&mut self, table: &PlacementTable) {
        if self.epoch >= table.epoch() {
            return;
        }
        let mut known = std::mem::take(&mut self.homes);
        self.epoch = table.epoch();
        for home in crate::placement::homes() {
            let is_owner = table.holds(self.me, home);
            if is_owner || home == Home::GLOBAL {
                let stable = known.remove(&home).and_then(|known| known.stable);
                let others = table
                    .holders(home)
                    .filter(|owner| *owner != self.me)
                    .collect();
                let readers = table
                    .readers(home)
                    .filter(|owner| *owner != self.me)
                    .collect();
                let is_reader = table.reads(self.me, home);
                let cutoffs = BTreeMap::new();
                self.homes.insert(
                    home,
                    HomeFrontier {
                        others,
                        is_owner,
                        readers,
                        is_reader,
                        stable,
                        cutoffs,
                    },
                );
            }
        }
    }

    /// Forgets all stable times and comparisons, since this node may have lost records. Comparisons
    /// that began before do not count either.
    pub fn forget(&mut self) {
        for known in self.homes.values_mut() {
            known.stable = None;
            known.cutoffs.clear();
        }
    }

    /// Notes the closed time of this node. Where it is the only owner, that is the stable time,
    /// too.
    pub fn closed(&mut self, closed: Stamp) {
        self.closed = self.closed.max(closed);
        for known in self
            .homes
            .values_mut()
            .filter(|known| known.is_owner && known.others.is_empty())
        {
            known.rise(closed);
        }
    }

    /// Records that these partitions were equal on this node and on `peer` at or below `cutoff`,
    /// under the current table. `closed` is a time that both had closed before summing their sets;
    /// it may lie below `cutoff`.
    pub fn compared(
        &mut self,
        peer: NodeId,
        cutoff: Stamp,
        closed: Stamp,
        homes: &BTreeMap<Home, EqualHome>,
    ) {
        for (home, EqualHome { sum, stable }) in homes {
            let Some(known) = self
                .homes
                .get_mut(home)
                .filter(|known| known.others.contains(&peer))
            else {
                continue;
            };
            if let Some(stable) = stable {
                // The peer's stable time holds for all owners. This node must have closed it, too,
                // so that it no longer changes those records.
                known.rise(cutoff.min(*stable).min(closed));
            }
            if known.is_owner {
                known.agree(peer, cutoff, closed, *sum);
            }
        }
    }

    /// The stable time of `home`, if it is known.
    pub fn stable(&self, home: Home) -> Option<Stamp> {
        self.homes.get(&home)?.stable
    }

    /// The earliest stable time among those of `homes` that this node keeps and is not joining.
    /// `None` if one of them is unknown, or if there are none.
    pub fn least(&self, homes: impl IntoIterator<Item = Home>) -> Option<Stamp> {
        let known = homes
            .into_iter()
            .filter_map(|home| self.homes.get(&home))
            .filter(|known| !known.joins());
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::NewOwnerServesBeforeFrontier) {
            return known
                .map(|known| known.stable.or(Some(self.closed)))
                .min()
                .flatten();
        }
        known.map(|known| known.stable).min().flatten()
    }

    /// The time up to which a joining node must have exactly this node's records of `home`. `None`
    /// if this node is not a reader of it.
    pub fn settled(&self, home: Home) -> Option<Stamp> {
        self.homes
            .get(&home)
            .filter(|known| known.is_reader)
            .map(|_| self.closed)
    }

    /// Decides whether records of partition `home` from `peer` are merged, copied exactly, or
    /// treated as new writes. `settled` is the result of [`FrontierTracker::settled`] on the peer.
    pub fn take(&self, peer: NodeId, home: Home, settled: Option<Stamp>) -> RecordAdmission {
        let Some(known) = self.homes.get(&home) else {
            return RecordAdmission::AsFromAnyone;
        };
        if !known.readers.contains(&peer) {
            return RecordAdmission::AsFromAnyone;
        }
        match settled {
            _ if known.is_reader => RecordAdmission::Merge {
                settled: known.stable,
            },
            Some(until) => RecordAdmission::Follow { until },
            None => RecordAdmission::AsFromAnyone,
        }
    }
}

impl HomeFrontier {
    fn joins(&self) -> bool {
        self.is_owner && !self.is_reader
    }

    fn rise(&mut self, stable: Stamp) {
        self.stable = self.stable.max(Some(stable));
    }

    fn agree(&mut self, peer: NodeId, cutoff: Stamp, closed: Stamp, sum: SetSum) {
        let agreed = self.cutoffs.entry(cutoff).or_insert_with(|| PeerAgreement {
            sum,
            closed: BTreeMap::new(),
        });
        if agreed.sum != sum {
            // This node has accepted a record since, which the other owners have yet to get.
            *agreed = PeerAgreement {
                sum,
                closed: BTreeMap::new(),
            };
        }
        agreed.closed.insert(peer, closed);
        let all = self
            .others
            .iter()
            .map(|owner| agreed.closed.get(owner).copied());
        if let Some(closed) = all.min().flatten() {
            self.rise(closed.min(cutoff));
        }
        if self.cutoffs.len() > CUTOFFS_MAX {
            self.cutoffs.pop_first();
        }
    }
}
