//! The verdict on whether a node may stop now, even if its disk never returns.
//!
//! [`StopFacts::judge`] only decides, and its verdict may be outdated a moment later. It
//! distinguishes temporary obstacles from downtime that the cluster's layout makes unavoidable.

use super::ControlState;
use crate::id::{Millis, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// The replication lag that does not block a stop: such recent records are still in flight, and on
/// two other disks. It is below [`crate::timing::REPLACE_AFTER`], so a record that lost a copy with
/// a replaced disk always exceeds it.
const LAG_MAX: Millis = Millis(3_000);

/// The inputs for deciding whether this node may stop.
#[derive(Clone, Copy, Debug)]
pub struct StopFacts<'a> {
    /// The node that wants to stop.
    pub me: NodeId,
    /// Whether this node is ready.
    pub is_ready: bool,
    /// Number of hints that this node has yet to deliver.
    pub hints: u64,
    /// The current control state.
    pub state: &'a ControlState,
    /// The voters of the control plane; none if this node takes no part in it.
    pub voters: &'a BTreeSet<NodeId>,
    /// The other members that have answered just now.
    pub others: &'a BTreeMap<NodeId, MemberCondition>,
}

/// The health of another member, as far as it affects a stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemberCondition {
    /// Whether the member has no reason to refuse clients, apart from a stop.
    pub is_ready: bool,
    /// Whether the member reports no loss or damage, and has compared its partitions since it
    /// started.
    pub is_complete: bool,
    /// Whether the member is stopping, or has claimed the next turn to stop.
    pub is_going: bool,
    /// The age of the oldest record that this node has and the member lacks.
    pub lag: Millis,
}

/// The reasons against stopping a node. It may stop if both lists are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StopVerdict {
    /// Temporary problems that the node should wait out.
    pub obstacles: Vec<StopObstacle>,
    /// The services that fail during the stop, however long the node waits.
    pub downtime: Vec<StopDowntime>,
}

/// Why a node should stop later.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StopObstacle {
    /// A member is down or out of reach.
    #[error("node {0} does not answer")]
    Silent(NodeId),
    /// Another member stops first.
    #[error("node {0} stops first")]
    Turn(NodeId),
    /// A member refuses clients.
    #[error("node {0} is not ready")]
    Unready(NodeId),
    /// A member may be missing records.
    #[error("node {0} may lack records")]
    Behind(NodeId),
    /// Some partitions of this node are still being copied.
    #[error("{0} partitions of this node do not have all their copies yet")]
    Copies(usize),
    /// This node has hints to deliver.
    #[error("this node has yet to deliver records to their owners: {0}")]
    Hints(u64),
    /// The set of Raft voters is about to change.
    #[error("the control plane does not have all its voters yet")]
    Voters,
}

/// A service that the cluster cannot provide while a node is stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StopDowntime {
    /// Reads fail, because the cluster keeps only one copy.
    #[error("no other node has this node's records")]
    Reads,
    /// Writes fail, because too few nodes or zones remain.
    #[error("writes fail without this node")]
    Writes,
    /// The control plane loses its quorum, because the node is one of at most two voters.
    #[error("the control plane has no quorum without this node")]
    Quorum,
}

impl StopFacts<'_> {
    /// Decides whether this node may stop. A node that is not a member always may.
    pub fn judge(&self) -> StopVerdict {
        let members = self.state.members().filter(|it| it.contains_key(&self.me));
        let Some((table, members)) = self.state.table().zip(members) else {
            return StopVerdict::default();
        };
        let others: BTreeSet<_> = members
            .keys()
            .copied()
            .filter(|it| *it != self.me)
            .collect();
        let short = self
            .state
            .short_homes()
            .filter(|home| table.reads(self.me, *home))
            .count();
        let is_voter = self.voters.contains(&self.me);
        let awaits_voters = is_voter && self.state.lacks_voters(self.voters);
        let own = [
            (short > 0).then_some(StopObstacle::Copies(short)),
            (self.hints > 0).then_some(StopObstacle::Hints(self.hints)),
            awaits_voters.then_some(StopObstacle::Voters),
        ];
        let has_only_copies = self.state.copies_due() == 1 && table.nodes().contains(&self.me);
        let downtime = [
            has_only_copies.then_some(StopDowntime::Reads),
            (!self.state.takes_writes_with(&others)).then_some(StopDowntime::Writes),
            (is_voter && !awaits_voters && self.voters.len() <= 2).then_some(StopDowntime::Quorum),
        ];
        let of_others = others.iter().map(|node| self.obstacle_at(*node));
        StopVerdict {
            obstacles: of_others.chain(own).flatten().collect(),
            downtime: downtime.into_iter().flatten().collect(),
        }
    }

    fn obstacle_at(&self, node: NodeId) -> Option<StopObstacle> {
        match self.others.get(&node) {
            None => Some(StopObstacle::Silent(node)),
            Some(other) if other.is_going => Some(StopObstacle::Turn(node)),
            // Nodes that all need a restart must not wait for each other.
            Some(other) if !other.is_ready && self.is_ready => Some(StopObstacle::Unready(node)),
            Some(other) if !other.is_complete || other.lag > LAG_MAX => {
                Some(StopObstacle::Behind(node))
            }
            Some(_) => None,
        }
    }
}

