//! The machine of a simulated node: a disk that takes time and fails, clocks that jump, sockets of
//! turmoil, lost messages, and seeded random numbers.
//!
//! The machine outlives its processes: the disk keeps the data that survives a crash, and the clock
//! keeps its skew. Scenarios decide all faults; the machine decides none.

mod clock;
mod disk;
mod journal;
mod network;
mod network_faults;
mod traffic;

pub use clock::{EPOCH_MS, HostClock};
pub use disk::{DiskTiming, HostDisk};
pub use journal::{DroppedRecord, DurableSince};
pub use network::{HostNetwork, NetworkCuts};
pub use network_faults::{FaultRates, FirewallPort, NetworkFaults};
pub use traffic::{HostTraffic, PassedTraffic};

use crate::chance::SimRng;
use ::cluster::control::VersionRange;
use node_world::{BlockingWorkers, Entropy, NodeTasks, World};
use object_store::memory::InMemory;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use storage::index::IndexEngine;
use tempfile::TempDir;

/// The simulated machine that a node runs on, including its disk and clocks.
#[derive(Clone, Debug)]
pub struct HostEnvironment {
    /// The host's disk.
    pub disk: HostDisk,
    /// The host's clocks.
    pub clock: HostClock,
    /// The faults applied to the host's outgoing messages.
    pub network_faults: NetworkFaults,
    /// The host's traffic counters.
    pub traffic: HostTraffic,
    /// The bucket that the host reaches at every backup address.
    pub bucket: Arc<InMemory>,
    /// The real folder of the host's text index, if it has one. No disk fault reaches it.
    pub text_index: Option<Arc<TempDir>>,
    /// Parent of the random streams of the host's processes.
    chance: SimRng,
}

impl HostEnvironment {
    /// Creates a host with an empty disk and no faults.
    pub fn new(chance: &SimRng) -> Self {
        Self {
            disk: HostDisk::new(chance.branch("disk", 0)),
            clock: HostClock::default(),
            // The label seeds the random stream, so renaming it would change every seed's run.
            network_faults: NetworkFaults::new(chance.branch("weather", 0)),
            traffic: HostTraffic::default(),
            bucket: Arc::default(),
            text_index: None,
            chance: chance.branch("entropy", 0),
        }
    }

    /// Builds the `World` for the `life`-th process on the host at `address`. Its build supports
    /// the format versions `speaks`.
    pub fn world(
        &self,
        address: IpAddr,
        cuts: &NetworkCuts,
        life: u64,
        speaks: VersionRange,
    ) -> World {
        let entropy = SeededEntropy(Mutex::new(self.chance.branch("life", life)));
        World {
            disk: Arc::new(self.disk.clone()),
            clock: Arc::new(self.clock.clone()),
            network: Arc::new(HostNetwork::new(
                address,
                cuts.clone(),
                self.network_faults.clone(),
                self.traffic.clone(),
            )),
            rpc_faults: Arc::new(self.network_faults.clone()),
            entropy: Arc::new(entropy),
            workers: BlockingWorkers::Inline(Arc::new(self.disk.clone())),
            tasks: NodeTasks::default(),
            engine: Some(IndexEngine::Memory),
            bucket: Some(self.bucket.clone()),
            text_index_folder: self.text_index.as_ref().map(|it| it.path().join("search")),
            speaks,
        }
    }
}

/// A deterministic entropy source, derived from the run's seed.
#[derive(Debug)]
struct SeededEntropy(Mutex<SimRng>);

impl Entropy for SeededEntropy {
    fn fill(&self, bytes: &mut [u8]) -> io::Result<()> {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .fill(bytes);
        Ok(())
    }
}
