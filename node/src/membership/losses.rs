//! The records that members have lost and not got back, and the answers that may lack them.
//!
//! Each member detects its own losses ([`crate::store::loss_watch`]) and reports them. An operator
//! accepts a loss with the control-plane entry `loss/NODE`, which holds the loss's stamp.

use crate::membership::LocalNode;
use crate::store::loss_watch::{LossDecisions, OwnLoss};
use ::cluster::NodeId;
use ::cluster::control::ControlState;
use ::cluster::placement::homes;
use model::{Home, Stamp};
use proto::RecordLoss;
use std::sync::Arc;

/// The name of the entry that says which losses of a node are accepted.
pub(crate) fn entry_name(node: NodeId) -> String {
    format!("loss/{node}")
}

impl LocalNode {
    /// The records that this node has lost, unless it is out of service. It then neither fetches
    /// nor serves records, so what it lacks says nothing about the cluster.
    pub(crate) fn own_loss(&self) -> Option<Arc<OwnLoss>> {
        let loss = self.store.damaged().loss();
        loss.filter(|_| self.out_of_service().is_none())
    }

    /// Returns the members' losses that no operator has accepted. For a member that is down, its
    /// last report is used.
    pub(crate) fn losses(&self) -> Vec<(NodeId, RecordLoss)> {
        let mut losses = self.reports.losses();
        losses.retain(|(node, _)| *node != self.id);
        losses.extend(self.own_loss().map(|own| (self.id, own.loss.clone())));
        if !losses.is_empty() {
            let state = self.control_state();
            let is_member = |node| state.members().is_some_and(|all| all.contains_key(&node));
            losses.retain(|(node, loss)| {
                is_member(*node) && Some(loss.until) > accepted(&state, *node)
            });
        }
        losses
    }

    /// Whether an answer that reads the partitions selected by `reads` may lack lost records. Every
    /// answer reads the global partition.
    pub(crate) fn may_lack_records(&self, reads: impl Fn(Home) -> bool) -> bool {
        let losses = self.losses();
        let mut homes = losses.iter().flat_map(|(_, loss)| &loss.homes);
        homes.any(|home| *home == Home::GLOBAL || reads(*home))
    }

    /// Describes this node's unaccepted loss, once recovery of the records is overdue.
    pub(crate) fn overdue_loss(&self) -> Option<String> {
        let own = self.own_loss().filter(|own| own.is_overdue)?;
        let is_open = Some(own.loss.until) > accepted(&self.control_state(), self.id);
        // The node cannot tell its own past from what a copy of it has stored in its backups.
        let doubt = match self.settings.makes_backups {
            true => {
                ". If a copy of its data folder made backups in its place, they may be the copy's"
            }
            false => "",
        };
        is_open.then(|| {
            format!(
                "node {} lost at least {} records in {} partitions because a part of its log is \
                 gone, and no other node has supplied copies{doubt}",
                self.id,
                own.loss.records,
                own.loss.homes.len()
            )
        })
    }

    /// Keeps telling the store which lost records to disregard: those whose loss an operator
    /// accepted, and those in partitions that this node no longer holds.
    pub(crate) async fn follow_loss_decisions(self: Arc<Self>) {
        let mut states = self.control_states();
        loop {
            let state = Arc::clone(&states.borrow_and_update());
            if let Some(table) = state.table() {
                let is_kept = |home: &Home| *home == Home::GLOBAL || table.holds(self.id, *home);
                self.store.damaged().set_decisions(LossDecisions {
                    kept: homes().filter(is_kept).collect(),
                    accepted: accepted(&state, self.id),
                });
            }
            if states.changed().await.is_err() {
                return;
            }
        }
    }
}

/// Returns the stamp up to which a node's losses are accepted, if any are.
fn accepted(state: &ControlState, node: NodeId) -> Option<Stamp> {
    let bits = state.entry(&entry_name(node))?.try_into().ok()?;
    Some(Stamp::from_bits(u64::from_le_bytes(bits)))
}
