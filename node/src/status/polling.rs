//! Asks every member for its report, each second.
//!
//! The reports say which members answer, which hints they hold, how far their transfers are, and
//! how much of each quota they have used.

use crate::consensus::progress::ReportedProgress;
use crate::status::REPORT_DEADLINE;
use crate::status::StatusReporter;
use ::cluster::NodeId;
use ::cluster::anti_entropy::drain_state::DrainState;
use futures_util::future::join_all;
use model::Stamp;
use std::time::Duration;

/// How often members are asked for their reports.
const REPORT_EVERY: Duration = Duration::from_secs(1);

impl StatusReporter {
    /// Collects the reports of all members, this node included, until the node stops.
    pub(crate) async fn collect_reports(&self) {
        let mut leader = None;
        loop {
            let before = std::mem::replace(&mut leader, self.consensus.leader());
            log_leader_change(before, leader);
            let at = self.node.stamp_now();
            self.note_own_report(at);
            self.ask_others(at).await;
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
        self.node.reports.note(self.node.id, own, self.node.now());
    }

    /// Asks the other members, and notes their reports. Their hints count among the records that
    /// lack a copy.
    async fn ask_others(&self, at: Stamp) {
        let members = self.node.member_ids();
        self.access.note_member_count(members.len());
        let others = members.into_iter().filter(|node| *node != self.node.id);
        let began = self.node.now();
        let ask = others.map(|node| async move {
            let answers = self.node.peers.answers(node);
            let report = self.node.peers.report(node, REPORT_DEADLINE).await;
            (node, report, self.node.peers.answers(node) > answers)
        });
        for (node, report, has_answered) in join_all(ask).await {
            // A deadline that passed while this node stood still says nothing about the other one.
            if report.is_ok() || !self.node.has_stalled_since(began) {
                self.node.note_called(node, &report, has_answered);
            }
            if let Ok(report) = report {
                self.replica.note_hints(node, &report.hints, at);
                self.consensus.progress.note(node, (&report).into());
                self.access
                    .note_key_use(node, &report.used, self.node.now());
                self.node.reports.note(node, report, self.node.now());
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
