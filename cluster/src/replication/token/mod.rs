//! Write tokens: what a node must know to show a client its own writes.
//!
//! Most writes are on every node that may answer for them before they are acknowledged. So a token
//! names no records, only the exceptions: a [`WriteGap`] for each node that may lack a write, and
//! the nodes that hold such writes. Before the former answers, the latter supply it.
//!
//! A token is a map from names to numbers. The larger number of each name makes a token for the
//! writes of both, so its size depends on the number of nodes, and not on that of writes.
//!
//! Source: Terry et al., "Session Guarantees for Weakly Consistent Replicated Data", 1994.

#[cfg(test)]
mod tests;

use crate::feed::cursor;
use crate::id::{ClusterId, NodeId, TableEpoch};
use crate::placement::PlacementTable;
use crate::zones::Topology;
use model::{Home, Stamp, StoreRole};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Set in the number of an epoch: of too many parts, clients drop those with the smallest numbers.
const EPOCH_BIT: u64 = 1 << 63;

/// See the module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteToken {
    /// The beginning of the cluster's id.
    cluster: u64,
    /// The latest stamp of the writes. Another node's clock may not have reached it.
    pub latest: Stamp,
    /// The newest table that routed one of them. An older one may name nodes that never got it.
    pub epoch: TableEpoch,
    /// Each with the latest stamp of its writes.
    pub gaps: BTreeMap<WriteGap, Stamp>,
    /// The nodes that synced a write with a gap, each with the latest stamp of those.
    holders: BTreeMap<NodeId, Stamp>,
}

/// Acknowledged writes that a node may lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WriteGap {
    /// `None` if no reader of their home had them. Then any node may lack them, even below its
    /// stable time, which knows nothing of hints.
    pub node: Option<NodeId>,
    /// Whether they are in [`Home::GLOBAL`], or in any of the other homes.
    pub is_global: bool,
    /// On how many nodes each of them is.
    copies: u8,
    is_in_two_zones: bool,
}

/// Where the records of one write are when it is acknowledged.
#[derive(Clone, Copy, Debug)]
pub struct WriteCopies<'a> {
    /// The nodes that have synced them, once each.
    pub holders: &'a [(NodeId, StoreRole)],
    /// The table that routed them.
    pub table: &'a PlacementTable,
    /// The zones of the nodes.
    pub topology: &'a Topology,
}

impl WriteToken {
    /// The token of writes without gaps.
    pub fn new(cluster: ClusterId, epoch: TableEpoch, latest: Stamp) -> Self {
        Self {
            cluster: u64::from_be_bytes(cursor::tag(cluster)),
            latest,
            epoch,
            gaps: BTreeMap::new(),
            holders: BTreeMap::new(),
        }
    }

    /// Reads the parts of a token. `None` if it has none of this cluster. Parts with unknown names
    /// are skipped: later releases may add some.
    pub fn from_parts<'a>(
        cluster: ClusterId,
        parts: impl Iterator<Item = (&'a str, u64)>,
    ) -> Option<Self> {
        let mut token = Self::new(cluster, TableEpoch(0), Stamp::ZERO);
        for (name, number) in parts {
            let stamp = Stamp::from_bits(number);
            let id_after = |letter| name.strip_prefix(letter).and_then(from_hex);
            if let Some(gap) = WriteGap::from_name(name) {
                token.gaps.insert(gap, stamp);
            } else if let Some(holder) = id_after("h-") {
                token.holders.insert(NodeId(holder), stamp);
            } else if id_after("t-") == Some(token.cluster) {
                token.latest = stamp;
            } else if id_after("p-") == Some(token.cluster) {
                token.epoch = TableEpoch(number & !EPOCH_BIT);
            }
        }
        (token.latest > Stamp::ZERO).then_some(token)
    }

    /// Adds the gaps of a record of `home`, which the `keepers` should have.
    pub fn add_gaps(
        &mut self,
        home: Home,
        keepers: impl Iterator<Item = NodeId>,
        copies: WriteCopies<'_>,
    ) {
        let shows_it = |node| copies.holders.contains(&(node, StoreRole::Owned));
        let holders = || copies.holders.iter().map(|(node, _)| *node);
        for node in keepers.filter(|node| !shows_it(*node)) {
            let gap = WriteGap {
                node: copies.table.readers(home).any(shows_it).then_some(node),
                is_global: home == Home::GLOBAL,
                copies: u8::try_from(copies.holders.len()).unwrap_or(u8::MAX),
                is_in_two_zones: copies.topology.zones(holders()).len() > 1,
            };
            self.gaps.insert(gap, self.latest);
            (self.holders).extend(holders().map(|node| (node, self.latest)));
        }
    }

    /// The gaps that `node` may have, each with its latest stamp.
    pub fn gaps_of(&self, node: NodeId) -> impl Iterator<Item = (WriteGap, Stamp)> {
        let gaps = self.gaps.iter().map(|(gap, stamp)| (*gap, *stamp));
        #[cfg(feature = "planted")]
        let gaps = gaps.filter(|_| !planted::is(planted::PlantedBug::TokenGapsIgnored));
        gaps.filter(move |(gap, _)| gap.node.is_none_or(|lacking| lacking == node))
    }

    /// The nodes that hold a write with a gap that is stamped after `time`.
    pub fn holders_after(&self, time: Stamp) -> BTreeSet<NodeId> {
        let later = self.holders.iter().filter(|(_, stamp)| **stamp > time);
        later.map(|(node, _)| *node).collect()
    }
}

impl WriteGap {
    /// Whether each of its writes is also on a node that is not `silent`.
    pub fn survives(&self, silent: &BTreeSet<NodeId>, topology: &Topology) -> bool {
        let zones: BTreeSet<_> = silent.iter().map(|node| topology.zone(*node)).collect();
        let is_one_zone = zones.len() == 1 && !zones.contains(&None);
        silent.len() < usize::from(self.copies) || (self.is_in_two_zones && is_one_zone)
    }

    fn from_name(name: &str) -> Option<Self> {
        let (node, rest) = name.strip_prefix("g-")?.split_once('-')?;
        Some(Self {
            node: match node {
                "any" => None,
                _ => Some(NodeId(from_hex(node)?)),
            },
            is_global: rest.contains('g'),
            copies: rest.trim_end_matches(['z', 'g']).parse().ok()?,
            is_in_two_zones: rest.contains('z'),
        })
    }
}

impl fmt::Display for WriteToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cluster = self.cluster;
        write!(f, "p-{cluster:016x}.{:016x}", self.epoch.0 | EPOCH_BIT)?;
        write!(f, ",t-{cluster:016x}.{:016x}", self.latest.to_bits())?;
        for (gap, stamp) in &self.gaps {
            write!(f, ",{gap}.{:016x}", stamp.to_bits())?;
        }
        for (node, stamp) in &self.holders {
            write!(f, ",h-{node}.{:016x}", stamp.to_bits())?;
        }
        Ok(())
    }
}

impl fmt::Display for WriteGap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let zones = if self.is_in_two_zones { "z" } else { "" };
        let global = if self.is_global { "g" } else { "" };
        match self.node {
            Some(node) => write!(f, "g-{node}-{}{zones}{global}", self.copies),
            None => write!(f, "g-any-{}{zones}{global}", self.copies),
        }
    }
}

fn from_hex(digits: &str) -> Option<u64> {
    u64::from_str_radix(digits, 16).ok()
}
