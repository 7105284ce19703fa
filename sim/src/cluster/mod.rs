//! Nodes, clients and a probe in one simulation, and everything that can go wrong with them.
//!
//! Each method does one thing to the cluster, between two steps of simulated time; scenarios decide
//! when. A method's documentation says what it models and what it leaves out.

mod byzantine_peer;
mod clocks;
mod connectivity;
mod disks;
mod host;
mod links;
mod network;
mod operator;
mod probe;
mod processes;
mod requests;
mod restore;
mod setup;
mod shape;
mod stall;

pub use byzantine_peer::{FORGED, StolenNode};
pub use connectivity::{ClusterSite, PortDirection};
pub use host::ProcessState;
pub(crate) use requests::OpenQuestion;
pub use shape::ClusterShape;

use crate::chance::SimRng;
use crate::client::{SharedKey, Subscription};
use crate::coverage::InjectedFault;
use crate::history::RunHistory;
use crate::invariants::{ControlView, DiskLooks, OnDisk};
use crate::trace::SimTime;
use crate::world::NetworkCuts;
use host::SimHost;
use links::HostLinks;
use node::cluster_key::ClusterKeyFile;
use probe::NodeProbe;
use stall::STEP;
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use storage::disk::DiskCrash;
use turmoil::Sim;

/// Where a node listens for clients.
const CLIENT_PORT: u16 = 18180;
/// Where a node listens for operators.
const ADMIN_PORT: u16 = 18181;
/// Where a node listens for calls of others.
const RPC_PORT: u16 = 18182;
/// Where a node gossips.
const GOSSIP_PORT: u16 = 18183;
/// Where the operator put the cluster's key.
const KEY_FILE: &str = "/etc/stemedb/cluster.key";
/// The size of a log segment: the smallest that may be set, since each is filled with zeros when it
/// is made.
pub(crate) const LOG_SEGMENT_BYTES: u32 = 1 << 20;
/// Where a node keeps everything.
pub(crate) const DATA_DIR: &str = "/data";
/// Where it keeps its log.
pub(crate) const WAL_DIR: &str = "/data/wal";

/// A cluster.
pub struct SimCluster {
    sim: Sim<'static>,
    step: Duration,
    now: SimTime,
    chance: SimRng,
    nodes: Vec<Arc<SimHost>>,
    /// What operators have in the file with the cluster's key.
    keys: ClusterKeyFile,
    clients: usize,
    /// Of nodes, then clients, then the probe.
    addresses: Vec<IpAddr>,
    links: HostLinks,
    cuts: NetworkCuts,
    probe: NodeProbe,
    subscriptions: Vec<Subscription>,
    history: RunHistory,
    writing: Arc<AtomicBool>,
    access_key: SharedKey,
    /// The stalled nodes, and from when until when.
    stalls: Vec<(usize, Range<Duration>)>,
    /// What a fuse leaves on the disk of a node when it blows.
    fuses: Vec<DiskCrash>,
    control_logs: DiskLooks<Option<Arc<ControlView>>>,
    logs: DiskLooks<Arc<OnDisk>>,
    /// The nodes whose disks come from a restore.
    restored: BTreeSet<usize>,
    /// The kinds of faults that were done to it.
    faults: BTreeSet<InjectedFault>,
}

impl std::fmt::Debug for SimCluster {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cluster")
            .field("elapsed", &self.elapsed())
            .field("nodes", &self.nodes)
            .finish_non_exhaustive()
    }
}

impl SimCluster {
    /// The kinds of faults that were done to it so far.
    pub fn faults(&self) -> &BTreeSet<InjectedFault> {
        &self.faults
    }

    /// The time since the start of the simulation.
    pub fn elapsed(&self) -> Duration {
        self.sim.elapsed()
    }

    /// By how much less than it seems one moment may be after another, if they were noted on two
    /// hosts. In a step of 1 ms nothing that takes time happens on two hosts, so there it is
    /// nothing.
    pub fn doubt(&self) -> Duration {
        self.step.saturating_sub(STEP)
    }

    /// How many nodes there are, running or not.
    pub fn nodes(&self) -> usize {
        self.nodes.len()
    }

    /// How many clients there are.
    pub fn clients(&self) -> usize {
        self.clients
    }

    /// What there is of a node's process.
    pub fn process(&self, node: usize) -> ProcessState {
        self.host(node).process()
    }

    /// The nodes whose process runs.
    pub fn running(&self) -> Vec<usize> {
        let runs = |node: &usize| {
            matches!(
                self.process(*node),
                ProcessState::Up | ProcessState::Starting
            )
        };
        (0..self.nodes.len()).filter(runs).collect()
    }

    /// Takes one step of simulated time. A node whose fuse blows in it has lost its power at its
    /// end.
    ///
    /// # Errors
    ///
    /// What turmoil says. A panic of a node is a panic here.
    pub(crate) fn step(&mut self) -> Result<(), String> {
        self.now.set(self.elapsed());
        #[cfg(feature = "planted")]
        let awake = planted::wake();
        self.sim.step().map_err(|error| error.to_string())?;
        #[cfg(feature = "planted")]
        drop(awake);
        self.now.set(self.elapsed());
        for node in 0..self.nodes.len() {
            if self.disk(node).is_blown() {
                self.faults.insert(InjectedFault::PowerLossInACall);
                let crash = self
                    .fuses
                    .get(node)
                    .copied()
                    .unwrap_or(DiskCrash::DropUnsynced);
                self.lose_power(node, crash);
            }
        }
        let elapsed = self.elapsed();
        let (over, stalls) = std::mem::take(&mut self.stalls)
            .into_iter()
            .partition(|(_, time)| time.end <= elapsed);
        self.stalls = stalls;
        for (node, _) in over {
            self.change_links(|links| links.hold(node, false));
        }
        Ok(())
    }

    /// Where a node takes calls of others.
    pub fn rpc_address(&self, node: usize) -> SocketAddr {
        SocketAddr::new(self.address(node), RPC_PORT)
    }

    fn note(&self, node: usize, what: &str) {
        tracing::info!(target: "sim", "node {node} {what}");
    }

    #[expect(
        clippy::indexing_slicing,
        reason = "a scenario names nodes that its shape has"
    )]
    fn host(&self, node: usize) -> &Arc<SimHost> {
        &self.nodes[node]
    }

    fn address(&self, node: usize) -> IpAddr {
        self.host(node).address
    }
}
