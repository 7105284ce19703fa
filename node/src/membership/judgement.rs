//! The findings of this node about itself and its cluster, by the rules of [`cluster::findings`].
//!
//! It uses this node's own state and the last reports of the others, and makes no calls.

use crate::lock;
use crate::membership::LocalNode;
use ::cluster::control::ClusterMember;
use ::cluster::findings::{
    self, ClusterFacts, Code, Finding, FindingSeverity, GossipContact, MemberFacts, MemberReport,
};
use ::cluster::{Millis, NodeId};
use api::database::{NodeJudgement, ServedHomes};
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
    fn lately(&self, now: Millis) -> BTreeMap<NodeId, NodeReport> {
        let reports = lock(&self.0);
        let recent = reports
            .iter()
            .filter(|(_, (at, _))| now - *at <= REPORT_LASTS);
        recent
            .map(|(node, (_, report))| (*node, report.clone()))
            .collect()
    }
}

impl LocalNode {
    /// The findings about this node.
    pub(crate) fn own_findings(&self) -> Vec<Finding> {
        let mut facts = self.store.facts();
        if facts
            .noticed
            .iter()
            .all(|(code, _)| *code != Code::ClockWrong)
        {
            let code = match self.clock_found_wrong() {
                Some(_) => Code::ClockWrong,
                None => Code::ClockUnconfirmed,
            };
            facts
                .noticed
                .extend(self.clock_trouble().map(|trouble| (code, trouble)));
        }
        facts.noticed.extend(self.lost_for_good().map(|missing| {
            let what = format!("{missing} segments of its log are missing, and this node is alone");
            (Code::LogIncomplete, what)
        }));
        let missed = || self.catching_up().map(|why| (Code::CatchingUp, why));
        facts.noticed.extend(self.trouble().or_else(missed));
        facts.noticed.extend(self.strangers());
        findings::of_node(self.id, &facts)
    }

    /// The findings about the cluster and its nodes, and which homes clients can read and write.
    pub(crate) fn judged(&self) -> NodeJudgement {
        self.judge(|_, findings| findings)
    }

    /// The same without the findings that other nodes report about themselves: they have metrics of
    /// their own.
    pub(crate) fn judged_for_metrics(&self) -> NodeJudgement {
        self.judge(|node, findings| {
            if node == self.id {
                findings
            } else {
                Vec::new()
            }
        })
    }

    fn judge(&self, of_whom: impl Fn(NodeId, Vec<Finding>) -> Vec<Finding>) -> NodeJudgement {
        let state = self.control_state();
        let own = self.own_findings();
        let belongs = |members: &&BTreeMap<NodeId, ClusterMember>| members.contains_key(&self.id);
        let Some((table, members)) = state.table().zip(state.members().filter(belongs)) else {
            return NodeJudgement {
                findings: own.into_iter().map(finding).collect(),
                works: None,
            };
        };
        let reports = self.reports.lately(self.now());
        let lags = || reports.values().flat_map(|report| &report.lags);
        let lag_of = |node: NodeId| {
            lags()
                .filter(|lag| lag.node == node.0)
                .map(|lag| lag.lag_ms)
                .max()
                .unwrap_or(0)
        };
        let facts = |node: &NodeId| {
            // What it said before it stopped answering counts no longer.
            let report = reports
                .get(node)
                .filter(|_| !self.reach.borrow().is_silent(*node));
            let said = if *node == self.id {
                Some(own.clone())
            } else {
                report.and_then(|report| reported_findings(*node, report))
            };
            let missing = report
                .map(|report| report.shortfalls.iter().map(|home| home.records).sum())
                .unwrap_or(0);
            let is_there = *node == self.id || report.is_some();
            let said = is_there.then(|| MemberReport {
                findings: said.map(|findings| of_whom(*node, findings)),
                missing,
            });
            (
                *node,
                MemberFacts {
                    contact: self.contact(*node),
                    said,
                    lag: Millis(lag_of(*node)),
                    is_slow: self.reach.borrow().is_slow(*node),
                },
            )
        };
        let members: BTreeMap<_, _> = members.keys().map(facts).collect();
        let copies = state
            .settings()
            .map_or(1, |settings| settings.replication_factor.get());
        let facts = ClusterFacts {
            table,
            members: &members,
            has_leader: self.leader().is_some(),
            copies,
        };
        let (findings, works) = findings::of_cluster(facts);
        let works = ServedHomes {
            homes: works.homes,
            reads: works.reads,
            writes: works.writes,
        };
        NodeJudgement {
            findings: findings.into_iter().map(finding).collect(),
            works: Some(works),
        }
    }

    /// Whether a member takes over what is left of erased records. Releases that do not tell their
    /// findings do not.
    pub(crate) fn takes_erasures(&self, node: NodeId) -> bool {
        let reports = self.reports.lately(self.now());
        reports
            .get(&node)
            .is_some_and(|report| report.findings.is_some())
    }

    fn contact(&self, node: NodeId) -> GossipContact {
        let view = self.view.borrow();
        if node == self.id {
            GossipContact::Alive
        } else if view.alive.contains_key(&node) {
            let is_new = self.reach.borrow().is_silent(node) && !view.closed.contains_key(&node);
            if is_new {
                GossipContact::Silent
            } else {
                GossipContact::Alive
            }
        } else if view.down.contains(&node) {
            GossipContact::Down
        } else {
            GossipContact::NotYet
        }
    }
}

/// The findings that a node reported about itself; none if its release does not report any.
fn reported_findings(node: NodeId, report: &NodeReport) -> Option<Vec<Finding>> {
    let finding = |said: &proto::WireFinding| Finding {
        code: said.code.clone().into(),
        severity: FindingSeverity::ALL
            .get(said.severity as usize)
            .copied()
            .unwrap_or(FindingSeverity::RefusesTraffic),
        node: Some(node),
        what: said.what.clone(),
        meanwhile: said.meanwhile.clone().into(),
        remedy: said.remedy.clone().into(),
    };
    Some(report.findings.as_ref()?.iter().map(finding).collect())
}

/// Converts a finding of this node for another node.
pub(crate) fn to_wire_finding(finding: Finding) -> proto::WireFinding {
    let Finding {
        code,
        severity,
        node: _,
        what,
        meanwhile,
        remedy,
    } = finding;
    proto::WireFinding {
        code: code.into_owned(),
        severity: severity as u32,
        what,
        meanwhile: meanwhile.into_owned(),
        remedy: remedy.into_owned(),
    }
}

/// Converts a finding for operators.
pub(crate) fn finding(finding: Finding) -> api::database::ReportedFinding {
    let Finding {
        code,
        severity,
        node,
        what,
        meanwhile,
        remedy,
    } = finding;
    api::database::ReportedFinding {
        code: code.into_owned(),
        severity: match severity {
            FindingSeverity::Note => api::database::ReportedSeverity::Note,
            FindingSeverity::NeedsAttention => api::database::ReportedSeverity::NeedsAttention,
            FindingSeverity::RefusesTraffic => api::database::ReportedSeverity::RefusesTraffic,
        },
        node_id: node.map(|node| node.to_string()),
        what,
        meanwhile: meanwhile.into_owned(),
        remedy: remedy.into_owned(),
    }
}
