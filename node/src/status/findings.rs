//! The findings of this node about itself and its cluster, by the rules of [`cluster::findings`].
//!
//! It uses this node's own state and the last reports of the others, and makes no calls.

use crate::access::key_findings;
use crate::backup::{BackupTimes, ClusterCoverage, RecordCounts};
use crate::status::{StatusReporter, lag_ms_of};
use ::cluster::control::ClusterMember;
use ::cluster::findings::{
    self, ClusterFacts, Code, Finding, FindingSeverity, GossipContact, MemberFacts, MemberReport,
};
use ::cluster::membership::BlockedPath;
use ::cluster::{Millis, NodeId};
use api_types::admin::{NodeJudgement, ServedHomes};
use host::lock;
use model::Home;
use proto::{HomeSet, NodeReport};
use std::collections::{BTreeMap, BTreeSet};

impl StatusReporter {
    /// Returns the problems (findings) that this node detects in itself.
    pub(crate) fn own_findings(&self) -> Vec<Finding> {
        let mut facts = self.node.store.facts();
        if facts
            .noticed
            .iter()
            .all(|(code, _)| *code != Code::ClockWrong)
        {
            let code = match self.node.clock_found_wrong() {
                Some(_) => Code::ClockWrong,
                None => Code::ClockUnconfirmed,
            };
            facts
                .noticed
                .extend(self.node.clock_trouble().map(|trouble| (code, trouble)));
        }
        facts
            .noticed
            .extend(self.node.lost_for_good().map(|missing| {
                let what =
                    format!("{missing} segments of its log are missing, and this node is alone");
                (Code::LogIncomplete, what)
            }));
        let missed = || {
            self.replica
                .catching_up()
                .map(|why| (Code::CatchingUp, why))
        };
        let keys = || {
            let what = "was away, and has heard from too few other nodes to know whether a first \
                access key was created";
            (self.access.may_miss_keys()).then(|| (Code::KeysUnknown, what.to_owned()))
        };
        let trouble = self.trouble().or_else(keys).or_else(missed);
        facts.noticed.extend(trouble);
        facts.noticed.extend(self.strangers());
        if self.node.is_draining()
            && !self.node.info.name.is_empty()
            && !self.node.store.state.is_leaving()
        {
            let what = "it is being drained, and takes no new clients".to_owned();
            facts.noticed.push((Code::Draining, what));
        }
        let drain = self.replica.drain_wait(|| self.consensus.leader());
        (facts.noticed).extend(drain.map(|wait| (Code::DrainWaits, wait.to_string())));
        let callers = self.node.blocked_callers();
        (facts.noticed).extend(callers.map(|what| (Code::CallsBlocked, what)));
        let cut_off = self.node.zone_trouble(self.node.zones().policy.durability);
        (facts.noticed).extend(cut_off.map(|what| (Code::ZoneCutOff, what)));
        let fetching = self.fetching_copies();
        (facts.noticed).extend(fetching.map(|what| (Code::FetchingCopies, what)));
        let lost = self.node.overdue_loss();
        facts
            .noticed
            .extend(lost.map(|what| (Code::RecordsLost, what)));
        let slow = self.node.slowness();
        facts
            .noticed
            .extend(slow.map(|what| (Code::NodeSlow, what)));
        findings::of_node(self.node.id, &facts)
    }

    /// Returns the findings about the cluster and its nodes, and how many partitions clients can
    /// read and write.
    pub(crate) fn judged(&self) -> NodeJudgement {
        self.judge(|_, findings| findings)
    }

    /// Returns the findings to export as metrics. It omits other nodes' findings about themselves,
    /// which those nodes export.
    pub(crate) fn judged_for_metrics(&self) -> NodeJudgement {
        self.judge(|node, findings| {
            if node == self.node.id {
                findings
            } else {
                Vec::new()
            }
        })
    }

