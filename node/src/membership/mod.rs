//! This node as a member of its cluster: the other members, which of them it reaches, their clocks
//! and versions, and the newest control state with its curators and trust tiers.
//!
//! The other [services](crate::services) are built on [`LocalNode`]. It knows none of them.

mod author_standing;
mod clocks;
pub(crate) mod control_state;
mod disk_copies;
pub(crate) mod greeting_rounds;
pub(crate) mod handshake;
mod lag;
pub(crate) mod losses;
mod misconfiguration;
pub(crate) mod newest_state;
pub(crate) mod reachability;
pub(crate) mod readiness;
pub(crate) mod removal;
pub(crate) mod reports;
mod stalls;
mod state_fetch;
pub(crate) mod versions;
pub(crate) mod zones;

use crate::membership::author_standing::CachedStandings;
use crate::membership::clocks::ClockReadings;
use crate::membership::disk_copies::FormerAddress;
use crate::membership::handshake::{NodeInfo, ReceivedGreeting};
use crate::membership::misconfiguration::SetupTrouble;
use crate::membership::newest_state::{ControlStateObserver, NewestControlState};
use crate::membership::reachability::MembershipView;
use crate::membership::readiness::SupersededNode;
use crate::membership::removal::{RemovalDelay, SalvageState};
use crate::membership::reports::MemberReports;
use crate::store::local::LocalStore;
use ::cluster::control::{ControlState, VersionRange};
use ::cluster::founding::FoundingState;
use ::cluster::membership::{Reachability, StallWatch};
use ::cluster::{ClusterId, Millis, NodeGeneration, NodeId, NodeKey};
use host::clock::NodeClock;
use model::Stamp;
use node_transport::rpc::{Credentials, RpcPeers};
use proto::NodeGreeting;
use std::collections::BTreeMap;
use std::num::NonZeroU8;
use std::sync::atomic::{AtomicBool, AtomicU16};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;
use tokio::sync::{mpsc, watch};

/// How long a newly started node waits to reach a peer before it assumes that it is isolated.
pub(crate) const ALONE_AFTER: Millis = Millis(3_000);

/// Timeouts and limits for calls to other nodes and for the requests of clients.
#[derive(Clone, Debug)]
pub(crate) struct CoordinatorSettings {
    /// The longest wait for an owner to sync a write, before the next node is asked. The wait is
    /// usually shorter, see `AdaptiveTimeout`.
    pub(crate) owner_deadline: Duration,
    /// The longest that a client waits for a write.
    pub(crate) write_deadline: Duration,
    /// How long a read waits for one node's response before it also asks another node.
    pub(crate) read_hedge: Duration,
    /// The longest that a client waits for a read, and for each page of it.
    pub(crate) read_deadline: Duration,
    /// Whether the node has a backup location.
    pub(crate) makes_backups: bool,
    /// The memory for cached answers.
    pub(crate) answer_cache_bytes: usize,
    /// How far the clocks of nodes may differ.
    pub(crate) clock_offset_max: Duration,
    /// The cluster that this node must belong to, if the settings name one.
    pub(crate) cluster_id: Option<ClusterId>,
    /// The replication factor of a cluster that this node founds. If it founded the cluster alone,
    /// the factor counts once others join.
    pub(crate) copies: NonZeroU8,
    /// Whether a cluster that this node founds has access keys from the start.
    pub(crate) founds_with_keys: bool,
    /// Whether a cluster that this node founds starts at the oldest format version, rather than the
    /// newest that all founders support.
    pub(crate) founds_compatible: bool,
}

/// The dependencies of a [`LocalNode`].
#[derive(Debug)]
pub(crate) struct NodeComponents {
    /// This node's public key.
    pub(crate) key: NodeKey,
    /// The format and protocol versions that this node supports.
    pub(crate) speaks: VersionRange,
    pub(crate) store: LocalStore,
    pub(crate) peers: RpcPeers,
    pub(crate) credentials: Arc<Credentials>,
    pub(crate) clock: Arc<dyn NodeClock>,
    pub(crate) settings: CoordinatorSettings,
    /// The live members, by gossip and by calls.
    pub(crate) view: watch::Receiver<Arc<MembershipView>>,
    /// The details that this node announces in its greetings.
    pub(crate) info: NodeInfo,
    /// The queue for greetings that this node receives.
    pub(crate) received: mpsc::Sender<ReceivedGreeting>,
}

