//! The last report of each member about itself.

use crate::lock;
use ::cluster::findings::Code;
use ::cluster::{Millis, NodeId};
use proto::{NodeReport, RecordLoss};
use std::collections::BTreeMap;
use std::sync::Mutex;

/// How long the report of a member counts. Members are asked every second, and may be slow under
/// load.
const REPORT_LASTS: Millis = Millis(5_000);
/// How long a member's own word counts that it is slow: such a member misses many requests.
const SLOWNESS_LASTS: Millis = Millis(15_000);

/// The last report of each member, and when it came.
#[derive(Debug, Default)]
pub(crate) struct MemberReports(Mutex<BTreeMap<NodeId, (Millis, NodeReport)>>);

impl MemberReports {
    /// Keeps the report of a member.
    pub(crate) fn note(&self, node: NodeId, report: NodeReport, now: Millis) {
        lock(&self.0).insert(node, (now, report));
    }

    /// The recent reports.
    pub(crate) fn lately(&self, now: Millis) -> BTreeMap<NodeId, NodeReport> {
        let reports = lock(&self.0);
        let recent = reports
            .iter()
            .filter(|(_, (at, _))| now - *at <= REPORT_LASTS);
        recent
            .map(|(node, (_, report))| (*node, report.clone()))
            .collect()
    }

    /// The losses in the last reports, however old those are.
    pub(crate) fn losses(&self) -> Vec<(NodeId, RecordLoss)> {
        let reports = lock(&self.0);
        let reports = reports.iter();
        reports
            .filter_map(|(node, (_, report))| Some((*node, report.loss.clone()?)))
            .collect()
    }

    /// The last entry of the control log that a member has applied, by the recent reports.
    pub(crate) fn applied_max(&self, now: Millis) -> u64 {
        let reports = lock(&self.0);
        let recent = reports.values().filter(|(at, _)| now - *at <= REPORT_LASTS);
        recent.map(|(_, report)| report.applied).max().unwrap_or(0)
    }

    /// Whether a member has said lately that it is slow.
    pub(crate) fn says_it_is_slow(&self, node: NodeId, now: Millis) -> bool {
        lock(&self.0).get(&node).is_some_and(|(at, report)| {
            let mut findings = report.findings.iter().flatten();
            now - *at <= SLOWNESS_LASTS && findings.any(|said| said.code == Code::NodeSlow.as_str())
        })
    }

    /// Whether a member takes over what is left of erased records. Releases that do not tell their
    /// findings do not.
    pub(crate) fn takes_erasures(&self, node: NodeId, now: Millis) -> bool {
        self.lately(now)
            .get(&node)
            .is_some_and(|report| report.findings.is_some())
    }
}
