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
pub use restore::{BACKUP_ADDRESS, RestoredDisk};
pub use shape::ClusterShape;

use crate::chance::SimRng;
use crate::client::{ListLog, OperationLog, SharedKey, Subscription};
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

/// Port of the client API.
const CLIENT_PORT: u16 = 18180;
/// Port of the admin API.
const ADMIN_PORT: u16 = 18181;
/// Port for RPCs between nodes.
const RPC_PORT: u16 = 18182;
/// Port for gossip.
const GOSSIP_PORT: u16 = 18183;
/// Path of the cluster key file.
const KEY_FILE: &str = "/etc/stemedb/cluster.key";
/// Log segment size: the minimum allowed, because each new segment is filled with zeros.
pub(crate) const LOG_SEGMENT_BYTES: u32 = 1 << 20;
/// A node's data folder.
pub(crate) const DATA_DIR: &str = "/data";
/// The folder of a node's claim log.
pub(crate) const WAL_DIR: &str = "/data/wal";

/// A simulated cluster, with its clients and network.
pub struct SimCluster {
    sim: Sim<'static>,
    step: Duration,
    now: SimTime,
    chance: SimRng,
    nodes: Vec<Arc<SimHost>>,
    /// The operators' current version of the cluster key file.
    keys: ClusterKeyFile,
    clients: usize,
    /// Host addresses: nodes first, then clients, then the probe.
    addresses: Vec<IpAddr>,
    links: HostLinks,
    cuts: NetworkCuts,
    probe: NodeProbe,
    subscriptions: Vec<Subscription>,
    history: RunHistory,
    operations: OperationLog,
    lists: ListLog,
    writing: Arc<AtomicBool>,
    access_key: SharedKey,
    /// The stalled nodes, each with the time range of its stall.
    stalls: Vec<(usize, Range<Duration>)>,
    /// For each node, how its disk crashes when a scheduled power loss (a fuse) triggers.
    fuses: Vec<DiskCrash>,
    control_logs: DiskLooks<Option<Arc<ControlView>>>,
    logs: DiskLooks<Arc<OnDisk>>,
    /// The nodes whose disks come from a restore.
    restored: BTreeSet<usize>,
    /// The kinds of faults injected so far.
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
    /// The kinds of faults injected so far.
    pub fn faults(&self) -> &BTreeSet<InjectedFault> {
        &self.faults
    }

    /// The time since the start of the simulation.
    pub fn elapsed(&self) -> Duration {
        self.sim.elapsed()
    }

    /// The uncertainty when comparing times recorded on two hosts. It is zero with 1 ms steps,
    /// since nothing that takes time spans two hosts within such a step.
    pub fn doubt(&self) -> Duration {
        self.step.saturating_sub(STEP)
    }

    /// Number of nodes, running or not.
    pub fn nodes(&self) -> usize {
        self.nodes.len()
    }

    /// Number of clients.
    pub fn clients(&self) -> usize {
        self.clients
    }

    /// The state of a node's process.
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

    /// Advances the simulation by one step. If a scheduled power loss (a fuse) triggers during the
    /// step, its node is off afterwards.
    ///
    /// # Errors
    ///
    /// If turmoil reports an error. A panic in a node propagates to the caller.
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

    /// The address on which a node serves RPCs.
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