/// This node as a member of its cluster.
#[derive(Debug)]
pub(crate) struct LocalNode {
    pub(crate) id: NodeId,
    pub(crate) store: LocalStore,
    pub(crate) peers: RpcPeers,
    pub(crate) credentials: Arc<Credentials>,
    pub(crate) clock: Arc<dyn NodeClock>,
    pub(crate) settings: CoordinatorSettings,
    /// The details that this node announces in its greetings.
    pub(crate) info: NodeInfo,
    /// The live members, by gossip and by calls.
    pub(crate) view: watch::Receiver<Arc<MembershipView>>,
    newest: NewestControlState,
    /// Locked for writing by the background task that is receiving a control state in parts.
    long_fetch: tokio::sync::RwLock<()>,
    key: NodeKey,
    generation: NodeGeneration,
    started: Millis,
    pub(crate) speaks: VersionRange,
    /// The format version in use: the active one, once the log has been raised to it. 0 until then.
    version_in_use: AtomicU16,
    /// Which members can be reached, judged by the calls between them and this node.
    reach: watch::Sender<Reachability>,
    /// Recent stalls of this process.
    stalls: Mutex<StallWatch>,
    /// The one slow member, if any, which requests do not wait for.
    straggler: Mutex<Option<NodeId>>,
    /// The one member whose replicas lag behind, if any, which reads avoid.
    laggard: watch::Sender<Option<NodeId>>,
    /// Whether this node refuses clients because its disk is stalled.
    is_withdrawn: AtomicBool,
    /// Set once the erasures that this node missed before its start are carried out.
    knows_erasures: tokio::sync::SetOnce<()>,
    pub(crate) zone_state: zones::ZoneState,
    former_place: FormerAddress,
    founding: watch::Sender<FoundingState>,
    received: mpsc::Sender<ReceivedGreeting>,
    /// Set once this node can never take part in the control plane again.
    superseded: OnceLock<SupersededNode>,
    /// Set once this node was removed from its cluster.
    removed: watch::Sender<Option<SalvageState>>,
    removal_delay: RemovalDelay,
    clock_readings: Mutex<ClockReadings>,
    setup_trouble: Mutex<SetupTrouble>,
    standings: CachedStandings,
    /// The last handshake message received from each node.
    greetings: Mutex<BTreeMap<NodeId, NodeGreeting>>,
    /// The last status report that each member gave about itself.
    pub(crate) reports: MemberReports,
}

impl LocalNode {
    /// A node that has just started and knows no cluster yet.
    pub(crate) fn new(
        components: NodeComponents,
        observers: Vec<Arc<dyn ControlStateObserver>>,
    ) -> Self {
        let NodeComponents {
            key,
            speaks,
            store,
            peers,
            credentials,
            clock,
            settings,
            view,
            info,
            received,
        } = components;
        Self {
            id: key.node(),
            started: Millis::from(clock.monotonic()),
            generation: NodeGeneration(clock.wall_ms()),
            store,
            peers,
            credentials,
            clock,
            settings,
            info,
            view,
            key,
            speaks,
            received,
            newest: NewestControlState::new(observers),
            version_in_use: AtomicU16::default(),
            reach: watch::Sender::default(),
            stalls: Mutex::default(),
            straggler: Mutex::default(),
            laggard: watch::Sender::new(None),
            is_withdrawn: AtomicBool::new(false),
            knows_erasures: tokio::sync::SetOnce::new(),
            zone_state: zones::ZoneState::default(),
            former_place: FormerAddress::default(),
            founding: watch::Sender::new(FoundingState::Fresh { expect: 1 }),
            superseded: OnceLock::new(),
            removed: watch::Sender::default(),
            long_fetch: tokio::sync::RwLock::default(),
            removal_delay: RemovalDelay::default(),
            clock_readings: Mutex::default(),
            setup_trouble: Mutex::default(),
            standings: CachedStandings::default(),
            greetings: Mutex::default(),
            reports: MemberReports::default(),
        }
    }

    /// Returns the generation, which distinguishes this run of the node from earlier ones.
    pub(crate) fn generation(&self) -> NodeGeneration {
        self.generation
    }

    /// Subscribes to the newest control state that this node knows.
    pub(crate) fn control_states(&self) -> watch::Receiver<Arc<ControlState>> {
        self.newest.subscribe()
    }

    /// Sets this node's progress in founding or joining a cluster.
    pub(crate) fn set_founding(&self, state: FoundingState) {
        self.founding.send_replace(state);
    }

    /// Returns the time of this node's monotonic clock, in milliseconds.
    pub(crate) fn now(&self) -> Millis {
        Millis::from(self.clock.monotonic())
    }

    /// The time since this node started.
    pub(crate) fn uptime(&self) -> Millis {
        self.now() - self.started
    }

    /// Sleeps until a state machine wants to be woken, or for ever if it does not.
    pub(crate) async fn sleep_until(&self, wake_at: Option<Millis>) {
        match wake_at {
            // A millisecond more: by a finer clock, the deadline might not have passed yet.
            Some(at) => tokio::time::sleep(Duration::from_millis((at - self.now()).0 + 1)).await,
            None => std::future::pending().await,
        }
    }

    /// An upper bound for the stamps that peers accept: the present time plus the greatest clock
    /// offset.
    pub(crate) fn ahead_of(&self, now: Stamp) -> Stamp {
        let wall_ms = self.clock.wall_ms().max(now.ms());
        let offset_ms = Millis::from(self.settings.clock_offset_max).0;
        Stamp::new(wall_ms.saturating_add(offset_ms), u16::MAX).unwrap_or(Stamp::MAX)
    }
}
