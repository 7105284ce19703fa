//! The newest control state that this node knows: the members, and the partitions that each keeps.

use super::LocalNode;
use crate::store::state::ClockReport;
use ::cluster::control::ControlState;
use ::cluster::placement::PlacementTable;
use ::cluster::{NodeId, TableEpoch};
use model::Home;
use std::collections::BTreeSet;
use std::sync::Arc;

impl LocalNode {
    /// Adopts a control state if it is newer than the current one. A node never goes back to an
    /// earlier state.
    pub(crate) fn learn(&self, state: Arc<ControlState>) {
        let epoch = epoch_of(&state);
        self.newest.offer(state);
        // Members first: whoever sees the epoch finds the members of its table.
        self.know_members();
        self.credentials.learn(epoch);
        if let Some(version) = self.control_state().active_version() {
            self.credentials.activate(version);
        }
        if self.control_state().was_removed(self.id) {
            self.note_removed();
        }
        self.learn_addresses();
        if self.is_alone() {
            self.store.note_clock_word(ClockReport::Alone);
        }
    }

    /// Ensures that RPCs use the newest published placement table. Another thread may have
    /// published a state and been preempted before it updated the observers and credentials.
    pub(crate) fn finish_learning(&self) {
        if self.credentials.epoch() < self.epoch() {
            self.learn(self.control_state());
        }
    }

    /// Passes the current members to the transport, so that it accepts only their calls.
    pub(crate) fn know_members(&self) {
        let state = self.newest.borrow();
        if let Some(members) = state.members() {
            self.credentials.set_members(
                members
                    .iter()
                    .map(|(node, member)| (*node, member.key))
                    .collect(),
            );
            self.credentials.set_removed(state.removed().collect());
        }
    }

    /// Learns the addresses of members that gossip does not show yet, and their zones.
    pub(crate) fn learn_addresses(&self) {
        let state = self.control_state();
        let topology = &self.zones().topology;
        let view = self.view.borrow();
        for (node, member) in state.members().into_iter().flatten() {
            if *node != self.id && !view.alive.contains_key(node) {
                self.peers.set_address(*node, member.rpc);
            }
            (self.peers).set_in_other_zone(*node, topology.is_in_other_zone(*node));
        }
    }

    /// The newest control state that this node knows.
    pub(crate) fn control_state(&self) -> Arc<ControlState> {
        Arc::clone(&self.newest.borrow())
    }

    /// The epoch of the newest placement table.
    pub(crate) fn epoch(&self) -> TableEpoch {
        epoch_of(&self.newest.borrow())
    }

    /// The ids of all members.
    pub(crate) fn member_ids(&self) -> BTreeSet<NodeId> {
        self.newest
            .borrow()
            .members()
            .map(|members| members.keys().copied().collect())
            .unwrap_or_default()
    }

    /// Whether this node is being drained, and has not been removed yet.
    pub(crate) fn is_draining(&self) -> bool {
        self.removed.borrow().is_none()
            && self.newest.borrow().draining().any(|node| node == self.id)
    }

    /// Whether this node is the only member.
    pub(crate) fn is_alone(&self) -> bool {
        self.newest
            .borrow()
            .members()
            .is_some_and(|members| members.len() == 1 && members.contains_key(&self.id))
    }

    /// Returns the newest known assignment of partitions to nodes, or `None` if there is none yet.
    pub(crate) fn table(&self) -> Option<PlacementTable> {
        self.newest.borrow().table().cloned()
    }

    /// The newest placement table; waits until there is one.
    pub(crate) async fn first_table(&self) -> PlacementTable {
        let mut newest = self.newest.subscribe();
        loop {
            if let Some(table) = newest.borrow_and_update().table() {
                return table.clone();
            }
            if newest.changed().await.is_err() {
                std::future::pending().await
            }
        }
    }

    /// Waits until this node has a placement table of `epoch` or later. Never returns if `epoch` is
    /// `None`.
    pub(crate) async fn until_epoch(&self, epoch: Option<TableEpoch>) {
        if let Some(epoch) = epoch {
            let mut newest = self.newest.subscribe();
            let has_it = newest.wait_for(|state| epoch_of(state) >= epoch);
            if has_it.await.is_ok() {
                return;
            }
        }
        std::future::pending().await
    }

    /// Whether this node should store a partition under the newest table: because the table assigns
    /// it here, or because every node keeps a copy of [`Home::GLOBAL`].
    pub(crate) fn keeps(&self, home: Home) -> bool {
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::StaleEpochAccepted) {
            return true;
        }
        home == Home::GLOBAL || self.holds(home)
    }

    /// Whether the newest table assigns a partition to this node, as an owner or as a former owner
    /// whose handover is incomplete.
    pub(crate) fn holds(&self, home: Home) -> bool {
        self.newest
            .borrow()
            .table()
            .is_some_and(|table| table.holds(self.id, home))
    }
}

pub(crate) fn epoch_of(state: &ControlState) -> TableEpoch {
    state.table().map_or(TableEpoch(0), PlacementTable::epoch)
}
