//! Knows which member lags behind the others, by the rule of [`cluster::membership::laggard`].

use crate::membership::LocalNode;
use crate::membership::reports::has_slow_disk;
use ::cluster::membership::laggard::{LagReport, laggard};
use ::cluster::{Millis, NodeId};
use proto::NodeReport;

impl LocalNode {
    /// Recomputes which member is the laggard, after a round of reports.
    pub(crate) fn find_laggard(&self) {
        let live = &self.member_ids() - &self.down();
        let mut reports = self.reports.lately(self.now());
        reports.retain(|node, _| live.contains(node));
        let reports = reports.iter().map(|(node, it)| (*node, lag_report(it)));
        let found = laggard(&reports.collect());
        if (self.laggard).send_if_modified(|known| std::mem::replace(known, found) != found) {
            match found {
                Some(node) => tracing::warn!(%node, "a node lags behind, and reads avoid it"),
                None => tracing::info!("reads no longer avoid any node"),
            }
        }
    }

    /// Whether reads avoid the replicas of `node`, which may be this node.
    pub(crate) fn is_laggard(&self, node: NodeId) -> bool {
        *self.laggard.borrow() == Some(node)
    }

    /// Returns when `node` next becomes the laggard.
    pub(crate) async fn until_it_falls_behind(&self, node: NodeId) {
        let mut changes = self.laggard.subscribe();
        while changes.changed().await.is_ok() && !self.is_laggard(node) {}
    }

    /// Whether the other members may have been storing writes without this node for a while: it
    /// lags behind them, or most of them are out of its reach.
    pub(crate) fn may_be_left_behind(&self) -> bool {
        self.is_laggard(self.id) || self.is_in_minority()
    }

    fn is_in_minority(&self) -> bool {
        let state = self.control_state();
        let view = self.view.borrow();
        state.members().is_some_and(|members| {
            let is_missing = |node: &&NodeId| **node != self.id && !view.alive.contains_key(node);
            2 * members.keys().filter(is_missing).count() > members.len()
        })
    }
}

fn lag_report(report: &NodeReport) -> LagReport {
    let lags = report.lags.iter();
    LagReport {
        has_slow_disk: has_slow_disk(report),
        lags: lags
            .map(|it| (NodeId(it.node), Millis(it.lag_ms)))
            .collect(),
    }
}
