//! Reads many partitions, each at one of its owners.
//!
//! A read goes in rounds. Each round asks a few owners for the partitions that are
//! still open. An owner that fails is not asked again, and a newer placement table costs only a
//! round.

use super::{Input, cover};
use crate::id::NodeId;
use crate::placement::PlacementTable;
use model::Home;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of rounds in one read.
const ROUNDS_MAX: usize = 6;

/// The state of the other nodes, as the coordinator of a read knows it.
pub trait KnownOwners {
    /// Whether gossip says that the node is down.
    fn is_down(&self, node: NodeId) -> bool;

    /// See [`super::ReadReplica::is_eligible`].
    fn is_eligible(&self, node: NodeId, home: Home) -> bool;

    /// See [`super::ReadReplica::latency_us`].
    fn latency_us(&self, node: NodeId) -> u64;
}

/// The next step of a read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CoverStep {
    /// Ask these nodes for these partitions, and pass each outcome to [`ReadCover::handle`].
    Ask(BTreeMap<NodeId, BTreeSet<Home>>),
    /// Every partition is answered. These have no owner that is in sync: merge the responses of all
    /// their owners, since any of them may be the more recent.
    Done(BTreeSet<Home>),
    /// No owner of this partition responds.
    Unavailable(Home),
    /// The read has used up its rounds.
    GivenUp,
}

/// The state machine of one read of many partitions.
///
/// Invariants: a partition is answered by exactly one owner that is in sync, or else by all that
/// respond. No node is asked after it has failed, nor twice about a partition that it has answered.
#[derive(Clone, Debug, Default)]
pub struct ReadCover {
    open: BTreeSet<Home>,
    failed: BTreeSet<NodeId>,
    /// The nodes that responded for each partition without being in sync.
    not_in_sync: BTreeMap<Home, BTreeSet<NodeId>>,
    /// The partitions for which those responses must do.
    without_synced_owner: BTreeSet<Home>,
    rounds: usize,
}

impl ReadCover {
    /// Starts a read of these partitions.
    pub fn new(homes: impl IntoIterator<Item = Home>) -> Self {
        Self {
            open: homes.into_iter().collect(),
            ..Self::default()
        }
    }

    /// Decides what to do next, once all outcomes of the last round are handled.
    pub fn step(&mut self, table: &PlacementTable, owners: &impl KnownOwners) -> CoverStep {
        let eligibility = |node: NodeId, home: Home| {
            let has_answered = (self.not_in_sync.get(&home)).is_some_and(|it| it.contains(&node));
            let can_be_asked =
                !has_answered && !self.failed.contains(&node) && !owners.is_down(node);
            can_be_asked.then(|| owners.is_eligible(node, home))
        };
        let open = self.open.iter().copied();
        let chosen = cover(table, open, eligibility, |node| owners.latency_us(node));
        for home in chosen.left {
            if !self.not_in_sync.contains_key(&home) {
                return CoverStep::Unavailable(home);
            }
            self.open.remove(&home);
            self.without_synced_owner.insert(home);
        }
        self.rounds += 1;
        if chosen.asks.is_empty() {
            CoverStep::Done(self.without_synced_owner.clone())
        } else if self.rounds > ROUNDS_MAX {
            CoverStep::GivenUp
        } else {
            CoverStep::Ask(chosen.asks)
        }
    }

