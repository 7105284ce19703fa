//! The last report of each member about itself.

use ::cluster::findings::Code;
use ::cluster::timing::{QUIET_REPORT_EVERY, REPORT_LASTS};
use ::cluster::{Millis, NodeId};
use host::lock;
use proto::{NodeReport, RecordLoss};
use std::collections::BTreeMap;
use std::sync::Mutex;

/// How long a member's report that it is slow stays valid. A slow member misses many requests for a
/// new report.
const SLOWNESS_LASTS: Millis = Millis(15_000);

/// Whether a member reports this finding about itself.
pub(crate) fn has_finding(report: &NodeReport, code: Code) -> bool {
    report
        .findings
        .iter()
        .flatten()
        .any(|said| said.code == code.as_str())
}

/// Whether a member reports that its disk is slow or stalled.
pub(crate) fn has_slow_disk(report: &NodeReport) -> bool {
    has_finding(report, Code::DiskSlow) || has_finding(report, Code::DiskStalled)
}

/// Whether a member reports no loss and no damage.
pub(crate) fn is_intact(report: &NodeReport) -> bool {
    report.loss.is_none() && !Code::DOUBTS.iter().any(|code| has_finding(report, *code))
}

/// Each member's last report, and the time from which its age is measured. For a remote member,
/// that is when the next report is due.
#[derive(Debug, Default)]
pub(crate) struct MemberReports(Mutex<BTreeMap<NodeId, (Millis, NodeReport)>>);

impl MemberReports {
    /// Stores a member's latest status report. Its age counts from `now` or, if it came from a
    /// remote member (`is_remote`), from when the next report is due.
    pub(crate) fn note(&self, node: NodeId, report: NodeReport, is_remote: bool, now: Millis) {
        let since = now + QUIET_REPORT_EVERY * u64::from(is_remote);
        lock(&self.0).insert(node, (since, report));
    }

    /// Drops a former member's status report, unless it reports lost records.
    pub(super) fn forget(&self, node: NodeId) {
        lock(&self.0).retain(|known, (_, report)| *known != node || report.loss.is_some());
    }

    /// Whether a member was ready at its last report, and had nothing to repair or hand over.
    pub(super) fn is_at_rest(&self, node: NodeId) -> bool {
        lock(&self.0).get(&node).is_some_and(|(_, report)| {
            report.problems.is_empty()
                && report.hints.is_empty()
                && report.shortfalls.iter().all(|home| home.records == 0)
                && (report.homes_fit, report.homes_stray) == (report.homes_owned, 0)
        })
    }

    /// Returns each member's last status report, omitting expired ones.
    pub(crate) fn lately(&self, now: Millis) -> BTreeMap<NodeId, NodeReport> {
        let reports = lock(&self.0);
        let recent = reports
            .iter()
            .filter(|(_, (at, _))| now - *at <= REPORT_LASTS);
        recent
            .map(|(node, (_, report))| (*node, report.clone()))
            .collect()
    }

    /// Returns the record losses in the members' last status reports, however old the reports are.
    pub(crate) fn losses(&self) -> Vec<(NodeId, RecordLoss)> {
        let reports = lock(&self.0);
        let reports = reports.iter();
        reports
            .filter_map(|(node, (_, report))| Some((*node, report.loss.clone()?)))
            .collect()
    }

    /// Returns the highest control log index that any member recently reported as applied.
    pub(crate) fn applied_max(&self, now: Millis) -> u64 {
        let reports = lock(&self.0);
        let recent = reports.values().filter(|(at, _)| now - *at <= REPORT_LASTS);
        recent.map(|(_, report)| report.applied).max().unwrap_or(0)
    }

    /// Whether a member has said lately that it is slow.
    pub(crate) fn says_it_is_slow(&self, node: NodeId, now: Millis) -> bool {
        lock(&self.0).get(&node).is_some_and(|(at, report)| {
            now - *at <= SLOWNESS_LASTS && has_finding(report, Code::NodeSlow)
        })
    }

    /// Whether a member's last report meets `condition`, however old it is.
    pub(crate) fn last_says(&self, node: NodeId, condition: fn(&NodeReport) -> bool) -> bool {
        lock(&self.0)
            .get(&node)
            .is_some_and(|(_, report)| condition(report))
    }

    /// Whether a member accepts tombstones through anti-entropy. Older releases, which report no
    /// findings, do not.
    pub(crate) fn takes_erasures(&self, node: NodeId, now: Millis) -> bool {
        self.lately(now)
            .get(&node)
            .is_some_and(|report| report.findings.is_some())
    }
}
