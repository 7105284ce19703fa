//! Named entries of the control plane: decisions of operators that are neither settings nor
//! rulings. See [`cluster::control`].

use crate::consensus::ConsensusMember;
use ::cluster::control::{CommandOutcome, CommandRefusal, ControlCommand, ENTRIES_SINCE};
use ::cluster::timing::DECISION_KNOWN_DEADLINE;
use api::database::ChangeError;
use api_types::admin::MembershipChange;
use host::lock;
use node_raft::KeptControlLog;
use std::sync::Arc;

/// What became of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EntryChange {
    /// It is made, and this node knows it.
    Made,
    /// Somebody else changed the entry first: look at it, and decide again.
    Overtaken,
}

impl ConsensusMember {
    /// Notes the entries that a log has beyond its state. A crash can take the knowledge that they
    /// were decided.
    pub(super) fn note_undecided_entries(&self, kept: &KeptControlLog) {
        let newest_first = kept.entries.iter().rev();
        let mut undecided = newest_first.take_while(|(index, _)| Some(**index) > kept.committed);
        let last = undecided
            .find(|(_, entry)| matches!(entry.command, Some(ControlCommand::SetEntry { .. })));
        *lock(&self.undecided_entry) = last.map(|(index, _)| *index);
    }

    /// Whether this node's state may lack an entry that was decided before its start, with its own
    /// vote. That ends when a leader has had the entry applied or dropped.
    pub(crate) fn has_undecided_entry(&self) -> bool {
        let Some(index) = *lock(&self.undecided_entry) else {
            return false;
        };
        let Some(control) = self.control() else {
            return true;
        };
        let raft = control.metrics();
        if raft.leader.is_none() || raft.applied_index < raft.last_index.min(Some(index)) {
            return true;
        }
        let applied = Arc::clone(&control.state().borrow());
        self.node.learn(applied);
        *lock(&self.undecided_entry) = None;
        false
    }

    /// Makes the version active that brought entries, and rulings on whose word counts, if it is
    /// not yet.
    ///
    /// # Errors
    ///
    /// [`ChangeError`], for one if a member does not speak it.
    pub(super) async fn activate_entries(&self) -> Result<(), ChangeError> {
        if self.node.control_state().active_version() < Some(ENTRIES_SINCE) {
            let activate = MembershipChange::Activate(ENTRIES_SINCE.0);
            Box::pin(self.change(activate, false)).await?;
        }
        Ok(())
    }

    /// Changes an entry from the value that was seen to another one; `None` stands for no entry.
    ///
    /// The first entry makes the version active that brought them, if all members speak it.
    ///
    /// # Errors
    ///
    /// [`ChangeError`]. Without a leader, the change may still be made later; asking again is
    /// harmless.
    pub(crate) async fn set_entry(
        &self,
        name: String,
        before: Option<Vec<u8>>,
        value: Option<Vec<u8>>,
    ) -> Result<EntryChange, ChangeError> {
        self.activate_entries().await?;
        let command = ControlCommand::SetEntry {
            name,
            before,
            value,
        };
        match self
            .carry_out_in_time(&command)
            .await
            .map_err(ChangeError::Read)?
        {
            CommandOutcome::Changed | CommandOutcome::Unchanged => {}
            CommandOutcome::Refused(CommandRefusal::Overtaken) => {
                return Ok(EntryChange::Overtaken);
            }
            CommandOutcome::Refused(refusal) => {
                return Err(ChangeError::Refused(refusal.to_string()));
            }
        }
        let mut newest = self.node.control_states();
        let known = newest.wait_for(|state| state.has_done(&command));
        tokio::time::timeout(DECISION_KNOWN_DEADLINE, known)
            .await
            .ok(); // it is decided anyway
        Ok(EntryChange::Made)
    }
}
