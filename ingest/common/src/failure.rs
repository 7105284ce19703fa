//! The failure of a command: a message that names the next step, and an exit code.
//!
//! Exit codes: 0 is success, 1 a failure (such as an unreachable node), 2 wrong usage, 3 refused
//! input, 4 a result that is incomplete, and 75 a node that must be restarted.

use std::error::Error;
use std::io;
use std::process::ExitCode;
use stemedb_client::api_types::answer::CountedGap;
use stemedb_client::{CertificateFault, ClientError, EmbeddingError};

/// The environment variable that holds the access key.
pub const VARIABLE: &str = "STEMEDB_ACCESS_KEY";
/// Advice for operators who have lost their access key.
pub const MACHINE_HINT: &str = "An operator on a node's machine needs no key: set \
                                       STEMEDB_DATA_DIR to the node's data folder, and unset \
                                       STEMEDB_ACCESS_KEY and STEMEDB_ACCESS_KEY_FILE";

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

/// Fails if a list omits damaged claims, for commands that would act on their absence.
pub fn refuse_damaged(gaps: &[CountedGap]) -> Result<(), CommandFailure> {
    let damaged = gaps.iter().find(|gap| gap.reason == "damaged");
    damaged.map_or(Ok(()), |_| Err(damaged_claims()))
}

/// The failure of a command that needs claims which the node cannot read.
pub fn damaged_claims() -> CommandFailure {
    let why = "this change depends on claims that are damaged; see `stemedb status`";
    CommandFailure::Failed(why.to_owned())
}

impl From<ClientError> for CommandFailure {
    fn from(error: ClientError) -> Self {
        let message = host::chain(&error);
        match &error {
            ClientError::UnknownScheme { .. } => {
                Self::Usage(format!("{message}; --url also takes a folder, like ./db"))
            }
            ClientError::MalformedKey => {
                Self::Usage(format!("{message}: `stemedb key add` makes one"))
            }
            ClientError::AuthorityFile { file, source } => {
                Self::Usage(format!("--ca {}: {source}", file.display()))
            }
            ClientError::NoSystemAuthorities(source) => {
                Self::of(format!("{error}: pass a CA file with --ca"), &**source)
            }
            ClientError::NoListener { .. } => Self::Failed(format!(
                "{message}: is a node running? Start one with `stemedb serve`, or name another \
                 with --url or --admin-url. A folder, like --url ./db, needs no server"
            )),
            ClientError::UnknownHost { .. } => {
                Self::Failed(format!("{error}; name another with --url or --admin-url"))
            }
            ClientError::Untrusted { fault, .. } => {
                Self::Failed(format!("{message}. {}", remedy(*fault)))
            }
            ClientError::Problem { status: 401, .. } => Self::Refused(format!(
                "{message}. Name a key with --access-key, or in {VARIABLE}. {MACHINE_HINT}"
            )),
            ClientError::AmbiguousPeriod { .. } | ClientError::InvalidAct(_) => {
                Self::Refused(message)
            }
            ClientError::Problem { .. } if error.is_refusal() => Self::Refused(message),
            ClientError::NotUnderstood(source) => Self::Failed(format!(
                "{error} ({source}): does the node run another release? Try --json"
            )),
            ClientError::Problem { .. }
            | ClientError::MalformedUrl { .. }
            | ClientError::MalformedRequest(_)
            | ClientError::WrongDrafts(_)
            | ClientError::ActStalled
            | ClientError::Setup(_)
            | ClientError::NoAnswer { .. }
            | ClientError::NotJson(_)
            | ClientError::FeedBroken { .. }
            | ClientError::FeedEnded => Self::Failed(message),
        }
    }
}

impl From<EmbeddingError> for CommandFailure {
    fn from(error: EmbeddingError) -> Self {
        match matches!(error, EmbeddingError::Invalid(_)) {
            true => Self::Usage(error.to_string()),
            false => Self::Failed(host::chain(&error)),
        }
    }
}

fn remedy(fault: CertificateFault) -> &'static str {
    match fault {
        CertificateFault::OtherName => {
            "Use a host name that the certificate lists; at 127.0.0.1, passing its CA with --ca \
             is enough"
        }
        CertificateFault::Expired => "Renew its certificate",
        CertificateFault::OfAnAuthority => {
            "The server presents a CA certificate as its own: create a server certificate with \
             `openssl req -x509 -addext basicConstraints=critical,CA:FALSE`"
        }
        CertificateFault::Unverified => "Does --ca name the authority that signed its certificate?",
    }
}