/// A node's stage in taking turns to stop. A node publishes its claim before it polls the others
/// again, so if two claim the turn, at least one sees the other. The lower id keeps its claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopTurn {
    /// This node is waiting for its turn to shut down.
    Awaited,
    /// This node has announced that it wants to be the next to shut down.
    Claimed,
    /// This node's turn to shut down has come.
    Taken,
}

impl StopTurn {
    /// Returns the next stage of node `me`. `obstacles` must have been gathered while the node
    /// published its current stage.
    #[must_use]
    pub fn after(self, me: NodeId, obstacles: &[StopObstacle]) -> Self {
        let gives_way = |it: &StopObstacle| matches!(it, StopObstacle::Turn(other) if *other > me);
        match self {
            Self::Awaited if obstacles.is_empty() => Self::Claimed,
            Self::Claimed if obstacles.is_empty() => Self::Taken,
            Self::Claimed if !obstacles.iter().all(gives_way) => Self::Awaited,
            Self::Awaited | Self::Claimed | Self::Taken => self,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::StopDowntime::{Quorum, Reads, Writes};
    use super::StopObstacle::{Behind, Copies, Hints, Silent, Turn, Unready, Voters};
    use super::*;
    use crate::control::fixture::{advance, founded, replaced};

    const ME: NodeId = NodeId(1);
    const OTHER: NodeId = NodeId(2);
    const WELL: MemberCondition = MemberCondition {
        is_ready: true,
        is_complete: true,
        is_going: false,
        lag: LAG_MAX,
    };

    /// Returns the verdict when all members except [`OTHER`] are healthy.
    fn judge(
        state: &ControlState,
        voters: &[u64],
        other: Option<MemberCondition>,
        change: fn(&mut StopFacts<'_>),
    ) -> StopVerdict {
        let well = [3, 4].map(|node| (NodeId(node), WELL)).into_iter();
        let mut facts = StopFacts {
            me: ME,
            is_ready: true,
            hints: 0,
            state,
            voters: &voters.iter().copied().map(NodeId).collect(),
            others: &well.chain(other.map(|it| (OTHER, it))).collect(),
        };
        change(&mut facts);
        facts.judge()
    }

    #[test]
    fn a_node_waits_until_the_others_are_well_and_have_its_records() {
        let state = founded("aab", 2);
        let check = |other, change, expected: &[StopObstacle]| {
            let verdict = judge(&state, &[1, 2, 3], other, change);
            assert_eq!(verdict.obstacles, expected);
            assert_eq!(verdict.downtime, []);
        };
        let but = |change: fn(&mut MemberCondition)| {
            let mut other = WELL;
            change(&mut other);
            Some(other)
        };
        check(Some(WELL), |_| (), &[]);
        check(Some(WELL), |own| own.hints = 7, &[Hints(7)]);
        check(None, |_| (), &[Silent(OTHER)]);
        check(None, |own| own.me = NodeId(9), &[]);
        check(but(|it| it.is_going = true), |_| (), &[Turn(OTHER)]);
        check(but(|it| it.is_ready = false), |_| (), &[Unready(OTHER)]);
        check(
            but(|it| it.is_ready = false),
            |own| own.is_ready = false,
            &[],
        );
        check(but(|it| it.is_complete = false), |_| (), &[Behind(OTHER)]);
        check(but(|it| it.lag = Millis(3_001)), |_| (), &[Behind(OTHER)]);
    }

    #[test]
    fn a_node_waits_until_a_replacement_has_its_copies_and_its_vote() {
        let obstacles =
            |state: &_, voters: &[u64]| judge(state, voters, Some(WELL), |_| ()).obstacles;
        let mut state = replaced();
        assert!(matches!(
            obstacles(&state, &[1, 2, 4])[..],
            [Copies(80..=90)]
        ));
        while advance(&mut state) {}
        assert_eq!(obstacles(&state, &[1, 2, 3]), [Voters]);
        assert_eq!(obstacles(&state, &[1]), [Voters]);
        assert_eq!(obstacles(&state, &[1, 2, 4]), []);
    }

    #[test]
    fn what_no_wait_mends_is_downtime() {
        let downtime = |zones, copies, voters: &[u64]| {
            let verdict = judge(&founded(zones, copies), voters, Some(WELL), |_| ());
            assert_eq!(verdict.obstacles, []);
            verdict.downtime
        };
        assert_eq!(downtime("a", 2, &[1]), [Reads, Writes, Quorum]);
        assert_eq!(downtime("aa", 2, &[2]), [Writes]);
        assert_eq!(downtime("aaa", 1, &[1, 2, 3]), [Reads]);
    }

    #[test]
    fn of_two_nodes_that_claim_the_turn_the_lower_one_takes_it() {
        use StopTurn::{Awaited, Claimed, Taken};
        assert_eq!(Awaited.after(ME, &[]), Claimed);
        assert_eq!(Claimed.after(ME, &[Turn(OTHER)]), Claimed);
        assert_eq!(Claimed.after(OTHER, &[Turn(ME)]), Awaited);
        assert_eq!(Awaited.after(OTHER, &[Turn(ME)]), Awaited);
        assert_eq!(Claimed.after(ME, &[Silent(OTHER)]), Awaited);
        assert_eq!(Claimed.after(ME, &[]), Taken);
    }
}
