//! Which failures a cluster survives: it loses no acknowledged record, serves all reads and writes,
//! and can elect a leader.

use super::{AckPolicy, Durability, Topology};
use crate::id::NodeId;
use crate::placement::{PlacementTable, homes};
use std::collections::BTreeSet;

/// The inputs for computing which failures a cluster survives.
#[derive(Clone, Copy, Debug)]
pub struct Survival<'a> {
    /// The zones of the members.
    pub topology: &'a Topology,
    /// The placement table in use.
    pub table: &'a PlacementTable,
    /// The voters of the control plane.
    pub voters: &'a BTreeSet<NodeId>,
    /// The members that are up.
    pub alive: &'a BTreeSet<NodeId>,
    /// How writes are acknowledged.
    pub policy: AckPolicy,
}

/// Why a cluster with several zones would not survive the loss of one of them.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ZoneRisk {
    /// The cluster uses [`Durability::Nodes`], so an isolated zone keeps acknowledging writes.
    #[error("a zone that is cut off goes on acknowledging writes, which are lost with it")]
    AcknowledgesAlone,
    /// The cluster uses [`Durability::PreferZones`], so an acknowledged write may be in only one
    /// zone.
    #[error("one of two zones has a single node, and the other acknowledges writes without it")]
    SingleNode,
    /// A partition has no live reader outside this zone.
    #[error("some partitions can be read only in zone {0}")]
    ReadsNeed(String),
    /// Without this zone, too few nodes or zones remain to acknowledge writes.
    #[error("without zone {0}, too few zones or nodes are left to acknowledge writes")]
    WritesNeed(String),
    /// No quorum is left without this zone.
    #[error("without zone {0}, too few voters are left to elect a leader")]
    QuorumNeeds(String),
}

