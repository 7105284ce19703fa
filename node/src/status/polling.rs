//! Asks every member for its report, each second. A quiet node asks remote ones less often.
//!
//! The reports say which members answer, which hints they hold, how far their transfers are, and
//! how much of each quota they have used.

use crate::consensus::progress::ReportedProgress;
use crate::status::StatusReporter;
use ::cluster::anti_entropy::drain_state::DrainState;
use ::cluster::timing::{QUIET_REPORT_EVERY, REPORT_DEADLINE, REPORT_EVERY};
use ::cluster::{Millis, NodeId};
use futures_util::future::join_all;
use model::Stamp;

impl StatusReporter {
    /// Collects the reports of all members, this node included, until the node stops.
    pub(crate) async fn collect_reports(&self) {
        let mut leader = None;
        let mut all_asked_at = self.node.now();
        loop {
            let before = std::mem::replace(&mut leader, self.consensus.leader());
            log_leader_change(before, leader);
            let at = self.node.stamp_now();
            self.note_own_report(at);
            let asks_all =
                !self.node.is_quiet() || self.node.now() - all_asked_at >= QUIET_REPORT_EVERY;
            if asks_all {
                all_asked_at = self.node.now();
            }
            self.ask_others(at, asks_all).await;
            self.node.find_laggard();
            self.node.find_straggler();
            tokio::time::sleep(REPORT_EVERY).await;
        }
    }

    /// Advances this node's drain, notes its progress and report, and sets the metrics of copies.
    fn note_own_report(&self, at: Stamp) {
        let hints = self.hint_counts();
        self.replica.note_hints(self.node.id, &hints, at);
        let drain = self.replica.advance_drain(&hints);
        let progress = ReportedProgress {
            epoch: self.node.epoch(),
            taken: self.replica.taken(),
            can_leave: drain == DrainState::Ready,
        };
        self.consensus.progress.note(self.node.id, progress);
        let own = self.report();
        self.node.store.metrics().set_copies(&self.copies_now(&own));
        self.set_zone_metrics(&own);
        self.node
            .reports
            .note(self.node.id, own, false, self.node.now());
    }

    /// Polls the other members and stores their reports. Their hints count as under-replicated
    /// records.
    async fn ask_others(&self, at: Stamp, remote_ones_too: bool) {
        let members = self.node.member_ids();
        self.access.note_member_count(members.len());
        let others = members.into_iter().filter(|node| *node != self.node.id);
        let topology = &self.node.zones().topology;
        let others = others.filter(|node| remote_ones_too || !topology.is_remote(*node));
        let began = self.node.now();
        let ask = others.map(|node| async move {
            let answers = self.node.peers.answers(node);
            let report = self.node.peers.report(node, REPORT_DEADLINE).await;
            // Remote members are not greeted regularly, so compare clocks here.
            if let Ok(report) = &report
                && topology.is_remote(node)
                && !self.node.has_stalled_since(began)
            {
                let own_ms =
                    Millis(self.node.clock.wall_ms()) - Millis(topology.distance(node).0 / 2);
                self.node.compare_clocks(node, report.wall_ms, own_ms.0);
            }
            (node, report, self.node.peers.answers(node) > answers)
        });
        for (node, report, has_answered) in join_all(ask).await {
            // A timeout during a stall of this node says nothing about the peer.
            if report.is_ok() || !self.node.has_stalled_since(began) {
                self.node.note_called(node, &report, has_answered);
            }
            if let Ok(report) = report {
                self.replica.note_hints(node, &report.hints, at);
                self.consensus.progress.note(node, (&report).into());
                self.access
                    .note_key_use(node, &report.used, self.node.now());
                self.node
                    .reports
                    .note(node, report, topology.is_remote(node), self.node.now());
            }
        }
    }
}

fn log_leader_change(before: Option<NodeId>, now: Option<NodeId>) {
    match now {
        Some(leader) if before != now => tracing::info!(%leader, "the control plane has a leader"),
        None if before.is_some() => tracing::warn!("the control plane has no leader"),
        Some(_) | None => {}
    }
}
