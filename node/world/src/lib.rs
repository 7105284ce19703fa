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
use object_store::ObjectStore;
use std::path::PathBuf;
use std::sync::Arc;
use storage::disk::{Disk, StdDisk};
use storage::index::IndexEngine;

/// The environment of a node. Clones share it.
#[derive(Clone, Debug)]
pub struct World {
    /// The disk that holds the claim log, the node's key and the control log.
    pub disk: Arc<dyn Disk>,
    /// The wall clock and the monotonic clock.
    pub clock: Arc<dyn NodeClock>,
    /// The network on which sockets are opened.
    pub network: Arc<dyn Network>,
    /// Injects faults into calls to other nodes.
    pub rpc_faults: Arc<dyn RpcFaults>,
    /// The source of random bytes.
    pub entropy: Arc<dyn Entropy>,
    /// Runs blocking work.
    pub workers: BlockingWorkers,
    /// The tasks that run as long as the node does.
    pub tasks: NodeTasks,
    /// Overrides the index engine in the settings, if set. A simulation uses this to keep its index
    /// in memory.
    pub engine: Option<IndexEngine>,
    /// Stands in for the store at every backup address, if set. A simulation uses this to keep its
    /// backups in memory.
    pub bucket: Option<Arc<dyn ObjectStore>>,
    /// Overrides the folder of the text index, if set. Its library uses the real disk and threads
    /// of its own, so a simulated node has a text index only if it is given such a folder.
    pub text_index_folder: Option<PathBuf>,
    /// The format and protocol versions that the node supports: those of this build, unless it is
    /// emulating another.
    pub speaks: VersionRange,
}

impl World {
    /// Returns the production environment, with the real disk, clocks and network.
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
            bucket: None,
            text_index_folder: None,
            speaks: VersionRange::SHIPPED,
        }
    }
}
