//! The zones and distances of the members, as one of them sees them.

use crate::id::{Millis, NodeId};
use crate::timing::REMOTE_FROM;
use std::collections::{BTreeMap, BTreeSet};

/// A member's zone and network distance.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeSite {
    /// The member's zone; empty if it has none.
    pub zone: String,
    /// The member's [distance](crate::timing): its round-trip time, or zero on a LAN.
    pub distance: Millis,
}

/// The zones and distances of all members. An unknown node has no zone and a distance of zero.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Topology {
    me: NodeId,
    sites: BTreeMap<NodeId, NodeSite>,
}

impl Topology {
    /// Creates the topology from each member's zone and its distance from the node `me`.
    pub fn new(me: NodeId, sites: BTreeMap<NodeId, NodeSite>) -> Self {
        Self { me, sites }
    }

    /// The zone of a member.
    pub fn zone(&self, node: NodeId) -> Option<&str> {
        self.sites.get(&node).map(|site| site.zone.as_str())
    }

    /// The zones of these nodes.
    pub fn zones(&self, nodes: impl IntoIterator<Item = NodeId>) -> BTreeSet<&str> {
        (nodes.into_iter().filter_map(|node| self.zone(node))).collect()
    }

    /// Whether these nodes span at least two named zones. The empty name is ignored, so that naming
    /// a cluster's only zone in a rolling restart does not look like two zones.
    pub fn spans_zones(&self, nodes: impl IntoIterator<Item = NodeId>) -> bool {
        let zones = self.zones(nodes).into_iter();
        zones.filter(|zone| !zone.is_empty()).count() >= 2
    }

    /// Whether a member is in another zone than this node.
    pub fn is_in_other_zone(&self, node: NodeId) -> bool {
        (self.zone(node).zip(self.zone(self.me))).is_some_and(|(theirs, own)| theirs != own)
    }

    /// The members in other zones.
    pub fn in_other_zones(&self) -> impl Iterator<Item = NodeId> {
        (self.sites.keys().copied()).filter(|node| self.is_in_other_zone(*node))
    }

    /// The members in the same zone as `node`, including `node`.
    pub fn in_zone_of(&self, node: NodeId) -> impl Iterator<Item = NodeId> {
        (self.sites.keys().copied()).filter(move |other| self.zone(*other) == self.zone(node))
    }

    /// The round-trip time to `node`; zero on a LAN, or if the node is unknown.
    pub fn distance(&self, node: NodeId) -> Millis {
        (self.sites.get(&node)).map_or(Millis(0), |site| site.distance)
    }

    /// The round-trip time to the farthest member; zero on a LAN.
    pub fn farthest(&self) -> Millis {
        let distances = self.sites.values().map(|site| site.distance);
        distances.max().unwrap_or_default()
    }

    /// Whether `node` is [remote](crate::timing): in another zone, with a round-trip time of at
    /// least `REMOTE_FROM`.
    pub fn is_remote(&self, node: NodeId) -> bool {
        self.distance(node) >= REMOTE_FROM && self.is_in_other_zone(node)
    }

    /// Whether some members may be remote from each other, and so send messages less often.
    pub fn may_be_remote(&self) -> bool {
        self.farthest() > Millis(0) && self.in_other_zones().next().is_some()
    }

    /// The nodes 1, 2, … in the zones that these letters name, 70 ms apart, as node 1 sees them.
    #[cfg(test)]
    pub(crate) fn of_letters(zones: &str) -> Self {
        let site = |zone: char| NodeSite {
            zone: zone.to_string(),
            distance: Millis(if zones.starts_with(zone) { 0 } else { 70 }),
        };
        let sites = (1..).map(NodeId).zip(zones.chars().map(site));
        Self::new(NodeId(1), sites.collect())
    }
}
