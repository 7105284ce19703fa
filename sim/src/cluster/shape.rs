//! The shape of a simulated cluster: its nodes, clients, latencies and settings.

use super::stall::STEP;
use crate::client::Workload;
use node::settings::Settings;
use std::time::Duration;

/// How a cluster is made.
#[derive(Clone, Copy, Debug)]
pub struct ClusterShape {
    /// How many nodes.
    pub nodes: usize,
    /// How many of them found the cluster, the first ones; the others wait to join it. 0: all. One
    /// of several has no key before it is started again.
    pub founders: usize,
    /// Whether the faults begin when the cluster is founded and clients write, and it must serve at
    /// the end. Else they begin with nothing started, and no client writes.
    pub is_founded: bool,
    /// How many clients.
    pub clients: usize,
    /// What each client does.
    pub workload: Workload,
    /// The least time that a packet is under way, in whole milliseconds, as the next. To both
    /// comes, for every packet, 0 or 1 ms, half a millisecond in the mean: the module `network`
    /// says why.
    pub latency_min: Duration,
    /// The longest; most are near the least.
    pub latency_max: Duration,
    /// The least round trip between nodes of two zones, unless it is zero. Jitter adds up to a
    /// fifth.
    pub zone_round_trip: Duration,
    /// How much time each step of the simulation takes: 1 ms, or more where hours are to pass. A
    /// longer step replaces "1 ms" in the two fields before, and no node can be stalled then.
    pub step: Duration,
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
            settings: |_, _| {},
        }
    }
}

impl ClusterShape {
    /// How many nodes found the cluster.
    pub fn founders(&self) -> usize {
        if self.founders == 0 {
            self.nodes
        } else {
            self.founders
        }
    }
}
