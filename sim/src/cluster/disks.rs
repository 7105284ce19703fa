//! Reads the disks of nodes for invariants, and makes disks slow, hang, fail, get lost or roll
//! back.

use super::SimCluster;
use crate::coverage::InjectedFault;
use crate::invariants::{ControlView, OnDisk, UnreadableLog};
use crate::world::{DiskTiming, HostDisk};
use std::sync::Arc;
use std::time::Duration;
use storage::disk::{DiskCrash, MemoryDisk};

/// The sync latencies of unequal disks, from a local SSD to a throttled network volume.
const UNEQUAL_SYNCS_MS: [u64; 4] = [1, 20, 170, 170];

impl SimCluster {
    /// The disk of a node.
    pub fn disk(&self, node: usize) -> &HostDisk {
        &self.host(node).environment.disk
    }

    /// Reads the control log from a node's disk; `None` if there is none yet. The result is cached
    /// until the log changes.
    ///
    /// # Errors
    ///
    /// [`UnreadableLog`] if the control log cannot be read.
    pub(crate) fn control_log(
        &self,
        node: usize,
    ) -> Result<Option<Arc<ControlView>>, UnreadableLog> {
        let disk = self.disk(node);
        self.control_logs
            .look(node, ControlView::changes(disk), || ControlView::read(disk))
    }

    /// Reads the claim log from a node's disk. The result is cached until the log changes.
    ///
    /// # Errors
    ///
    /// [`UnreadableLog`] if the claim log cannot be read.
    pub(crate) fn on_disk(&self, node: usize) -> Result<Arc<OnDisk>, UnreadableLog> {
        let disk = self.disk(node);
        self.logs.look(node, OnDisk::changes(disk), || {
            OnDisk::read(disk).map(Arc::new)
        })
    }

    /// Kills a node's process and replaces its disk with an empty one.
    pub fn lose_disk(&mut self, node: usize) {
        self.faults.insert(InjectedFault::LostDisk);
        self.note(node, "loses its disk");
        self.end(node, DiskCrash::KeepAll);
        self.disk(node).replace();
        self.restored.remove(&node);
    }

    /// Rolls a node's disk back to an earlier `copy`. The node must be off.
    pub fn put_back(&mut self, node: usize, copy: MemoryDisk) {
        self.note(node, "gets back an older copy of its disk");
        self.disk(node).put_back(copy);
    }

    /// Sets the latency of a node's disk operations.
    pub fn set_timing(&mut self, node: usize, timing: DiskTiming) {
        if timing != DiskTiming::ORDINARY {
            self.faults.insert(InjectedFault::SlowDisk);
        }
        tracing::info!(target: "sim", node, ?timing, "the disk latency is set");
        self.disk(node).set_timing(timing);
    }

    /// Gives each node a fast, a mediocre or a slow disk, at random.
    pub fn make_disks_unequal(&mut self) {
        self.faults.insert(InjectedFault::UnequalDisks);
        let first = self.chance.index(UNEQUAL_SYNCS_MS.len());
        let syncs_ms = UNEQUAL_SYNCS_MS.into_iter().cycle().skip(first);
        for (node, ms) in (0..self.nodes()).zip(syncs_ms) {
            self.set_timing(node, DiskTiming::with_syncs_of(Duration::from_millis(ms)));
        }
    }

    /// Lets no sync of a node's disk return for `time`. The process keeps running, and can read.
    pub fn hang_disk(&mut self, node: usize, time: Duration) {
        self.faults.insert(InjectedFault::HungDisk);
        tracing::info!(target: "sim", node, ?time, "the disk hangs");
        self.disk(node).hang_until(self.elapsed() + time);
    }

    /// The time that is left until no disk hangs any more.
    pub fn hang_left(&self) -> Duration {
        let ends = (0..self.nodes()).map(|node| self.disk(node).hung_until());
        ends.max()
            .unwrap_or_default()
            .saturating_sub(self.elapsed())
    }

    /// Makes the next sync of a node's disk fail.
    pub fn fail_next_sync(&mut self, node: usize) {
        self.faults.insert(InjectedFault::FailedSync);
        self.note(node, "has a disk whose next sync fails");
        self.disk(node).fail_next_sync();
    }
}
