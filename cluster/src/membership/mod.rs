//! Cluster membership by gossip: SWIM by foca, with sealed packets, and with a check of this node's
//! own health.
//!
//! [`Membership`] only decides: it never sends, sleeps or reads a clock. The caller hands it
//! [`Input`]s, carries out the [`Output`]s that it appends, in order, and gives it [`Input::Tick`]
//! at [`Membership::wake_at`]. Its view is only advice: a node that it reports as down may be slow,
//! or unreachable only from here.
//!
//! A node suspects others only while it is healthy itself:
//!
//! - Time in which the node stalled does not count; a timer that fires late reveals the stall.
//!   Pending timers are postponed by that time, so that the node first reads the packets that
//!   arrived meanwhile. It also greets the others, and so learns at once if they declared it down.
//! - Suspected nodes get more time to answer ([`Settings::health_max`]) after stalls, after
//!   suspicions that this node had to refute, and after probes that failed while no other node was
//!   heard.
//! - A node that heard no other node since it began to suspect one is probably cut off itself. It
//!   does not spread the suspicion, forgets its view of the others, and looks for them under a
//!   later generation.
//!
//! Sources: Das, Gupta and Motivala, *SWIM*, DSN 2002; Dadgar, Phillips and Currey, *Lifeguard*,
//! 2018.

pub mod disk_watch;
pub mod laggard;

mod chance;
mod effects;
mod health;
mod identity;
mod packet;
mod reachability;
mod refused;
mod seal;
mod settings;
mod stalls;
mod steps;
mod timers;

#[cfg(test)]
mod tests;

pub use identity::MemberIdentity;
pub use reachability::{BlockedPath, Reachability};
pub use refused::{DropReason, DroppedPackets};
pub use seal::{ClusterKey, ClusterKeys};
pub use settings::{PACKET_BYTES_MAX, Settings, SettingsError};
pub use stalls::{STALL_TICK, StallWatch};

use crate::timing::GossipPace;
use crate::{ClusterId, Millis, NodeGeneration, NodeId};
use chance::SeededRng;
use foca::{Foca, NoCustomBroadcast, PostcardCodec};
use health::LocalHealth;
use refused::DropCounts;
use seal::{PacketSeal, SEAL_BYTES};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use timers::{DueTimer, GossipTimers};

/// An event for [`Membership`].
#[derive(Clone, Copy, Debug)]
pub enum Input<'a> {
    /// A datagram arrived.
    Datagram {
        /// The datagram's unverified source address.
        from: SocketAddr,
        /// The datagram's content. Anything longer than [`PACKET_BYTES_MAX`] is refused, so a
        /// buffer of one byte more is enough.
        bytes: &'a [u8],
    },
    /// Adds a seed address. It is greeted now, and regularly while no live member has that address.
    Announce(SocketAddr),
    /// The time of [`Membership::wake_at`] has come.
    Tick,
}

/// An action for the caller, or a membership change to report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send a datagram.
    Send {
        /// The address to send the gossip datagram to.
        to: SocketAddr,
        /// The datagram's payload, at most [`PACKET_BYTES_MAX`] bytes.
        bytes: Vec<u8>,
    },
    /// A node is up that was not up before.
    Up(MemberIdentity),
    /// A live node has restarted, was wrongly declared down, or has changed its address.
    Changed(MemberIdentity),
    /// A node is down, as far as is known.
    Down(NodeId),
    /// This node continues under a later generation: the others had declared it down, it lost
    /// contact with all of them, or its address changed.
    Renewed(MemberIdentity),
}

/// foca, with our identity, encoding and randomness.
type FocaGossip = Foca<MemberIdentity, PostcardCodec, SeededRng, NoCustomBroadcast>;