impl Survival<'_> {
    /// Number of further node failures that the cluster survives, whichever nodes fail.
    pub fn nodes(&self) -> usize {
        let outside = |zone| self.alive_outside(zone).len();
        let second_zone = (self.zones().into_iter().map(outside).min())
            .filter(|_| self.spans_zones() && self.policy.durability.needs_second_zone());
        let spare = [
            self.ack_copies().saturating_sub(1),
            self.readers_min(self.alive).saturating_sub(1),
            self.alive.len().saturating_sub(self.ack_copies()),
            (self.voters & self.alive)
                .len()
                .saturating_sub(self.quorum()),
            second_zone.map_or(usize::MAX, |nodes| nodes.saturating_sub(1)),
        ];
        spare.into_iter().min().unwrap_or(0)
    }

    /// Whether the cluster survives the loss of any one zone.
    pub fn zone(&self) -> bool {
        self.spans_zones() && self.zone_risk().is_none()
    }

    /// The first reason why the cluster would not survive the loss of a zone. `None` if it would,
    /// or if it has only one zone.
    pub fn zone_risk(&self) -> Option<ZoneRisk> {
        if !self.spans_zones() {
            return None;
        }
        if self.policy.durability == Durability::Nodes {
            return Some(ZoneRisk::AcknowledgesAlone);
        }
        if self.policy.durability == Durability::PreferZones {
            return Some(ZoneRisk::SingleNode);
        }
        self.zones().into_iter().find_map(|zone| {
            let left = self.alive_outside(zone);
            if self.readers_min(&left) == 0 {
                Some(ZoneRisk::ReadsNeed(zone.to_owned()))
            } else if left.len() < self.ack_copies() || self.zones().len() <= 2 {
                Some(ZoneRisk::WritesNeed(zone.to_owned()))
            } else if (self.voters & &left).len() < self.quorum() {
                Some(ZoneRisk::QuorumNeeds(zone.to_owned()))
            } else {
                None
            }
        })
    }

    /// Describes the tolerated node and zone failures, as a phrase to follow "survives".
    pub fn summary(&self) -> String {
        let nodes = match self.nodes() {
            0 => return "no further failure".to_owned(),
            1 => "any 1 node".to_owned(),
            nodes => format!("any {nodes} nodes"),
        };
        match (self.zone(), self.policy.durability) {
            (false, _) => nodes,
            (true, Durability::Local) => format!(
                "{nodes}, or any 1 zone except its last {} s of writes",
                self.policy.zone_lag_max_s
            ),
            (true, Durability::Zones | Durability::Nodes | Durability::PreferZones) => {
                format!("{nodes}, or any 1 zone")
            }
        }
    }

    fn spans_zones(&self) -> bool {
        self.topology.spans_zones(self.table.nodes())
    }

    /// The zones with a live member.
    fn zones(&self) -> BTreeSet<&str> {
        self.topology.zones(self.alive.iter().copied())
    }

    fn alive_outside(&self, zone: &str) -> BTreeSet<NodeId> {
        let is_outside = |node: &NodeId| self.topology.zone(*node) != Some(zone);
        self.alive.iter().copied().filter(is_outside).collect()
    }

    fn ack_copies(&self) -> usize {
        let owners = homes().map(|home| self.table.owners(home).len());
        usize::from(self.policy.copies).min(owners.max().unwrap_or(0))
    }

    fn quorum(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    /// The smallest number of readers that any partition has among these nodes.
    fn readers_min(&self, nodes: &BTreeSet<NodeId>) -> usize {
        let readers = |home| (self.table.readers(home).filter(|it| nodes.contains(it))).count();
        homes().map(readers).min().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::placement::{StorageNode, plan};
    use Durability::{Local, Nodes, Zones};

    /// A cluster with three copies, whose first five nodes vote. Capitals are nodes that are down.
    fn survival(zones: &str, durability: Durability, copies: u8) -> (String, Option<ZoneRisk>) {
        let nodes = || (1..).map(NodeId).zip(zones.chars());
        let stores = nodes().map(|(id, zone)| StorageNode {
            id,
            zone: zone.to_lowercase().collect(),
        });
        let alive = nodes().filter(|(_, zone)| zone.is_lowercase());
        let survival = Survival {
            topology: &Topology::of_letters(&zones.to_lowercase()),
            table: &plan(None, &Vec::from_iter(stores), 3.try_into().unwrap()).unwrap(),
            voters: &nodes().take(5).map(|(id, _)| id).collect(),
            alive: &alive.map(|(id, _)| id).collect(),
            policy: AckPolicy {
                durability,
                copies,
                ..AckPolicy::FOUNDED
            },
        };
        (survival.summary(), survival.zone_risk())
    }

    #[test]
    fn the_acknowledgement_limits_what_three_zones_survive() {
        assert_eq!(survival("aabbcc", Zones, 3).0, "any 2 nodes, or any 1 zone");
        assert_eq!(survival("aabbcc", Zones, 2).0, "any 1 node, or any 1 zone");
        assert_eq!(
            survival("aabbcc", Local, 2).0,
            "any 1 node, or any 1 zone except its last 10 s of writes"
        );
        let alone = Some(ZoneRisk::AcknowledgesAlone);
        assert_eq!(survival("aabbcc", Nodes, 2), ("any 1 node".into(), alone));
    }

    #[test]
    fn two_zones_need_a_witness_and_voters_must_be_spread() {
        assert_eq!(survival("aabbw", Zones, 2).0, "any 1 node, or any 1 zone");
        assert_eq!(
            survival("aabb", Zones, 2).1,
            Some(ZoneRisk::WritesNeed("a".into()))
        );
        assert_eq!(
            survival("aaabc", Zones, 2).1,
            Some(ZoneRisk::QuorumNeeds("a".into()))
        );
        assert_eq!(survival("aab", Zones, 2).0, "no further failure");
        assert_eq!(
            survival("aab", Durability::PreferZones, 2),
            ("any 1 node".into(), Some(ZoneRisk::SingleNode))
        );
        assert_eq!(survival("aaa", Zones, 2), ("any 1 node".into(), None));
    }

    #[test]
    fn nodes_that_are_down_have_used_up_their_share() {
        assert_eq!(survival("Aabbcc", Zones, 3).0, "any 1 node");
        assert_eq!(survival("AAbbcc", Zones, 3).0, "no further failure");
    }
}
