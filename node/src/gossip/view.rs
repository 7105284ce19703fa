//! A snapshot of gossip's state, and messages that describe its problems.

use crate::settings::SeedAddresses;
use cluster::membership::{DropReason, DroppedPackets, MemberIdentity, Membership};
use cluster::{NodeGeneration, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

/// A snapshot of gossip's state. It is advisory: a node that counts as down may be slow, or only
/// unreachable from here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GossipView {
    /// The identity under which this node announces itself.
    pub own: MemberIdentity,
    /// The other live nodes.
    pub alive: BTreeMap<NodeId, MemberIdentity>,
    /// The nodes that were alive and no longer are.
    pub down: BTreeSet<NodeId>,
    /// This node's local health score: 0 is healthy, and higher is worse.
    pub health: u8,
    /// The packets that were dropped, by reason.
    pub refused: BTreeMap<DropReason, DroppedPackets>,
    /// The RPC address of another process that gossips under this node's id.
    pub duplicate: Option<SocketAddr>,
    /// The configured seeds, comma-separated, for messages.
    seeds: String,
    /// Whether any seed is on another machine, judging by its name.
    are_elsewhere: bool,
}

impl GossipView {
    pub(super) fn of(membership: &Membership, seeds: &SeedAddresses) -> Self {
        let mut view = Self {
            own: *membership.own(),
            alive: BTreeMap::new(),
            down: BTreeSet::new(),
            health: 0,
            refused: BTreeMap::new(),
            duplicate: None,
            seeds: seeds
                .0
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join(", "),
            are_elsewhere: seeds.0.iter().any(|seed| !is_here(seed.host.as_str())),
        };
        view.update(membership);
        view
    }

    /// Updates the view. Returns whether anything changed.
    pub(super) fn update(&mut self, membership: &Membership) -> bool {
        let now = Self {
            own: *membership.own(),
            alive: membership
                .alive()
                .map(|member| (member.id, *member))
                .collect(),
            down: membership.down().collect(),
            health: membership.health(),
            refused: membership.refused().clone(),
            duplicate: membership.duplicate().map(|duplicate| duplicate.rpc),
            seeds: std::mem::take(&mut self.seeds),
            are_elsewhere: self.are_elsewhere,
        };
        let before = std::mem::replace(self, now);
        (
            self.own,
            &self.alive,
            &self.down,
            self.health,
            &self.refused,
            self.duplicate,
        ) != (
            before.own,
            &before.alive,
            &before.down,
            before.health,
            &before.refused,
            before.duplicate,
        )
    }

    /// Whether a node is alive. This one always is.
    pub fn is_alive(&self, node: NodeId) -> bool {
        node == self.own.id || self.alive.contains_key(&node)
    }

    /// Returns the number that distinguishes a node's current run from earlier ones, or `None` if
    /// the node is not among the live peers.
    pub fn generation(&self, node: NodeId) -> Option<NodeGeneration> {
        self.alive.get(&node).map(|member| member.generation)
    }

    /// Whether more than half of `members` are alive, counting this node if it is listed. False if
    /// `members` is empty.
    pub fn sees_quorum(&self, members: impl IntoIterator<Item = NodeId>) -> bool {
        let mut all = 0_usize;
        let mut alive = 0_usize;
        for node in members {
            all += 1;
            alive += usize::from(self.is_alive(node));
        }
        alive > all / 2
    }

    /// Explains why this node has found no peer. Returns `None` if it has no seeds, or has met
    /// another node.
    pub fn trouble(&self) -> Option<String> {
        if self.seeds.is_empty() || self.has_met_somebody() {
            return None;
        }
        let silence = || {
            let Self {
                seeds,
                own,
                are_elsewhere,
                ..
            } = self;
            if *are_elsewhere && own.gossip.ip().is_loopback() {
                return format!(
                    "the seeds {seeds} cannot answer: this node listens for others at {} and {}, \
                     which only this machine reaches; set gossip_addr and rpc_addr",
                    own.gossip, own.rpc
                );
            }
            format!(
                "no answer from the seeds {seeds}: if they run, compare cluster_key_file with \
                 theirs, and see whether they reach this node at {} (advertise_host)",
                own.gossip
            )
        };
        Some(self.misfit().unwrap_or_else(silence))
    }

    /// Diagnoses a misconfiguration of this node or its seeds from the packets that it refused.
    ///
    /// Once another node was met, refused packets are only counted: anyone can send them.
    pub fn misfit(&self) -> Option<String> {
        if self.has_met_somebody() {
            return None;
        }
        let worst = self
            .refused
            .iter()
            .filter_map(|(reason, refused)| Some((advice(*reason)?, reason, refused)));
        let (advice, reason, DroppedPackets { packets, last_from }) =
            worst.max_by_key(|(_, _, refused)| refused.packets)?;
        Some(format!(
            "found no other node, but {packets} packets {reason}, the last from {last_from}: \
             {advice}"
        ))
    }

    fn has_met_somebody(&self) -> bool {
        !self.alive.is_empty() || !self.down.is_empty()
    }
}

/// Whether a host is this machine, by its name alone.
fn is_here(host: &str) -> bool {
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

/// Returns advice for operators on dropped packets; `None` if the reason needs no action.
fn advice(reason: DropReason) -> Option<&'static str> {
    match reason {
        DropReason::OtherKey => {
            Some("compare the file that cluster_key_file names with the other nodes' key file")
        }
        DropReason::OtherCluster => {
            Some("seeds or data_dir: the seeds and this data_dir belong to different clusters")
        }
        DropReason::OtherVersion => Some("the other nodes run a different release"),
        DropReason::NoPacket
        | DropReason::TooLong
        | DropReason::Malformed
        | DropReason::Ourselves
        | DropReason::Full => None,
    }
}

/// The label of a reason in metrics.
pub(super) fn word(reason: DropReason) -> &'static str {
    match reason {
        DropReason::NoPacket => "no_packet",
        DropReason::TooLong => "too_long",
        DropReason::OtherVersion => "other_version",
        DropReason::OtherKey => "other_key",
        DropReason::OtherCluster => "other_cluster",
        DropReason::Malformed => "malformed",
        DropReason::Ourselves => "ourselves",
        DropReason::Full => "full",
    }
}