/// A new foca instance. Its random choices derive from `chance`, and differ for each instance.
fn gossip(own: MemberIdentity, settings: &Settings, chance: &mut SeededRng) -> FocaGossip {
    let plain_bytes_max = NonZeroUsize::MIN.saturating_add(PACKET_BYTES_MAX - SEAL_BYTES - 1);
    Foca::new(
        own,
        settings.foca(plain_bytes_max),
        SeededRng::new(&chance.bytes(), "foca"),
        PostcardCodec,
    )
}

/// One node's view of the live members.
pub struct Membership {
    foca: FocaGossip,
    chance: SeededRng,
    settings: Settings,
    seal: PacketSeal,
    timers: GossipTimers,
    health: LocalHealth,
    seeds: BTreeSet<SocketAddr>,
    /// The gossip addresses of the cluster's members, from the control plane.
    members: BTreeMap<NodeId, SocketAddr>,
    /// The non-members that are down, each with the time when that was first noticed.
    departed: BTreeMap<NodeId, Millis>,
    pace: GossipPace,
    /// Nodes that were known before this node reset its view, and were not heard of since.
    lost: BTreeMap<NodeId, MemberIdentity>,
    /// Whether `up` may be out of date.
    changed: bool,
    /// The live members, as last reported to the caller.
    up: BTreeMap<NodeId, MemberIdentity>,
    /// When each node was last heard.
    received: BTreeMap<NodeId, Millis>,
    /// This node's identity, as last reported to the caller.
    reported: MemberIdentity,
    /// The highest generation that the others know of this node.
    own_generation_received: NodeGeneration,
    /// This node has already refuted all gossip suspicions against it whose incarnation number is
    /// below this one.
    contradicted: foca::Incarnation,
    refused: DropCounts,
    /// The last sender that used this node's id from another address.
    duplicate: Option<MemberIdentity>,
}

impl std::fmt::Debug for Membership {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self {
            reported,
            up,
            health,
            ..
        } = self;
        f.debug_struct("Membership")
            .field("own", reported)
            .field("up", up)
            .field("health", health)
            .finish_non_exhaustive()
    }
}

impl Membership {
    /// Starts without any other member. `cluster` is `None` until the node is in a founded one.
    /// `seed` determines nonces and random choices: it must be unpredictable, and another one for
    /// each start of the node. `now` is monotonic.
    ///
    /// # Errors
    ///
    /// [`SettingsError`] if a setting is invalid.
    pub fn new(
        own: MemberIdentity,
        settings: Settings,
        keys: &ClusterKeys,
        cluster: Option<ClusterId>,
        seed: &[u8; 32],
        now: Millis,
    ) -> Result<Self, SettingsError> {
        settings.check()?;
        let mut chance = SeededRng::new(seed, "choices");
        let mut timers = GossipTimers::default();
        timers.set(now, DueTimer::Announce);
        Ok(Self {
            foca: gossip(own, &settings, &mut chance),
            chance,
            seal: PacketSeal::new(keys, cluster, SeededRng::new(seed, "nonces")),
            timers,
            health: LocalHealth::new(settings.health_max),
            settings,
            seeds: BTreeSet::new(),
            members: BTreeMap::new(),
            departed: BTreeMap::new(),
            pace: GossipPace::default(),
            lost: BTreeMap::new(),
            changed: false,
            up: BTreeMap::new(),
            received: BTreeMap::new(),
            reported: own,
            own_generation_received: NodeGeneration(0),
            contradicted: 0,
            refused: DropCounts::default(),
            duplicate: None,
        })
    }

    /// Handles one event and appends the resulting outputs to `out`. `now` is monotonic.
    pub fn handle(&mut self, input: Input<'_>, now: Millis, out: &mut Vec<Output>) {
        self.notice_stall(now, out);
        match input {
            Input::Datagram { from, bytes } => self.receive(from, bytes, now, out),
            Input::Announce(seed) => self.add_seed(seed, now, out),
            Input::Tick => {}
        }
        self.fire_what_is_due(now, out);
        self.report_changes(out);
    }

    /// When the next tick is due.
    pub fn wake_at(&self) -> Option<Millis> {
        self.timers.next()
    }

