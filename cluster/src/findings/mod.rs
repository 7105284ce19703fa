//! Findings: the problems of a node and of its cluster. Readiness, `stemedb status`, `stemedb
//! doctor`, the metrics and the alerts all show this one result.
//!
//! [`of_node`] checks a node by the facts that it knows of itself, [`of_cluster`] the cluster by
//! the reports of its members. Neither sends requests, repairs anything or reads a clock. A check
//! that has not run yet is a finding as well, so no findings means that all was checked and is
//! healthy.

mod backups;
mod code;
pub mod readiness;
mod service;

pub use backups::{backups_have_all_records, homes_backed_up, homes_not_backed_up};
pub use code::{Code, FindingSeverity, NodePart};
pub use service::HomeAvailability;

use crate::id::{Millis, NodeId};
use crate::placement::{PlacementTable, homes};
use crate::zones::Topology;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// This many crashes within [`CRASHES_WITHIN`] raise a finding.
const CRASHES_MIN: usize = 3;
/// The window in which crashes are counted.
pub const CRASHES_WITHIN: Millis = Millis(3_600_000);
/// A member that lacks records older than this is late, not just busy.
pub(crate) const LATE: Millis = Millis(10_000);

/// A problem of a node or of the cluster, with its impact and remedy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The stable name of a [`Code`], or of a code from a later release.
    pub code: Cow<'static, str>,
    /// How serious the problem is.
    pub severity: FindingSeverity,
    /// The affected node; `None` for the whole cluster.
    pub node: Option<NodeId>,
    /// The problem, in one sentence without a full stop.
    pub what: String,
    /// Describes what still works while the problem lasts.
    pub meanwhile: Cow<'static, str>,
    /// The command or runbook with which an operator fixes the problem.
    pub remedy: Cow<'static, str>,
}

impl Finding {
    /// A finding on a node, or on the cluster, with the fixed texts of its code.
    pub fn new(code: Code, node: Option<NodeId>, what: impl Into<String>) -> Self {
        Self {
            code: code.as_str().into(),
            severity: code.severity(),
            node,
            what: what.into(),
            meanwhile: code.meanwhile().into(),
            remedy: code.remedy().into(),
        }
    }

    /// The affected part of the node; `None` for codes from a later release.
    pub fn part(&self) -> Option<NodePart> {
        Code::ALL
            .iter()
            .find(|code| self.is(**code))
            .map(|code| code.part())
    }

    /// Whether the finding has this code.
    pub fn is(&self, code: Code) -> bool {
        self.code == code.as_str()
    }
}

/// The facts that a node knows of itself.
#[derive(Clone, Debug, Default)]
pub struct NodeFacts {
    /// Findings of other modules, each with its sentence.
    pub noticed: Vec<(Code, String)>,
    /// How many records cannot be read here.
    pub damaged_records: u64,
    /// The time since each known crash of the process.
    pub crashes: Vec<Millis>,
    /// The open files of the process; `None` where the system does not report them.
    pub files: Option<OpenFiles>,
}

/// The number of files that a process has open, and its limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenFiles {
    /// How many files are open.
    pub open: u64,
    /// The limit of open files.
    pub max: u64,
    /// Number of file descriptors that are reserved for the log and the index.
    pub reserve: u64,
}

/// The findings on a node, the most severe first.
pub fn of_node(node: NodeId, facts: &NodeFacts) -> Vec<Finding> {
    let finding = |code, what: String| Finding::new(code, Some(node), what);
    let mut findings: Vec<_> = facts
        .noticed
        .iter()
        .map(|(code, what)| finding(*code, what.clone()))
        .collect();
    // Waiting does not help a rebuild that lacks space.
    if findings.iter().any(|it| it.is(Code::SpaceLacking)) {
        for rebuild in findings
            .iter_mut()
            .filter(|it| it.is(Code::IndexRebuilding))
        {
            rebuild.remedy = Code::SpaceLacking.remedy().into();
        }
    }
    if facts.damaged_records > 0 {
        let what = match facts.damaged_records {
            1 => "1 record is damaged on this node and not repaired yet".to_owned(),
            count => format!("{count} records are damaged on this node and not repaired yet"),
        };
        findings.push(finding(Code::RecordsDamaged, what));
    }
    let crashes = facts.crashes.iter().filter(|ago| **ago <= CRASHES_WITHIN);
    if let Some(last) = crashes
        .clone()
        .min()
        .filter(|_| crashes.clone().count() >= CRASHES_MIN)
    {
        let times = crashes.count();
        let minutes = last.0 / 60_000;
        let what =
            format!("it crashed {times} times within an hour, most recently {minutes} min ago");
        findings.push(finding(Code::Crashes, what));
    }
    if let Some(OpenFiles { open, max, .. }) = facts
        .files
        .filter(|files| files.open + files.reserve > files.max)
    {
        let what = format!("{open} of {max} files are open, and the rest are reserved for the log");
        findings.push(finding(Code::FilesExhausted, what));
    }
    worst_first(findings)
}

