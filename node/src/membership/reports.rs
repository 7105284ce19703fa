//! The last report of each member about itself.

use crate::lock;
use ::cluster::{Millis, NodeId};
use proto::NodeReport;
use std::collections::BTreeMap;
use std::sync::Mutex;

/// How long the report of a member counts. Members are asked every second, and may be slow under
/// load.
const REPORT_LASTS: Millis = Millis(5_000);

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

    /// Whether a member takes over what is left of erased records. Releases that do not tell their
    /// findings do not.
    pub(crate) fn takes_erasures(&self, node: NodeId, now: Millis) -> bool {
        self.lately(now)
            .get(&node)
            .is_some_and(|report| report.findings.is_some())
    }
}
