//! Judges by partitions whether the members' backups cover the whole cluster.
//!
//! Each node backs up only its own log, so a partition is covered while one of its readers makes
//! backups. A cluster in which no node is known to make any has no findings here.

use super::{ClusterFacts, Code, Finding, MemberReport};
use crate::id::NodeId;
use crate::placement::homes;
use model::Home;

/// The partitions whose new records reach no backup through their readers. A partition is left out
/// if none of its readers answers, since it then gets no new records from them.
pub fn homes_not_backed_up(facts: ClusterFacts<'_>) -> impl Iterator<Item = Home> {
    homes().filter(move |home| {
        let report = |reader: NodeId| facts.members.get(&reader)?.said.as_ref();
        let mut reports = facts.table.readers(*home).filter_map(report).peekable();
        reports.peek().is_some() && reports.all(|said| said.backs_up == Some(false))
    })
}

/// The partitions that have a running reader which is known to make backups.
pub fn homes_backed_up(facts: ClusterFacts<'_>) -> impl Iterator<Item = Home> {
    homes().filter(move |home| {
        let backs_up = |reader: NodeId| facts.members.get(&reader)?.said.as_ref()?.backs_up;
        facts.table.readers(*home).filter_map(backs_up).any(|it| it)
    })
}

/// Whether every member reports that it lacks no records, and every partition is backed up.
pub fn backups_have_all_records(facts: ClusterFacts<'_>) -> bool {
    let is_lack = |finding: &Finding| Code::DOUBTS.iter().any(|code| finding.is(*code));
    let lacks_none = |said: &MemberReport| !said.findings.iter().flatten().any(is_lack);
    (facts.members.values()).all(|member| member.said.as_ref().is_some_and(lacks_none))
        && homes_backed_up(facts).eq(homes())
}

/// The findings on partitions and members without backups.
pub(super) fn of_cluster(facts: ClusterFacts<'_>) -> Vec<Finding> {
    let nodes_with = |backs_up: bool| {
        let is_so = move |said: &MemberReport| said.backs_up == Some(backs_up);
        let members = facts.members.iter();
        members.filter_map(move |(node, it)| it.said.as_ref().is_some_and(is_so).then_some(node))
    };
    if nodes_with(true).next().is_none() {
        return Vec::new();
    }
    let uncovered = homes_not_backed_up(facts).count();
    if uncovered == 0 {
        let note = |node: &NodeId| {
            let what = format!("node {node} makes no backups");
            Finding::new(Code::NodeWithoutBackups, Some(*node), what)
        };
        return nodes_with(false).map(note).collect();
    }
    let without = Vec::from_iter(nodes_with(false).map(ToString::to_string));
    let what = format!(
        "the backups are incomplete: no running owner backs up {uncovered} of {} partitions; \
         nodes without backups: {}",
        homes().count(),
        without.join(", ")
    );
    vec![Finding::new(Code::PartitionsNotBackedUp, None, what)]
}
