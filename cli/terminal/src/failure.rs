//! The failure of a command: a message that names the next step, and an exit code.
//!
//! Exit codes: 0 is success, 1 a failure (such as an unreachable node), 2 wrong usage, 3 refused
//! input, 4 a result that is incomplete, and 75 a node that must be restarted.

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
    /// The input was refused. Retrying with the same input will not help.
    #[error("{0}")]
    Refused(String),
    /// The command has done its work, but the result lacks data.
    #[error("{0}")]
    Incomplete(String),
    /// The node must be restarted, for work that it can only do at startup.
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

    /// The exit code. A broken output pipe counts as success.
    pub fn exit_code(&self) -> ExitCode {
        match self {
            Self::Output(error) if error.kind() == io::ErrorKind::BrokenPipe => ExitCode::SUCCESS,
            Self::Failed(_) | Self::Output(_) => ExitCode::from(1),
            Self::Usage(_) => ExitCode::from(2),
            Self::Refused(_) => ExitCode::from(3),
            Self::Incomplete(_) => ExitCode::from(4),
            Self::Restart(_) => ExitCode::from(75), // EX_TEMPFAIL of sysexits.h
        }
    }

    /// Whether to print the error message: always, except for a broken output pipe.
    pub fn is_worth_telling(&self) -> bool {
        !matches!(self, Self::Output(error) if error.kind() == io::ErrorKind::BrokenPipe)
    }
}
