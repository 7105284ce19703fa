//! The failure of a command: a message that names the next step, and an exit code.
//!
//! 0 is success, 1 a failure (no node reached, or an error on the way), 2 wrong usage, 3 refused
//! input, 75 a node that is to be started again.

use std::error::Error;
use std::io;
use std::process::ExitCode;

/// Why a command did not succeed.
#[derive(Debug, thiserror::Error)]
pub enum CommandFailure {
    /// The command failed: no node, a fault, a file that cannot be written. Trying again may help.
    #[error("{0}")]
    Failed(String),
    /// The command line or the settings are wrong.
    #[error("{0}")]
    Usage(String),
    /// The input was refused. Unchanged, it will always be refused.
    #[error("{0}")]
    Refused(String),
    /// A node has work that it can only do at its start.
    #[error("{0}")]
    Restart(String),
    /// The output could not be written.
    #[error("cannot write the output")]
    Output(#[from] io::Error),
}

impl CommandFailure {
    /// A failure of `what`, with the error and all its causes in one line.
    pub fn of(what: impl std::fmt::Display, error: &dyn Error) -> Self {
        Self::Failed(format!("{what}: {}", host::chain(error)))
    }

    /// The exit code; success if only the reader of the output went away.
    pub fn exit_code(&self) -> ExitCode {
        match self {
            Self::Output(error) if error.kind() == io::ErrorKind::BrokenPipe => ExitCode::SUCCESS,
            Self::Failed(_) | Self::Output(_) => ExitCode::from(1),
            Self::Usage(_) => ExitCode::from(2),
            Self::Refused(_) => ExitCode::from(3),
            Self::Restart(_) => ExitCode::from(75), // EX_TEMPFAIL of sysexits.h
        }
    }

    /// Whether to print a message: always, unless only the reader of the output went away.
    pub fn is_worth_telling(&self) -> bool {
        !matches!(self, Self::Output(error) if error.kind() == io::ErrorKind::BrokenPipe)
    }
}
