//! Named entries of the control plane: decisions of operators that are neither settings nor
//! rulings. See [`cluster::control`].

use crate::consensus::ConsensusMember;
use ::cluster::control::{
    CommandOutcome, CommandRefusal, ControlCommand, ENROLMENT_ENTRIES, ENTRIES_SINCE,
    LIFELONG_SINCE,
};
use ::cluster::timing::DECISION_KNOWN_DEADLINE;
use api::database::ChangeError;
use api_types::admin::MembershipChange;
use host::lock;
use node_raft::KeptControlLog;
use std::sync::Arc;

/// The outcome of a compare-and-set on a control-plane entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EntryChange {
    /// The change was committed.
    Made,
    /// The entry was changed concurrently. Read it again and retry.
    Overtaken,
}

impl ConsensusMember {
    /// Remembers the last `SetEntry` command after the log's commit index. It may have been
    /// committed, since a crash can lose the newest commit index.
    pub(super) fn note_undecided_entries(&self, kept: &KeptControlLog) {
        let newest_first = kept.entries.iter().rev();
        let mut undecided = newest_first.take_while(|(index, _)| Some(**index) > kept.committed);
        let last = undecided
            .find(|(_, entry)| matches!(entry.command, Some(ControlCommand::SetEntry { .. })));
        *lock(&self.undecided_entry) = last.map(|(index, _)| *index);
    }

    /// Whether this node's state may lack a named entry that it helped to commit before it
    /// restarted. Becomes false once a leader has had that entry applied or discarded.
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

    /// Activates the format version that introduced named entries and agent admission rulings,
    /// unless it is already active.
    ///
    /// # Errors
    ///
    /// [`ChangeError`] if a member does not support that version, or the change is not committed.
    pub(super) async fn activate_entries(&self) -> Result<(), ChangeError> {
        if self.node.control_state().active_version() < Some(ENTRIES_SINCE) {
            let activate = MembershipChange::Activate(ENTRIES_SINCE.0);
            Box::pin(self.change(activate, false)).await?;
        }
        Ok(())
    }

    /// Says how an operator can make room for entries.
    pub(crate) fn room_remedy(&self) -> String {
        let state = self.node.control_state();
        match state.entries(ENROLMENT_ENTRIES).next() {
            Some(_) => format!(
                "run `stemedb node activate {LIFELONG_SINCE}`, after which enrolled agents take \
                 none of it"
            ),
            None => "revoke the access keys that are no longer needed".to_owned(),
        }
    }

    /// Atomically changes an entry from `before` to `value`. `None` means that the entry is absent.
    ///
    /// The first call activates the format version that introduced entries, if all members support
    /// it.
    ///
    /// # Errors
    ///
    /// [`ChangeError`] if the change is refused or not committed. Without a leader, it may still be
    /// committed later; retrying is harmless.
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
            CommandOutcome::Refused(refusal @ CommandRefusal::Room) => {
                let remedy = self.room_remedy();
                return Err(ChangeError::Refused(format!("{refusal}: {remedy}")));
            }
            CommandOutcome::Refused(refusal) => {
                return Err(ChangeError::Refused(refusal.to_string()));
            }
        }
        let mut newest = self.node.control_states();
        let known = newest.wait_for(|state| state.has_done(&command));
        tokio::time::timeout(DECISION_KNOWN_DEADLINE, known)
            .await
            .ok(); // the change is committed even on timeout
        Ok(EntryChange::Made)
    }
}
