//! Write tokens: what a node must know to show a client its own writes.
//!
//! Most writes reach every node that may serve them before they are acknowledged. So a token names
//! no records, only the exceptions: a [`WriteGap`] for each node that may lack a write, and the
//! nodes that hold such writes. A node with a gap gets the writes from those holders before it
//! answers.
//!
//! A token is a map from names to numbers. Two tokens merge by taking the larger number for each
//! name, so a token's size depends on the number of nodes, not on the number of writes.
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

/// Flag added to the placement epoch in a write token. Clients shorten a token by dropping the
/// parts with the smallest numbers, so this bit keeps the epoch from being dropped.
const EPOCH_BIT: u64 = 1 << 63;

/// A session token that lets any node show a client its own writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteToken {
    /// The first 8 bytes of the cluster's id.
    cluster: u64,
    /// The latest stamp of the writes. Another node's clock may not have reached it.
    pub latest: Stamp,
    /// The epoch of the newest table that routed one of the writes. An older table may name nodes
    /// that never got that write.
    pub epoch: TableEpoch,
    /// The groups of acknowledged writes that some node may lack, each with its latest stamp.
    pub gaps: BTreeMap<WriteGap, Stamp>,
    /// The nodes that synced a write that has a gap, each with the latest stamp of such a write.
    holders: BTreeMap<NodeId, Stamp>,
}

/// Acknowledged writes that a node may lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WriteGap {
    /// The node that may lack the writes. `None` if no reader of their partition had them: then any
    /// node may lack them, even below its stable time, which ignores hints.
    pub node: Option<NodeId>,
    /// Whether the writes are in [`Home::GLOBAL`] rather than in another partition.
    pub is_global: bool,
    /// Number of nodes that have each of the writes.
    copies: u8,
    is_in_two_zones: bool,
}

/// Where the records of one write are when it is acknowledged.
#[derive(Clone, Copy, Debug)]
pub struct WriteCopies<'a> {
    /// The distinct nodes that have synced the records.
    pub holders: &'a [(NodeId, StoreRole)],
    /// The placement table that routed the records.
    pub table: &'a PlacementTable,
    /// The zones of the nodes.
    pub topology: &'a Topology,
}

impl WriteToken {
    /// Creates a write token that lists no node as lacking its writes.
    pub fn new(cluster: ClusterId, epoch: TableEpoch, latest: Stamp) -> Self {
        Self {
            cluster: u64::from_be_bytes(cursor::tag(cluster)),
            latest,
            epoch,
            gaps: BTreeMap::new(),
            holders: BTreeMap::new(),
        }
    }

    /// Parses a token from its parts. `None` if it has no write stamp for this cluster. Parts with
    /// unknown names are skipped: later releases may add some.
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

    /// Records in the token which nodes may lack a write to partition `home`: each of `keepers`
    /// that has not synced it as an owner.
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

    /// The groups of acknowledged writes that `node` may lack, each with its latest stamp.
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
    /// The writes of all clients that were acknowledged with this durability. Any node may lack
    /// some of them.
    pub fn of_all_writes(copies: u8, is_in_two_zones: bool) -> Self {
        Self {
            node: None,
            is_global: false,
            copies,
            is_in_two_zones,
        }
    }

    /// Whether every write in this gap is certain to be on some node outside `silent`.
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