    /// The members that run, but report that another node must take their place.
    pub(super) fn due_for_replacement(&self) -> BTreeSet<NodeId> {
        let due = |facts: ClusterFacts<'_>| {
            let reports = facts.members.values().filter_map(|it| it.said.as_ref());
            let findings = reports.flat_map(|said| said.findings.iter().flatten());
            let due = findings.filter(|it| it.is(Code::ReplacementDue));
            due.filter_map(|it| it.node).collect()
        };
        let due = self.with_facts(&self.own_findings(), |_, findings| findings, due);
        due.unwrap_or_default()
    }

    fn judge(&self, of_whom: impl Fn(NodeId, Vec<Finding>) -> Vec<Finding>) -> NodeJudgement {
        let own = self.own_findings();
        let Some((mut findings, works)) = self.with_facts(&own, of_whom, findings::of_cluster)
        else {
            return NodeJudgement {
                findings: own.into_iter().map(finding).collect(),
                works: None,
            };
        };
        let keys = self.access.client_keys();
        findings.extend(key_findings::of_keys(&keys, self.node.clock.wall_ms()));
        findings.extend(self.capacity_findings());
        findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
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

    /// Applies a `rule` to the cluster as this node sees it; `None` if the node is not a member.
    /// `of_whom` selects among the findings that each member reports.
    fn with_facts<T>(
        &self,
        own: &[Finding],
        of_whom: impl Fn(NodeId, Vec<Finding>) -> Vec<Finding>,
        rule: impl FnOnce(ClusterFacts<'_>) -> T,
    ) -> Option<T> {
        let state = self.node.control_state();
        let belongs = |members: &&BTreeMap<NodeId, ClusterMember>| {
            members.contains_key(&self.node.id) && self.node.removed().is_none()
        };
        let (table, members) = state.table().zip(state.members().filter(belongs))?;
        let reports = self.node.reports.lately(self.node.now());
        let blocked = self.node.blocked_paths();
        let seen_backups = lock(&self.node.store.state.seen_backups).clone();
        let facts = |(node, member): (&NodeId, &ClusterMember)| {
            let blocked = blocked.get(node).copied();
            // A report from before the member stopped answering no longer counts.
            let report = reports
                .get(node)
                .filter(|_| !self.node.reachability().is_silent(*node));
            let said = if *node == self.node.id {
                Some(own.to_vec())
            } else {
                report.and_then(|report| reported_findings(*node, report))
            };
            let missing = report
                .map(|report| report.shortfalls.iter().map(|home| home.records).sum())
                .unwrap_or(0);
            let is_there = *node == self.node.id || report.is_some();
            let makes_backups = match *node == self.node.id {
                true => Some(self.node.settings.makes_backups),
                false => {
                    (seen_backups.get(&node.to_string()).copied()).or_else(|| report?.makes_backups)
                }
            };
            let has_failed = said.iter().flatten().any(|it| it.is(Code::BackupFailed));
            let said = is_there.then(|| MemberReport {
                backs_up: has_failed.then_some(false).or(makes_backups),
                findings: said.map(|findings| of_whom(*node, findings)),
                missing,
            });
            (
                *node,
                MemberFacts {
                    contact: self.contact(*node, blocked),
                    said,
                    lag: Millis(lag_ms_of(*node, reports.values())),
                    is_slow: self.node.reachability().is_slow(*node),
                    is_gossip_blocked: blocked == Some(BlockedPath::Gossip),
                    rpc: member.rpc,
                },
            )
        };
        let members: BTreeMap<_, _> = members.iter().map(facts).collect();
        let copies = state
            .settings()
            .map_or(1, |settings| settings.replication_factor.get());
        let zones = self.node.zones();
        let facts = ClusterFacts {
            table,
            members: &members,
            topology: &zones.topology,
            has_leader: self.consensus.leader().is_some(),
            copies,
            ack_copies: zones.policy.copies,
        };
        Some(rule(facts))
    }

    /// What this node hears of a member, given the path to it that has long been `blocked`.
    fn contact(&self, node: NodeId, blocked: Option<BlockedPath>) -> GossipContact {
        let says_it_is_slow = self.node.reports.says_it_is_slow(node, self.node.now());
        let is_overdue = self.node.reachability().is_overdue(node);
        let is_silent = self.node.reachability().is_silent(node);
        let view = self.node.view.borrow();
        if node == self.node.id || blocked == Some(BlockedPath::CallsThere) {
            GossipContact::Alive
        } else if blocked == Some(BlockedPath::EverythingThere) {
            GossipContact::Calling
        } else if is_silent && says_it_is_slow {
            GossipContact::Late
        } else if view.alive.contains_key(&node) || view.is_out_of_reach(node) {
            match is_silent {
                true if is_overdue => GossipContact::Late,
                true => GossipContact::Silent,
                false => GossipContact::Alive,
            }
        } else if view.down.contains(&node) {
            GossipContact::Down
        } else {
            GossipContact::NotYet
        }
    }
}

impl ClusterCoverage for StatusReporter {
    fn homes_not_backed_up(&self) -> HomeSet {
        let rule = |facts: ClusterFacts<'_>| findings::homes_not_backed_up(facts).collect();
        let homes = self.with_facts(&self.own_findings(), |_, all| all, rule);
        homes.unwrap_or(HomeSet::NONE)
    }

    fn homes_backed_up(&self) -> BTreeSet<Home> {
        let rule = |facts: ClusterFacts<'_>| findings::homes_backed_up(facts).collect();
        let homes = self.with_facts(&self.own_findings(), |_, all| all, rule);
        homes.unwrap_or_default()
    }

    fn has_all_records(&self) -> bool {
        let rule = findings::backups_have_all_records;
        let judged = self.with_facts(&self.own_findings(), |_, all| all, rule);
        // A new loss has no finding yet.
        judged == Some(true) && self.node.losses().is_empty()
    }

    fn counts_of_older_members(&self) -> RecordCounts {
        let reports = self.node.reports.lately(self.node.now()).into_iter();
        let older = reports.filter(|(_, report)| report.makes_backups.is_none());
        older
            .map(|(node, report)| (node.to_string(), report.records))
            .collect()
    }

    fn reported_backups(&self) -> BackupTimes {
        let reports = self.node.reports.lately(self.node.now()).into_iter();
        let others = reports.filter(|(node, _)| *node != self.node.id);
        others
            .filter_map(|(node, report)| Some((node.to_string(), report.backup_at_ms?)))
            .collect()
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
pub(super) fn to_wire_finding(finding: Finding) -> proto::WireFinding {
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

/// Converts a detected problem (finding) into its admin API form.
pub(crate) fn finding(finding: Finding) -> api_types::admin::ReportedFinding {
    let Finding {
        code,
        severity,
        node,
        what,
        meanwhile,
        remedy,
    } = finding;
    api_types::admin::ReportedFinding {
        code: code.into_owned(),
        severity: match severity {
            FindingSeverity::Note => api_types::admin::ReportedSeverity::Note,
            FindingSeverity::NeedsAttention => api_types::admin::ReportedSeverity::NeedsAttention,
            FindingSeverity::RefusesTraffic => api_types::admin::ReportedSeverity::RefusesTraffic,
        },
        node_id: node.map(|node| node.to_string()),
        what,
        meanwhile: meanwhile.into_owned(),
        remedy: remedy.into_owned(),
    }
}
