//! The shape of a simulated cluster: its nodes, clients, latencies and settings.

use super::stall::STEP;
use crate::client::Workload;
use node::settings::Settings;
use std::time::Duration;

/// The configuration of a simulated cluster.
#[derive(Clone, Copy, Debug)]
pub struct ClusterShape {
    /// Number of nodes.
    pub nodes: usize,
    /// Number of nodes, from the first, that found the cluster; 0 means all. The others wait to
    /// join. A sole founder among several nodes has no cluster key until it restarts.
    pub founders: usize,
    /// If true, faults begin once the cluster is founded and clients are writing, and the cluster
    /// must serve at the end. If false, they begin with no node started and no writes.
    pub is_founded: bool,
    /// Number of clients.
    pub clients: usize,
    /// The write load of each client.
    pub workload: Workload,
    /// Minimum packet latency, in whole milliseconds. Scheduling adds 0 or 1 ms to every packet;
    /// see the module `network`.
    pub latency_min: Duration,
    /// Maximum packet latency, in whole milliseconds. Most packets are near the minimum.
    pub latency_max: Duration,
    /// Minimum round trip between nodes in different zones; zero keeps the ordinary latency. Jitter
    /// adds up to 20 %.
    pub zone_round_trip: Duration,
    /// Simulated time per step: 1 ms, or more for scenarios that span hours. With longer steps,
    /// scheduling delays a packet by up to one step, and nodes cannot be stalled.
    pub step: Duration,
    /// Whether the nodes have text indexes, which costs real files and threads.
    pub has_text_index: bool,
    /// Changes the settings of the node with that number.
    pub settings: fn(&mut Settings, usize),
}

impl Default for ClusterShape {
    /// One node and three clients in one rack.
    fn default() -> Self {
        Self {
            nodes: 1,
            founders: 0,
            is_founded: true,
            clients: 3,
            workload: Workload::default(),
            latency_min: Duration::ZERO,
            latency_max: Duration::from_millis(2),
            zone_round_trip: Duration::ZERO,
            step: STEP,
            has_text_index: false,
            settings: |_, _| {},
        }
    }
}

impl ClusterShape {
    /// Number of nodes that found the cluster.
    pub fn founders(&self) -> usize {
        if self.founders == 0 {
            self.nodes
        } else {
            self.founders
        }
    }
}
