//! Errors from running a node or from working on its data folder.

use std::error::Error;
use std::fmt::Display;

/// A message for the operator that names the next step.
#[derive(Debug, thiserror::Error)]
pub enum NodeFailure {
    /// A fault, such as a file that cannot be written. Trying again may help.
    #[error("{0}")]
    Failed(String),
    /// The settings are wrong.
    #[error("{0}")]
    Usage(String),
    /// The operation was refused. Retrying it unchanged will not help.
    #[error("{0}")]
    Refused(String),
    /// The node must restart, for work that it can only do at startup.
    #[error("{0}")]
    Restart(String),
}

impl NodeFailure {
    /// A failure of `what`, with the error and all its causes in one line.
    pub(crate) fn of(what: impl Display, error: &dyn Error) -> Self {
        Self::Failed(format!("{what}: {}", host::chain(error)))
    }
}
