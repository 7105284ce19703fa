//! Why the control plane of this node stopped.
//!
//! openraft stops permanently at the first storage error and keeps only its message. This module
//! preserves the typed error.

use super::types::StorageError;
use super::wire::WireError;
use node_world::BrokenWork;
use openraft::error::Fatal;
use openraft::{AnyError, ErrorSubject, ErrorVerb, StorageIOError};
use std::sync::{Arc, OnceLock};
use storage::control::ControlLogError;

/// Why the control plane of this node has stopped.
#[derive(Debug, thiserror::Error)]
pub enum ControlFailure {
    /// The control log could not be written or read; [`ControlLogError`] says what to do. If the
    /// disk is full, start the control plane again once there is room. Otherwise stop the node.
    #[error("the control log failed")]
    Log(#[source] ControlLogError),
    /// The control log has contents that this release does not understand. Upgrade the node.
    #[error("the control log has data that this release cannot read: upgrade the node")]
    Kept(#[source] WireError),
    /// The cluster uses a command or a state that this release does not understand. Upgrade the
    /// node.
    #[error("the cluster is ahead of this release: upgrade the node")]
    Ahead(#[source] cluster::WireError),
    /// Work on the control log panicked. Stop the node.
    #[error("a control log task panicked")]
    Broken(#[source] BrokenWork),
    /// openraft panicked. Stop the node.
    #[error("the control plane panicked")]
    Panicked,
}

/// Holds the first failure of the control plane. Clones share it.
#[derive(Clone, Debug, Default)]
pub(super) struct FirstFailure(Arc<OnceLock<Arc<ControlFailure>>>);

impl FirstFailure {
    /// Records the failure if it is the first, and converts it to an openraft error.
    pub(super) fn note(
        &self,
        subject: ErrorSubject<u64>,
        verb: ErrorVerb,
        failure: ControlFailure,
    ) -> StorageError {
        let error = StorageIOError::new(subject, verb, AnyError::new(&failure));
        self.0.get_or_init(|| Arc::new(failure));
        StorageError::IO { source: error }
    }

    /// Returns the recorded failure that caused a fatal openraft error, or `Panicked` if none was
    /// recorded.
    pub(super) fn cause(&self, fatal: &Fatal<u64>) -> Arc<ControlFailure> {
        self.0.get().cloned().unwrap_or_else(|| {
            tracing::error!(%fatal, "the control plane stopped");
            Arc::new(ControlFailure::Panicked)
        })
    }
}
