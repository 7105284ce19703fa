//! Gathers the facts for [`cluster::control::stopping`]. It fetches fresh reports, since a cached
//! one may not show that another node is next to stop.

use crate::membership::reports::{has_finding, is_intact};
use crate::status::readiness::{is_asked_to_stop, is_well};
use crate::status::{StatusReporter, count, lag_ms_of};
use ::cluster::control::stopping::{MemberCondition, StopFacts, StopVerdict};
use ::cluster::findings::Code;
use ::cluster::timing::REPORT_DEADLINE;
use ::cluster::{Millis, NodeId};
use futures_util::future::join_all;
use proto::NodeReport;
use std::collections::BTreeMap;

impl StatusReporter {
    /// Returns the reasons, if any, why this node should not stop now.
    pub(crate) async fn stop_verdict(&self) -> StopVerdict {
        if self.node.removed().is_some() {
            return StopVerdict::default();
        }
        let reports = self.fresh_reports().await;
        let own = self.report();
        let state = self.node.control_state();
        let condition = |(&node, report): (&NodeId, &NodeReport)| {
            let homes_read = state.table().map_or(0, |table| {
                count(table.homes_of(node).filter(|home| table.reads(node, *home)))
            });
            let condition = MemberCondition {
                is_ready: is_well(report),
                is_complete: is_intact(report) && report.homes_fit >= homes_read,
                is_going: has_finding(report, Code::StopsNext)
                    || (has_finding(report, Code::Stopping)
                        && !has_finding(report, Code::StopWaits)),
                lag: Millis(lag_ms_of(node, std::iter::once(&own))),
            };
            (node, condition)
        };
        let facts = StopFacts {
            me: self.node.id,
            is_ready: is_well(&own),
            hints: own.hints.iter().map(|home| home.hints).sum(),
            state: &state,
            voters: &self.consensus.voters(),
            others: &reports.iter().map(condition).collect(),
        };
        facts.judge()
    }

    /// Whether all other members that answer were asked to stop.
    pub(crate) async fn are_all_asked_to_stop(&self) -> bool {
        self.fresh_reports().await.values().all(is_asked_to_stop)
    }

    async fn fresh_reports(&self) -> BTreeMap<NodeId, NodeReport> {
        let others = self
            .node
            .member_ids()
            .into_iter()
            .filter(|node| *node != self.node.id);
        let ask = |node| async move {
            let report = self.node.peers.report(node, REPORT_DEADLINE).await;
            Some((node, report.ok()?))
        };
        join_all(others.map(ask))
            .await
            .into_iter()
            .flatten()
            .collect()
    }
}
