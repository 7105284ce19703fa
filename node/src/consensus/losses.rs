//! An operator accepts that records are lost, see [`crate::membership::losses`].

use crate::consensus::ConsensusMember;
use crate::consensus::entries::EntryChange;
use crate::membership::losses::entry_name;
use crate::membership::reports::has_finding;
use ::cluster::NodeId;
use ::cluster::findings::Code;
use api::database::ChangeError;
use api_types::admin::AcceptedLoss;

impl ConsensusMember {
    /// Refuses to replace a member that has reported records as lost: only that member knows of
    /// them, so its report would end with it.
    pub(super) fn must_hide_no_loss(&self, old: NodeId) -> Result<(), ChangeError> {
        let reports = &self.node.reports;
        let is_overdue = reports.last_says(old, |report| has_finding(report, Code::RecordsLost));
        let mut losses = self.node.losses().into_iter();
        match losses.find(|(node, _)| *node == old && is_overdue) {
            None => Ok(()),
            Some((_, loss)) => Err(ChangeError::Refused(format!(
                "node {old} lost at least {} records that no other node has supplied, and \
                 replacing it would hide that. Import a backup if you have one, and run `stemedb \
                 node repair --accept-loss` first: docs/runbooks/restore-from-backup.md",
                loss.records
            ))),
        }
    }

    /// Refuses to drain the member that reports an incomplete restore, since no other knows of it.
    pub(super) fn must_hide_no_restore_gaps(&self, node: NodeId) -> Result<(), ChangeError> {
        const CODE: Code = Code::RestoreIncomplete;
        let has_gaps = match node == self.node.id {
            true => (self.node.store.facts().noticed.iter()).any(|(it, _)| *it == CODE),
            false => (self.node.reports).last_says(node, |report| has_finding(report, CODE)),
        };
        match has_gaps {
            false => Ok(()),
            true => Err(ChangeError::Refused(format!(
                "node {node} was restored from incomplete backups, and draining it would hide \
                 that. First {}",
                CODE.remedy()
            ))),
        }
    }

    /// Records the operator's acceptance that the records now known to be lost are gone; later
    /// losses are not covered. Returns the accepted losses.
    ///
    /// # Errors
    ///
    /// [`ChangeError`] if a change is not committed or conflicts with another. Some losses may have
    /// been accepted anyway; retrying is harmless.
    pub(crate) async fn accept_losses(&self) -> Result<Vec<AcceptedLoss>, ChangeError> {
        let mut accepted = Vec::new();
        for (node, loss) in self.node.losses() {
            let name = entry_name(node);
            let before = self.node.control_state().entry(&name).map(<[u8]>::to_vec);
            let until = loss.until.to_bits().to_le_bytes().to_vec();
            if self.set_entry(name, before, Some(until)).await? == EntryChange::Overtaken {
                let why = "another operator accepted a loss of records at the same time: look at \
                    `stemedb status`";
                return Err(ChangeError::Refused(why.to_owned()));
            }
            accepted.push(AcceptedLoss {
                node_id: node.to_string(),
                records: loss.records,
            });
        }
        // No other node can supply the records of this node's missing segments.
        if self.node.lost_for_good().is_some() {
            self.node.store.give_up_missing_segments();
        }
        Ok(accepted)
    }
}