    /// Takes the outcome of asking a node for `homes`. After [`Input::StaleEpoch`], fetch the newer
    /// table before the next step.
    pub fn handle(&mut self, input: Input, homes: &BTreeSet<Home>) {
        match input {
            Input::Answered(_) => self.open.retain(|home| !homes.contains(home)),
            Input::NotInSync(node) => {
                for home in homes {
                    self.not_in_sync.entry(*home).or_default().insert(node);
                }
            }
            Input::Failed(node) => drop(self.failed.insert(node)),
            Input::StaleEpoch(_) | Input::Tick => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::TableEpoch;
    use crate::placement::{StorageNode, homes, plan};
    use proptest::prelude::*;
    use std::num::NonZeroU8;

    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    enum Behaviour {
        Answers,
        /// Has a newer table at the first call, and then answers.
        Moves,
        NotInSync,
        Fails,
        Down,
    }
    use Behaviour::{Answers, Down, Fails, Moves, NotInSync};

    struct Nodes(Vec<Behaviour>);

    impl Nodes {
        fn of(&self, node: NodeId) -> Behaviour {
            self.0[usize::try_from(node.0).unwrap()]
        }

        fn table(&self) -> PlacementTable {
            let node = |id| StorageNode {
                id: NodeId(id),
                zone: String::new(),
            };
            let nodes = Vec::from_iter((0..self.0.len() as u64).map(node));
            plan(None, &nodes, NonZeroU8::new(2).unwrap()).unwrap()
        }
    }

    impl KnownOwners for Nodes {
        fn is_down(&self, node: NodeId) -> bool {
            self.of(node) == Down
        }

        fn is_eligible(&self, _: NodeId, _: Home) -> bool {
            true
        }

        fn latency_us(&self, node: NodeId) -> u64 {
            node.0
        }
    }

    #[test]
    fn a_read_ends_although_the_table_never_stops_changing() {
        let nodes = Nodes(vec![Answers; 3]);
        let (table, mut read) = (nodes.table(), ReadCover::new(homes()));
        for _ in 0..ROUNDS_MAX {
            assert!(matches!(read.step(&table, &nodes), CoverStep::Ask(_)));
            read.handle(Input::StaleEpoch(TableEpoch(9)), &homes().collect());
        }
        assert_eq!(read.step(&table, &nodes), CoverStep::GivenUp);
    }

    proptest! {
            #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]

            #[test]
            fn each_partition_is_answered_once_in_sync_or_by_all_owners_that_respond(
                behaviours in prop::collection::vec(
                    prop::sample::select(vec![Answers, Moves, NotInSync, Fails, Down]),
                    2..5,
                ),
            ) {
                let mut nodes = Nodes(behaviours);
                let (table, mut read) = (nodes.table(), ReadCover::new(homes()));
                let mut responses = BTreeMap::<Home, Vec<Behaviour>>::new();
                let end = loop {
                    let step = read.step(&table, &nodes);
    let CoverStep::Ask(asks) = step else { break step };
                    for (node, asked) in asks {
                        let behaviour = nodes.of(node);
                        let input = match behaviour {
                            Answers => Input::Answered(node),
                            Moves => Input::StaleEpoch(TableEpoch(9)),
                            NotInSync => Input::NotInSync(node),
                            Fails => Input::Failed(node),
                            Down => panic!("a node that is down was asked"),
                        };
                        if behaviour == Moves {
                            nodes.0[usize::try_from(node.0).unwrap()] = Answers;
                        } else if behaviour != Fails {
                            for home in &asked {
                                responses.entry(*home).or_default().push(behaviour);
                            }
                        }
                        read.handle(input, &asked);
                    }
                };
                let count = |home, wanted: &[Behaviour]| {
                    table.readers(home).filter(|node| wanted.contains(&nodes.of(*node))).count()
                };
                let responds = |home| count(home, &[Answers, Moves, NotInSync]) > 0;
                let CoverStep::Done(unsynced) = end else {
                    prop_assert!(matches!(end, CoverStep::Unavailable(home) if !responds(home)));
                    return Ok(());
                };
                for home in homes() {
                    let is_in_sync = count(home, &[Answers, Moves]) > 0;
                    let in_sync = responses[&home].iter().filter(|it| **it == Answers).count();
                    prop_assert_eq!(in_sync, usize::from(is_in_sync));
                    prop_assert_eq!(unsynced.contains(&home), !is_in_sync);
                    prop_assert!(is_in_sync || responses[&home].len() == count(home, &[NotInSync]));
                }
            }
        }
}
