//! Watches for stalls of this process, by the rules of [`cluster::membership::StallWatch`], and
//! knows which other member is slow.

use crate::membership::LocalNode;
use crate::membership::reports::has_slow_disk;
use ::cluster::membership::STALL_TICK;
use ::cluster::{Millis, NodeId};
use host::lock;
use std::sync::Arc;
use std::time::Duration;

impl LocalNode {
    /// Ticks the stall detector until the node stops. It waits for nothing else, so only a stall
    /// makes a tick late.
    pub(crate) async fn watch_for_stalls(self: Arc<Self>) {
        loop {
            lock(&self.stalls).tick(self.now());
            tokio::time::sleep(Duration::from_millis(STALL_TICK.0)).await;
        }
    }

    /// Whether this process has stalled at any time since `at`.
    pub(crate) fn has_stalled_since(&self, at: Millis) -> bool {
        lock(&self.stalls).has_stalled_since(at, self.now())
    }

    /// Returns the slow peer, if exactly one member is slow. If several are, the cause is load, and
    /// asking more nodes would only add to it.
    pub(crate) fn straggler(&self) -> Option<NodeId> {
        *lock(&self.straggler)
    }

    /// Recomputes which member is the straggler, after a round of reports.
    pub(crate) fn find_straggler(&self) {
        let is_slow = |node: &NodeId| {
            self.reports.says_it_is_slow(*node, self.now())
                || self.reports.last_says(*node, has_slow_disk)
                || self.reachability().is_slow(*node)
                || self.reachability().is_overdue(*node)
        };
        let down = self.down();
        let members = self.member_ids().into_iter();
        let slow: Vec<_> = members
            .filter(|node| !down.contains(node))
            .filter(is_slow)
            .collect();
        *lock(&self.straggler) = match slow.as_slice() {
            [only] if *only != self.id => Some(*only),
            _ => None,
        };
    }

    /// Why this node is slow, if it is.
    pub(crate) fn slowness(&self) -> Option<String> {
        let (times, length) = lock(&self.stalls).slowness(self.now())?;
        Some(format!(
            "node {} is slow or paused: its process stalled {times} times recently, for {} ms in \
             total",
            self.id, length.0
        ))
    }
}
