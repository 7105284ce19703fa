//! Everything that a node gets from outside: disk, clock, network, randomness, and threads for
//! blocking work.
//!
//! No other part of a node opens a socket, reads a clock, draws a random number or starts a
//! thread; so the same node runs on a machine and in a simulation.

pub mod open_files;

mod entropy;
mod network;
mod rpc_faults;
mod sockets;
mod tasks;
mod workers;

pub use entropy::{Entropy, SystemEntropy};
pub use network::{ByteStream, DatagramSocket, Network, NetworkFuture, StreamListener};
pub use rpc_faults::{CallFate, NoRpcFaults, RpcFaults, carry};
pub use sockets::MachineNetwork;
pub use tasks::{NodeTasks, TaskEnd};
pub use workers::{BlockingLoop, BlockingWorkers, BrokenWork, DiskPace};

use ::cluster::control::VersionRange;
use host::clock::{NodeClock, SystemClock};
use std::sync::Arc;
use storage::disk::{Disk, StdDisk};
use storage::index::IndexEngine;

/// The environment of a node. Clones share it.
#[derive(Clone, Debug)]
pub struct World {
    /// The disk of log, identity and control plane.
    pub disk: Arc<dyn Disk>,
    /// The clocks.
    pub clock: Arc<dyn NodeClock>,
    /// The sockets.
    pub network: Arc<dyn Network>,
    /// Decides on faults of calls to other nodes.
    pub rpc_faults: Arc<dyn RpcFaults>,
    /// The randomness.
    pub entropy: Arc<dyn Entropy>,
    /// Runs blocking work.
    pub workers: BlockingWorkers,
    /// The tasks that run as long as the node does.
    pub tasks: NodeTasks,
    /// The index engine, whatever the settings say: a simulation keeps its index in memory.
    pub engine: Option<IndexEngine>,
    /// The versions of formats and protocol that the node speaks: those of its build, unless the
    /// node acts as another build.
    pub speaks: VersionRange,
}

impl World {
    /// The machine that the process runs on.
    pub fn machine() -> Self {
        Self {
            disk: Arc::new(StdDisk),
            clock: Arc::new(SystemClock::start()),
            network: Arc::new(MachineNetwork),
            rpc_faults: Arc::new(NoRpcFaults),
            entropy: Arc::new(SystemEntropy),
            workers: BlockingWorkers::Threads,
            tasks: NodeTasks::default(),
            engine: None,
            speaks: VersionRange::SHIPPED,
        }
    }
}
