//! Whether this node should get clients, by the rules of [`cluster::findings::readiness`]. It makes
//! no calls.

use crate::membership::reports::{has_finding, has_slow_disk};
use crate::status::StatusReporter;
use ::cluster::NodeId;
use ::cluster::control::CopyWait;
use ::cluster::findings::readiness::{MemberService, refusals};
use ::cluster::findings::{Code, Finding, FindingSeverity};
use host::lock;
use proto::NodeReport;
use std::collections::BTreeMap;

impl StatusReporter {
    /// The findings that make this node unready.
    pub(crate) fn refusals(&self) -> Vec<Finding> {
        refusals(self.own_findings(), &self.node.control_state(), || {
            self.service_of_others()
        })
    }

    /// Describes what a node with automatic membership still waits for after a lost disk, if
    /// anything.
    pub(super) fn fetching_copies(&self) -> Option<String> {
        if self.node.info.name.is_empty() || self.node.removed().is_some() {
            return None;
        }
        let state = self.node.control_state();
        state.table()?;
        let voters = self.consensus.voters();
        let mut wait = lock(&self.copy_wait);
        *wait = wait.after(self.node.id, &state, &voters);
        (*wait != CopyWait::Over).then(|| match state.short_homes().count() {
            0 => "it is joining the control plane".to_owned(),
            homes => format!("it is fetching records: {homes} partitions still lack a copy"),
        })
    }

    fn service_of_others(&self) -> BTreeMap<NodeId, MemberService> {
        let reports = self.node.reports.lately(self.node.now());
        let mut silent = self.node.down();
        if self.node.zone_silence().is_some() {
            silent.extend(self.node.zones().topology.in_other_zones());
        }
        let service = |node| match reports.get(&node) {
            _ if silent.contains(&node) => MemberService::Silent,
            Some(report)
                if !is_well(report) || is_asked_to_stop(report) || has_slow_disk(report) =>
            {
                MemberService::Hindered
            }
            Some(_) | None => MemberService::Serves,
        };
        let others = self
            .node
            .member_ids()
            .into_iter()
            .filter(|node| *node != self.node.id);
        others.map(|node| (node, service(node))).collect()
    }
}

/// Whether a member reports no reason to refuse clients, apart from a stop.
pub(super) fn is_well(report: &NodeReport) -> bool {
    let mut findings = report.findings.iter().flatten();
    report.problems.is_empty()
        && findings.all(|it| {
            it.severity < FindingSeverity::RefusesTraffic as u32
                || it.code == Code::Stopping.as_str()
        })
}

/// Whether a member is stopping or waiting to stop.
pub(super) fn is_asked_to_stop(report: &NodeReport) -> bool {
    let codes = [Code::Stopping, Code::StopWaits, Code::StopsNext];
    codes.into_iter().any(|code| has_finding(report, code))
}