/// The cluster, as the node that checks it sees it.
#[derive(Clone, Copy, Debug)]
pub struct ClusterFacts<'a> {
    /// The placement table in use.
    pub table: &'a PlacementTable,
    /// Every member, the node that checks included.
    pub members: &'a BTreeMap<NodeId, MemberFacts>,
    /// The zones of the members.
    pub topology: &'a Topology,
    /// Whether the control plane has a leader, as far as this node knows.
    pub has_leader: bool,
    /// The replication factor.
    pub copies: u8,
    /// How many nodes have to sync a write before it is acknowledged by default.
    pub ack_copies: u8,
}

/// A member, as another node sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberFacts {
    /// Whether the member is alive, according to gossip.
    pub contact: GossipContact,
    /// The member's last report; `None` if it has not responded recently.
    pub said: Option<MemberReport>,
    /// The age of the oldest record that the member is known to lack, or the time since its last
    /// comparison if it may lack records written since.
    pub lag: Millis,
    /// Whether the member responds, but often late.
    pub is_slow: bool,
    /// Whether the member has answered calls for some time without being heard by gossip.
    pub is_gossip_blocked: bool,
    /// The member's address for calls.
    pub rpc: SocketAddr,
}

/// Whether a member is alive, according to gossip.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GossipContact {
    /// Gossip reports the member as alive.
    Alive,
    /// Gossip hears the member, but the latest call to it has just failed.
    Silent,
    /// Gossip hears the member, but the last call timed out, or failed just after the member
    /// reported being slow.
    Late,
    /// Gossip does not hear the member, but its own calls keep arriving.
    Calling,
    /// Gossip heard the member before, and does not hear it any more.
    Down,
    /// Gossip has not heard the member since the node that checks started.
    NotYet,
}

/// The report of a member on itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberReport {
    /// The member's findings; `None` if its release does not report them.
    pub findings: Option<Vec<Finding>>,
    /// A lower bound on the under-replicated records in the partitions that the member counts.
    pub missing: u64,
    /// Whether the member has a backup location, and its last backup did not fail. `None` if its
    /// release does not say, and its snapshots have not shown it.
    pub backs_up: Option<bool>,
}

/// Returns the findings on the cluster and its members, the most severe first, and the number of
/// partitions available for reads and writes.
pub fn of_cluster(facts: ClusterFacts<'_>) -> (Vec<Finding>, HomeAvailability) {
    let service = HomeAvailability::of(facts);
    let outage = service.outage(facts);
    let mut findings = Vec::from_iter(outage.clone());
    if !facts.has_leader {
        let what = "the control plane has no known leader";
        findings.push(Finding::new(Code::NoLeader, None, what));
    }
    if facts.members.len() < usize::from(facts.copies) {
        let nodes = facts.members.len();
        let copies = facts.copies;
        let what =
            format!("records have {nodes} of {copies} copies: there are fewer nodes than copies");
        findings.push(Finding::new(Code::TooFewNodes, None, what));
    }
    let said = || {
        facts
            .members
            .values()
            .filter_map(|member| member.said.as_ref())
    };
    let missing = said().fold(0_u64, |sum, said| sum.saturating_add(said.missing));
    if missing > 0 {
        let what = match missing {
            1 => "at least 1 record is not on all its owners".to_owned(),
            _ => format!("at least {missing} records are not on all their owners"),
        };
        findings.push(Finding::new(Code::CopiesMissing, None, what));
    }
    let copies = usize::from(facts.copies).min(facts.members.len());
    let short = homes()
        .filter(|home| facts.table.readers(*home).count() < copies)
        .count();
    if short > 0 {
        let what = format!(
            "{short} of {} partitions are not on {copies} nodes yet",
            homes().count()
        );
        findings.push(Finding::new(Code::CopiesMissing, None, what));
    }
    findings.extend(backups::of_cluster(facts));
    findings.extend(
        facts
            .members
            .iter()
            .flat_map(|(node, member)| of_member(*node, member)),
    );
    let has = |code| findings.iter().any(|finding| finding.is(code));
    let are_all_running =
        has(Code::NodeUnreached) && !has(Code::NodeDown) && !has(Code::NodeUnheard);
    for finding in &mut findings {
        // These codes share the advice to start the nodes that are down.
        if are_all_running && finding.remedy == Code::NoLeader.remedy() {
            finding.remedy = Code::CutOff.remedy().into();
        }
        let is_one_of_several = !facts.has_leader || service.reads < service.homes;
        if finding.is(Code::ReplacementDue) && is_one_of_several && facts.members.len() > 1 {
            finding.remedy = AMONG_SEVERAL_LOSSES.into();
        }
        if let Some(zone) = lost_zone(finding, facts) {
            finding.what = format!("{}, as is all of zone {zone}", finding.what);
            finding.remedy = Code::ZoneCutOff.remedy().into();
        }
        // The `meanwhile` texts of these codes assume that other nodes do the work, which is false
        // in an outage.
        let relies_on_others = [
            Code::NodeDown,
            Code::NodeUnreached,
            Code::ReplacementDue,
            Code::CopiesLate,
            Code::CopiesMissing,
        ];
        if let Some(outage) = &outage
            && relies_on_others.into_iter().any(|code| finding.is(code))
        {
            finding.meanwhile.clone_from(&outage.meanwhile);
        }
    }
    (worst_first(findings), service)
}

