//! Reads from every node that may hold a record, and plans the repair of their differences.

use super::Input;
use crate::anti_entropy::SetElement;
use crate::id::{Millis, NodeId, TableEpoch};
use model::RecordId;
use model::set::SetLeaf;
use std::collections::{BTreeMap, BTreeSet};

/// An action or the result of a read from all nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Ask this node for the records that it holds, as an owner or as hints.
    Ask(NodeId),
    /// Get the table of this epoch or a later one, and start the read again.
    Refetch(TableEpoch),
    /// The final output: `Ok` if all nodes responded, otherwise the nodes that did not.
    Reply(Result<(), BTreeSet<NodeId>>),
}

/// The state machine of one read from all owners and all nodes that may hold a hint.
///
/// Invariants: it replies exactly once; it replies `Ok` only if each node that it asked has
/// answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadAll {
    reply_by: Millis,
    waiting: BTreeSet<NodeId>,
    failed: BTreeSet<NodeId>,
    done: bool,
}

impl ReadAll {
    /// Asks `nodes`: all owners of the records, and every member that may hold a hint.
    pub fn start(
        nodes: &BTreeSet<NodeId>,
        deadline: Millis,
        now: Millis,
        out: &mut Vec<Output>,
    ) -> Self {
        out.extend(nodes.iter().copied().map(Output::Ask));
        let mut read = Self {
            reply_by: now + deadline,
            waiting: nodes.clone(),
            failed: BTreeSet::new(),
            done: false,
        };
        read.reply(now, out);
        read
    }

    /// Handles one event and appends the resulting outputs to `out`. `now` must never decrease.
    pub fn handle(&mut self, input: Input, now: Millis, out: &mut Vec<Output>) {
        if self.done {
            return;
        }
        match input {
            // Another node has the records that this one may have missed.
            Input::Answered(node) | Input::NotInSync(node) => drop(self.waiting.remove(&node)),
            Input::Failed(node) => self.failed.extend(self.waiting.take(&node)),
            Input::StaleEpoch(epoch) => {
                self.done = true;
                return out.push(Output::Refetch(epoch));
            }
            Input::Tick => {}
        }
        self.reply(now, out);
    }

    /// When the next [`Input::Tick`] is due; `None` once the read has replied or must be restarted.
    pub fn wake_at(&self) -> Option<Millis> {
        (!self.done).then_some(self.reply_by)
    }

    fn reply(&mut self, now: Millis, out: &mut Vec<Output>) {
        if self.waiting.is_empty() || now >= self.reply_by {
            self.done = true;
            let silent: BTreeSet<_> = self.failed.union(&self.waiting).copied().collect();
            out.push(Output::Reply(if silent.is_empty() {
                Ok(())
            } else {
                Err(silent)
            }));
        }
    }
}

/// A record that an owner lacks, or holds with a different stamp or signatures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReadRepair {
    /// The owner whose copy needs repair.
    pub to: NodeId,
    /// The id of the record to send to the owner.
    pub id: RecordId,
    /// A node that has the variant of the record (stamp and signatures) that the owner lacks.
    pub from: NodeId,
    /// The hash of the variant of the record to send. Until they merge them, owners may hold one id
    /// with different stamps and signatures.
    pub leaf: SetLeaf,
}

/// The records to send so that all `owners` have the same records, in the same forms, as the nodes
/// in `held`.
///
/// Every owner gets every form that it lacks, once, from the holder with the lowest id. A node that
/// merges keeps the smaller stamp and the smaller signatures. No node is sent a form that it has.
/// Cost: of the order of all records in `held`.
pub fn repairs(
    owners: &[NodeId],
    held: &BTreeMap<NodeId, BTreeSet<SetElement>>,
) -> BTreeSet<ReadRepair> {
    let mut holders = BTreeMap::new();
    for (node, elements) in held {
        for element in elements {
            holders.entry(element).or_insert(*node);
        }
    }
    let lacks = |owner: &NodeId, element: &SetElement| {
        held.get(owner).is_none_or(|has| !has.contains(element))
    };
    let repair = |to: NodeId, (element, from): (&SetElement, NodeId)| ReadRepair {
        to,
        id: element.id,
        from,
        leaf: element.leaf,
    };
    let for_owner = |owner: &NodeId| {
        let owner = *owner;
        let lacking = holders
            .iter()
            .filter(move |(element, _)| lacks(&owner, element));
        lacking.map(move |(element, from)| repair(owner, (element, *from)))
    };
    #[cfg(feature = "planted")]
    let owners = match planted::is(planted::PlantedBug::ReadRepairSkipsOneSide) {
        true => owners.get(..1).unwrap_or_default(),
        false => owners,
    };
    owners.iter().flat_map(for_owner).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Stamp;

    const A: NodeId = NodeId(1);
    const B: NodeId = NodeId(2);
    const C: NodeId = NodeId(3);

    fn story(steps: &[(u64, Input)]) -> Vec<Output> {
        let mut out = Vec::new();
        let mut read = ReadAll::start(&[A, B].into(), Millis(100), Millis(0), &mut out);
        steps
            .iter()
            .for_each(|(at, input)| read.handle(*input, Millis(*at), &mut out));
        out.split_off(2)
    }

    #[test]
    fn all_nodes_must_answer_and_silent_ones_are_named() {
        let a = Input::Answered(A);
        let b = Input::Answered(B);
        assert_eq!(
            story(&[(1, a), (2, b), (100, Input::Tick)]),
            [Output::Reply(Ok(()))]
        );
        assert_eq!(
            story(&[(1, Input::NotInSync(A)), (2, b)]),
            [Output::Reply(Ok(()))]
        );
        assert_eq!(
            story(&[(1, a), (100, Input::Tick), (101, b)]),
            [Output::Reply(Err([B].into()))]
        );
        assert_eq!(
            story(&[(1, Input::Failed(A)), (2, Input::Answered(A)), (3, b)]),
            [Output::Reply(Err([A].into()))]
        );
        assert_eq!(
            story(&[(1, Input::StaleEpoch(TableEpoch(4))), (2, a), (3, b)]),
            [Output::Refetch(TableEpoch(4))]
        );
        let mut out = Vec::new();
        assert_eq!(
            ReadAll::start(&BTreeSet::new(), Millis(1), Millis(0), &mut out).wake_at(),
            None
        );
        assert_eq!(out, [Output::Reply(Ok(()))]);
    }

    #[test]
    fn each_owner_gets_only_the_records_that_it_lacks() {
        let element = |id, stamp| SetElement {
            stamp: Stamp::from_bits(stamp),
            id: RecordId([id; 32]),
            leaf: SetLeaf([id ^ u8::try_from(stamp).unwrap(); 16]),
        };
        let same = element(1, 1);
        let here = element(2, 5);
        let there = element(2, 6);
        let hint = element(3, 7);
        let held = [
            (A, [same, here].into()),
            (B, [same, there].into()),
            (C, [hint, same].into()),
        ]
        .into_iter()
        .collect();
        let repair = |to, of: SetElement, from| ReadRepair {
            to,
            id: of.id,
            from,
            leaf: of.leaf,
        };
        let expected = [
            repair(A, there, B),
            repair(A, hint, C),
            repair(B, here, A),
            repair(B, hint, C),
        ];
        assert_eq!(repairs(&[A, B], &held), expected.into());
    }
}