    /// The node has become part of a founded cluster. Packets of other clusters are refused from
    /// now on.
    pub fn set_cluster(&mut self, cluster: ClusterId) {
        self.seal.set_cluster(cluster);
    }

    /// Replaces the cluster's keys.
    pub fn set_keys(&mut self, keys: &ClusterKeys) {
        self.seal.set_keys(keys);
    }

    /// Changes the addresses of this node. The others see it as a new generation.
    pub fn move_to(
        &mut self,
        (gossip, rpc, api): (SocketAddr, SocketAddr, SocketAddr),
        now: Millis,
        out: &mut Vec<Output>,
    ) {
        let moved = MemberIdentity {
            gossip,
            rpc,
            api,
            ..*self.own()
        };
        if moved != *self.own() {
            self.go_on_as(moved, now, out);
            self.report_changes(out);
        }
    }

    /// Sets the members of the cluster, with their gossip addresses. Members that are not up are
    /// greeted regularly: seeds serve only the first contact, and may be gone later.
    pub fn set_members(
        &mut self,
        members: BTreeMap<NodeId, SocketAddr>,
        now: Millis,
        out: &mut Vec<Output>,
    ) {
        let is_new =
            |(node, address): &(&NodeId, &SocketAddr)| self.members.get(*node) != Some(*address);
        let new: Vec<_> = members
            .iter()
            .filter(is_new)
            .map(|(node, _)| *node)
            .collect();
        self.members = members;
        let missing = self
            .missing_members()
            .filter(|(node, _)| new.contains(node))
            .map(|(_, address)| address);
        self.announce_to(missing.map(MemberIdentity::anybody_at).collect(), now, out);
        self.report_changes(out);
    }

    /// The members of the cluster that are not up, with their gossip addresses.
    fn missing_members(&self) -> impl Iterator<Item = (NodeId, SocketAddr)> {
        let members = self.members.iter().map(|(node, address)| (*node, *address));
        members.filter(|(node, _)| !self.is_alive(*node))
    }

    /// Sets the pace, which lengthens the timers that are scheduled from now on.
    pub fn set_pace(&mut self, pace: GossipPace) {
        self.pace = pace;
    }

    /// The present identity of this node.
    pub fn own(&self) -> &MemberIdentity {
        self.foca.identity()
    }

    /// The other live nodes, by id. Suspected nodes are among them.
    pub fn alive(&self) -> impl Iterator<Item = &MemberIdentity> {
        self.up.values()
    }

    /// Whether a node is up. This node always is.
    pub fn is_alive(&self, node: NodeId) -> bool {
        node == self.own().id || self.up.contains_key(&node)
    }

    /// The nodes that were up and are down now.
    pub fn down(&self) -> impl Iterator<Item = NodeId> {
        let known = self
            .foca
            .iter_membership_state()
            .map(|member| member.id().id);
        known
            .chain(self.lost.keys().copied())
            .filter(|node| !self.is_alive(*node))
    }

    /// Whether more than half of `members` are up. This node counts if it is a member. An empty set
    /// has no quorum.
    pub fn sees_quorum(&self, members: impl IntoIterator<Item = NodeId>) -> bool {
        let mut all = 0_usize;
        let mut alive = 0_usize;
        for node in members {
            all += 1;
            alive += usize::from(self.is_alive(node));
        }
        alive > all / 2
    }

    /// The score of this node's own health: 0 is healthy, [`Settings::health_max`] is the worst.
    pub fn health(&self) -> u8 {
        self.health.score()
    }

    /// The packets that were dropped, by reason.
    pub fn refused(&self) -> &BTreeMap<DropReason, DroppedPackets> {
        self.refused.all()
    }

    /// The last sender that used this node's id from another address: probably another node with a
    /// copy of this one's data folder. The caller should ask it, since an old packet proves
    /// nothing.
    pub fn duplicate(&self) -> Option<&MemberIdentity> {
        self.duplicate.as_ref()
    }
}