/// The advice for a node that must be replaced while the cluster lacks another node too.
const AMONG_SEVERAL_LOSSES: &str = "start the nodes that are down; if one of them is lost too, \
                                    this node cannot be replaced: docs/runbooks/lost-quorum.md";

/// The zone of a node that is down, if it has several nodes and all are down. They should not be
/// replaced one by one while the zone may return.
fn lost_zone<'a>(finding: &Finding, facts: ClusterFacts<'a>) -> Option<&'a str> {
    let node = finding.node.filter(|_| finding.is(Code::NodeDown))?;
    let is_down = |node| {
        let member = facts.members.get(&node);
        member.is_some_and(|it| it.said.is_none() && it.contact == GossipContact::Down)
    };
    let zone = || facts.topology.in_zone_of(node);
    let name = facts.topology.zone(node).filter(|name| !name.is_empty());
    name.filter(|_| zone().count() > 1 && zone().all(is_down))
}

/// The findings on a member: those that it reports, and those that others see.
fn of_member(node: NodeId, member: &MemberFacts) -> Vec<Finding> {
    let finding = |code, what: String| Finding::new(code, Some(node), what);
    let mut findings = match (&member.said, member.contact) {
        (
            Some(MemberReport {
                findings: Some(findings),
                ..
            }),
            _,
        ) => findings.clone(),
        (Some(_), _) => vec![finding(
            Code::NodeUntold,
            format!("node {node} does not report its health"),
        )],
        (None, GossipContact::Alive) => {
            let what = format!(
                "node {node} sends gossip, but does not answer this node's calls to {}",
                member.rpc
            );
            vec![finding(Code::NodeUnreached, what)]
        }
        (None, GossipContact::Calling) => {
            let what = format!(
                "node {node} is running and calls this node, but answers neither gossip nor calls \
                 to {}",
                member.rpc
            );
            let mut unreached = finding(Code::NodeUnreached, what);
            unreached.remedy =
                format!("open its gossip port (UDP), and {}", unreached.remedy).into();
            vec![unreached]
        }
        (None, GossipContact::Silent) => {
            let what = format!("node {node} has just stopped answering");
            vec![finding(Code::NodeDown, what)]
        }
        (None, GossipContact::Late) => {
            let what = format!("node {node} is slow or paused: it does not answer in time");
            vec![finding(Code::NodeSlow, what)]
        }
        (None, GossipContact::Down) => {
            vec![finding(Code::NodeDown, format!("node {node} is down"))]
        }
        (None, GossipContact::NotYet) => vec![finding(
            Code::NodeUnheard,
            format!("node {node} has not been heard from yet"),
        )],
    };
    for finding in findings
        .iter_mut()
        .filter(|finding| finding.is(Code::NodeDown) || finding.is(Code::NodeUnheard))
    {
        let named = finding
            .remedy
            .replace("node replace`", &format!("node replace {node} NEW`"));
        finding.remedy = named.into();
    }
    if member.is_gossip_blocked {
        let what = format!("node {node} answers this node's calls, but not its gossip");
        findings.push(finding(Code::GossipBlocked, what));
    }
    if member.is_slow && !findings.iter().any(|finding| finding.is(Code::NodeSlow)) {
        let what = format!("node {node} repeatedly answers late");
        findings.push(finding(Code::NodeSlow, what));
    }
    if member.lag > LATE {
        let what = format!(
            "node {node} may lack records that are {} s old",
            member.lag.0 / 1_000
        );
        findings.push(finding(Code::CopiesLate, what));
    }
    findings
}

fn worst_first(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
    findings
}

#[cfg(test)]
mod tests;
