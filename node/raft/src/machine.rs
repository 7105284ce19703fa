//! Raft's state machine: it applies commands to [`ControlState`], and saves and loads snapshots.
//!
//! The state lives in memory. On startup it is rebuilt from the last snapshot and the entries known
//! to be committed.

use super::failure::{ControlFailure, FirstFailure};
use super::store::{ControlStore, SnapshotKeeper};
use super::types::{Entry, LogId, SnapshotMeta, StorageError, StoredMembership, Types};
use cluster::control::{CommandOutcome, ControlCommand, ControlState};
use openraft::storage::{RaftSnapshotBuilder, RaftStateMachine, Snapshot};
use openraft::{EntryPayload, ErrorSubject, ErrorVerb, OptionalSend};
use std::io::Cursor;
use std::sync::Arc;
use storage::control::ControlSnapshot as KeptSnapshot;
use tokio::sync::watch;

/// Applies committed Raft entries to the control state, and publishes the result.
#[derive(Debug)]
pub(super) struct ControlStateMachine {
    store: ControlStore,
    snapshots: SnapshotKeeper,
    failures: FirstFailure,
    state: watch::Sender<Arc<ControlState>>,
    applied: Option<LogId>,
    membership: StoredMembership,
}

/// Builds a snapshot of the state as it was when the builder was created.
#[derive(Debug)]
pub(super) struct StateSnapshotBuilder {
    snapshots: SnapshotKeeper,
    state: Arc<ControlState>,
    meta: SnapshotMeta,
}

impl ControlStateMachine {
    /// Starts with the state of the last snapshot. `state` publishes every change.
    ///
    /// # Errors
    ///
    /// [`StorageError`] if there is a snapshot and it cannot be read.
    pub(super) async fn open(
        store: ControlStore,
        snapshots: SnapshotKeeper,
        failures: FirstFailure,
        state: watch::Sender<Arc<ControlState>>,
    ) -> Result<Self, StorageError> {
        let membership = StoredMembership::default();
        let mut machine = Self {
            store,
            snapshots,
            failures,
            state,
            applied: None,
            membership,
        };
        if let Some(kept) = machine.kept_snapshot().await? {
            let meta = machine
                .store
                .decode(ErrorSubject::Snapshot(None), &kept.about)?;
            let (state, _) = machine.decode(kept.state).await?;
            machine.take_over(&meta, state);
        }
        Ok(machine)
    }

    async fn kept_snapshot(&self) -> Result<Option<KeptSnapshot>, StorageError> {
        self.store
            .with(ErrorSubject::Snapshot(None), ErrorVerb::Read, |log| {
                Ok(log.held().snapshot().cloned())
            })
            .await
    }

    /// Decodes the state of a snapshot, and hands its bytes back.
    async fn decode(&self, bytes: Vec<u8>) -> Result<(ControlState, Vec<u8>), StorageError> {
        let decode = move || ControlState::decode(&bytes).map(|state| (state, bytes));
        let decoded = self.snapshots.convert(decode).await?;
        decoded.map_err(|error| self.ahead(error))
    }

    /// Replaces the state by that of a snapshot.
    fn take_over(&mut self, meta: &SnapshotMeta, state: ControlState) {
        self.applied = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        self.state.send_replace(Arc::new(state));
    }

    fn ahead(&self, error: cluster::WireError) -> StorageError {
        self.failures.note(
            ErrorSubject::StateMachine,
            ErrorVerb::Read,
            ControlFailure::Ahead(error),
        )
    }
}

impl RaftStateMachine<Types> for ControlStateMachine {
    type SnapshotBuilder = StateSnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), StorageError> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Option<CommandOutcome>>, StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut state = ControlState::clone(&self.state.borrow());
        let mut outcomes = Vec::new();
        for entry in entries {
            self.applied = Some(entry.log_id);
            outcomes.push(match entry.payload {
                EntryPayload::Blank => None,
                EntryPayload::Normal(command) => {
                    let command =
                        ControlCommand::decode(&command).map_err(|error| self.ahead(error))?;
                    Some(state.apply(&command))
                }
                EntryPayload::Membership(members) => {
                    self.membership = StoredMembership::new(Some(entry.log_id), members);
                    None
                }
            });
        }
        if outcomes.iter().any(Option::is_some) {
            self.state.send_replace(Arc::new(state));
        }
        Ok(outcomes)
    }

    async fn get_snapshot_builder(&mut self) -> StateSnapshotBuilder {
        let last_membership = self.membership.clone();
        let snapshot_id = self
            .applied
            .map_or_else(String::new, |applied| applied.to_string());
        let meta = SnapshotMeta {
            last_log_id: self.applied,
            last_membership,
            snapshot_id,
        };
        StateSnapshotBuilder {
            snapshots: self.snapshots.clone(),
            state: Arc::clone(&self.state.borrow()),
            meta,
        }
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>, StorageError> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> Result<(), StorageError> {
        let (state, bytes) = self.decode(snapshot.into_inner()).await?;
        self.snapshots.keep(meta, bytes).await?;
        self.take_over(meta, state);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<Types>>, StorageError> {
        let Some(kept) = self.kept_snapshot().await? else {
            return Ok(None);
        };
        let meta = self
            .store
            .decode(ErrorSubject::Snapshot(None), &kept.about)?;
        Ok(Some(Snapshot {
            meta,
            snapshot: Box::new(Cursor::new(kept.state)),
        }))
    }
}

impl RaftSnapshotBuilder<Types> for StateSnapshotBuilder {
    async fn build_snapshot(&mut self) -> Result<Snapshot<Types>, StorageError> {
        let state = Arc::clone(&self.state);
        let state = self.snapshots.convert(move || state.encode()).await?;
        self.snapshots.keep(&self.meta, state.clone()).await?;
        Ok(Snapshot {
            meta: self.meta.clone(),
            snapshot: Box::new(Cursor::new(state)),
        })
    }
}
