//! Current availability: how many partitions can be read, and how many accept writes.
//!
//! It is derived from the responding members, their reports, and the placement table, and may be
//! outdated a moment later.

use super::{ClusterFacts, Code, Finding, MemberFacts, MemberReport};
use crate::id::NodeId;
use crate::placement::homes;
use std::collections::BTreeSet;

/// A node with one of these findings answers no reads.
const UNREADABLE: [Code; 6] = [
    Code::LogFailed,
    Code::ReplacementDue,
    Code::IndexRebuilding,
    Code::NotFounded,
    Code::NotAdmitted,
    Code::Removed,
];
/// A node with one of these findings answers reads, but takes no records.
const UNWRITABLE: [Code; 5] = [
    Code::DiskStalled,
    Code::ZoneCutOff,
    Code::ClockWrong,
    Code::ClockUnconfirmed,
    Code::DiskFull,
];

/// The advice in an outage that starting a node cannot end.
const ALL_ARE_RUNNING: &str = "every node is running: follow the advice of the nodes' own findings";

/// Counts of the partitions that can be read and written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HomeAvailability {
    /// Total number of partitions.
    pub homes: u16,
    /// Number of partitions with an owner that serves reads.
    pub reads: u16,
    /// Number of partitions that accept writes with the default number of copies.
    pub writes: u16,
}

impl HomeAvailability {
    /// Computes the availability from the members that respond.
    pub(super) fn of(facts: ClusterFacts<'_>) -> Self {
        let readable = able(facts, &UNREADABLE);
        let is_read = |home: &_| {
            facts
                .table
                .readers(*home)
                .any(|reader| readable.contains(&reader))
        };
        let count = |homes: usize| u16::try_from(homes).unwrap_or(u16::MAX);
        // Any node can stand in for an owner that is down, so either all partitions accept writes
        // or none does.
        let takes_writes = writable(facts).len() >= synced(facts);
        let all = count(homes().count());
        Self {
            homes: all,
            reads: count(homes().filter(is_read).count()),
            writes: if takes_writes { all } else { 0 },
        }
    }

    /// The finding that clients notice, if reads or writes fail.
    pub(super) fn outage(self, facts: ClusterFacts<'_>) -> Option<Finding> {
        let mut outage = self.shortfall(facts)?;
        let all_answer = facts.members.values().all(|member| member.said.is_some());
        if all_answer && outage.remedy != Code::ZoneCutOff.remedy() {
            outage.remedy = ALL_ARE_RUNNING.into();
        }
        Some(outage)
    }

    fn shortfall(self, facts: ClusterFacts<'_>) -> Option<Finding> {
        let Self {
            homes,
            reads,
            writes,
        } = self;
        let reads_work = format!("reads work for {reads} of {homes} partitions");
        if writes == homes {
            let what =
                format!("{reads_work}, since the rest have no available owner; all writes work");
            return (reads < homes).then(|| Finding::new(Code::ReadsFail, None, what));
        }
        if able(facts, &[Code::ZoneCutOff]) != able(facts, &[]) {
            let what = format!("writes fail: they cannot reach a second zone; {reads_work}");
            return Some(Finding {
                remedy: Code::ZoneCutOff.remedy().into(),
                ..Finding::new(Code::WritesFail, None, what)
            });
        }
        let what = format!(
            "writes fail: {} of {} nodes can take them, and {} must; {reads_work}",
            writable(facts).len(),
            facts.members.len(),
            synced(facts)
        );
        Some(Finding::new(Code::WritesFail, None, what))
    }
}

fn synced(facts: ClusterFacts<'_>) -> usize {
    usize::from(facts.ack_copies.min(facts.copies)).min(facts.members.len())
}

fn writable(facts: ClusterFacts<'_>) -> BTreeSet<NodeId> {
    able(
        facts,
        &[UNREADABLE.as_slice(), UNWRITABLE.as_slice()].concat(),
    )
}

/// The members that answer calls and have none of these findings.
fn able(facts: ClusterFacts<'_>, but: &[Code]) -> BTreeSet<NodeId> {
    let hindered = |said: &MemberReport| {
        said.findings
            .iter()
            .flatten()
            .any(|finding| but.iter().any(|code| finding.is(*code)))
    };
    let able = |member: &MemberFacts| member.said.as_ref().is_some_and(|said| !hindered(said));
    facts
        .members
        .iter()
        .filter(|(_, member)| able(member))
        .map(|(node, _)| *node)
        .collect()
}
