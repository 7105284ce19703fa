//! Decides whether the cluster has regained its copies and voters after losing a disk.

use super::ControlState;
use crate::id::NodeId;
use crate::placement::homes;
use model::Home;
use std::collections::BTreeSet;

/// The smallest number of voters that tolerates the failure of one.
const VOTERS_MIN: usize = 3;

/// Whether a newly started node is still restoring the copies of a lost disk. It stays unready
/// meanwhile, so that an orchestrator which waits for readiness does not replace the next disk.
///
/// A finished wait never restarts: after a removal, all running nodes fetch copies, and would
/// become unready together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CopyWait {
    /// The node has not yet seen a control state in which it is a member.
    #[default]
    Undecided,
    /// The node started with copies to fetch, and the cluster still lacks copies or voters.
    Fetching,
    /// The wait is over, or was not needed.
    Over,
}

impl CopyWait {
    /// Returns the next wait state of node `me`, given the current control state and voters.
    #[must_use]
    pub fn after(self, me: NodeId, state: &ControlState, voters: &BTreeSet<NodeId>) -> Self {
        let is_member = state
            .members()
            .is_some_and(|members| members.contains_key(&me));
        let Some((table, goal)) = state.table().zip(state.goal()).filter(|_| is_member) else {
            return self;
        };
        // Just after a replacement, the goal has no new owners yet.
        let may_get = |home| goal.owns(me, home) || goal.owners(home).len() < state.copies_due();
        let mut short = state.short_homes();
        let waits = match self {
            Self::Undecided => short.any(|home| !table.reads(me, home) && may_get(home)),
            Self::Fetching => short.next().is_some() || state.lacks_voters(voters),
            Self::Over => false,
        };
        if waits { Self::Fetching } else { Self::Over }
    }
}

impl ControlState {
    /// The under-replicated partitions: those with too few complete copies.
    pub fn short_homes(&self) -> impl Iterator<Item = Home> {
        let due = self.copies_due();
        #[cfg(feature = "planted")]
        let due = if planted::is(planted::PlantedBug::CopiesNotAwaited) {
            0
        } else {
            due
        };
        homes().filter(move |home| {
            self.table()
                .is_some_and(|it| it.readers(*home).count() < due)
        })
    }

    /// The number of copies that each partition has once rebalancing is done.
    pub(super) fn copies_due(&self) -> usize {
        let copies = self.settings().map_or(1, |it| it.replication_factor.get());
        usize::from(copies).min(self.count_staying())
    }

    /// Whether the leader must still change the voters before the cluster can tolerate the failure
    /// of any one.
    pub(super) fn lacks_voters(&self, voters: &BTreeSet<NodeId>) -> bool {
        voters.iter().any(|voter| self.was_removed(*voter))
            || (voters.len() < VOTERS_MIN && self.count_staying() >= VOTERS_MIN)
    }

    fn count_staying(&self) -> usize {
        self.members()
            .map_or(0, |members| members.len() - self.draining().count())
    }
}

#[test]
fn a_replacement_waits_for_its_copies_and_its_vote_and_a_running_node_does_not() {
    use super::fixture::{advance, founded, replaced};
    use CopyWait::{Fetching, Over, Undecided};
    let new = NodeId(4);
    let voters = [1, 2, 4].map(NodeId).into();
    assert_eq!(Undecided.after(new, &founded("aaa", 2), &voters), Undecided);
    assert_eq!(
        Undecided.after(NodeId(1), &founded("aaa", 2), &voters),
        Over
    );
    let mut state = replaced();
    assert_eq!(Over.after(NodeId(1), &state, &voters), Over);
    assert_eq!(Undecided.after(new, &state, &voters), Fetching);
    while state.short_homes().next().is_some() {
        assert_eq!(Fetching.after(new, &state, &voters), Fetching);
        assert!(advance(&mut state));
    }
    assert_eq!(
        Fetching.after(new, &state, &[1, 2, 3].map(NodeId).into()),
        Fetching
    );
    assert_eq!(Fetching.after(new, &state, &voters), Over);
}
