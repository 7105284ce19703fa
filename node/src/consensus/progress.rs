//! The members' progress that the leader waits for before its next step: partitions that have
//! arrived, and nodes that have nothing left to hand over.
//!
//! It decides nothing; the steps are those of [`cluster::control::ControlState::next`].

use ::cluster::control::ControlState;
use ::cluster::placement::PlacementTable;
use ::cluster::{NodeId, TableEpoch};
use host::lock;
use model::Home;
use proto::{NodeReport, RecordLoss};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

/// The last progress that each member reported.
#[derive(Debug, Default)]
pub(crate) struct MemberProgress(Mutex<BTreeMap<NodeId, ReportedProgress>>);

/// A member's rebalancing progress under the placement table of `epoch`.
#[derive(Debug)]
pub(crate) struct ReportedProgress {
    pub(crate) epoch: TableEpoch,
    pub(crate) taken: BTreeSet<Home>,
    pub(crate) can_leave: bool,
}

impl From<&NodeReport> for ReportedProgress {
    fn from(report: &NodeReport) -> Self {
        Self {
            epoch: TableEpoch(report.epoch),
            taken: report.taken.clone(),
            can_leave: report.can_leave,
        }
    }
}

impl MemberProgress {
    /// Stores a member's latest progress: which partitions it has copied, and whether it can leave.
    pub(crate) fn note(&self, node: NodeId, reported: ReportedProgress) {
        lock(&self.0).insert(node, reported);
    }

    /// The partitions in transit that all their owners have copied from every holder, under the
    /// placement table of `state`.
    ///
    /// Only a node that holds a partition reports its `losses` there. So the partition does not
    /// leave that node until the records are back, or an operator has accepted their loss.
    pub(crate) fn taken(
        &self,
        state: &ControlState,
        losses: &[(NodeId, RecordLoss)],
    ) -> BTreeSet<Home> {
        let reported = lock(&self.0);
        let Some(table) = state.table() else {
            return BTreeSet::new();
        };
        let has = |home: &Home, node: &NodeId| {
            reported.get(node).is_some_and(|reported| {
                reported.epoch == table.epoch() && reported.taken.contains(home)
            })
        };
        let is_taken = |home: &&Home| table.owners(**home).iter().all(|owner| has(home, owner));
        let hides_a_loss = |home: &Home| {
            let mut lacking = losses.iter().filter(|(_, loss)| loss.homes.contains(home));
            lacking.any(|(node, _)| table.holds(*node, *home) && !table.owns(*node, *home))
        };
        let taken = table.moves().keys().filter(is_taken).copied();
        taken.filter(|home| !hides_a_loss(home)).collect()
    }

    /// The members that use the placement table of `state`.
    pub(crate) fn there(&self, state: &ControlState) -> BTreeSet<NodeId> {
        self.of(state, |_| true)
    }

    /// The members that use the placement table of `state`, hold no records for others and accept
    /// no more.
    pub(crate) fn empty(&self, state: &ControlState) -> BTreeSet<NodeId> {
        self.of(state, |reported| reported.can_leave)
    }

    fn of(
        &self,
        state: &ControlState,
        holds: impl Fn(&ReportedProgress) -> bool,
    ) -> BTreeSet<NodeId> {
        let reported = lock(&self.0);
        let epoch = state.table().map(PlacementTable::epoch);
        let current = reported
            .iter()
            .filter(|(_, reported)| Some(reported.epoch) == epoch && holds(reported));
        current.map(|(node, _)| *node).collect()
    }
}
