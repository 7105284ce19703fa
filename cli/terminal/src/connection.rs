//! How a command reaches a node: the flags, the access key that they name, and the advice for what
//! goes wrong.

use crate::console::tell;
use crate::failure::CommandFailure;
use crate::waiting::tell_of_notice;
use clap::Args;
use host::outside::{OutsideVariables, read_secret};
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Once};
use stemedb_client::api_types::answer::CountedGap;
use stemedb_client::{
    AccessKey, AnswerMark, CertificateFault, ClientError, NodeClient, WriteSession,
};

/// The environment variable that holds the access key.
pub const VARIABLE: &str = "STEMEDB_ACCESS_KEY";
/// Advice for operators who have lost their access key.
pub const MACHINE_HINT: &str = "An operator on a node's machine needs no key: set \
                                       STEMEDB_DATA_DIR to the node's data folder, and unset \
                                       STEMEDB_ACCESS_KEY and STEMEDB_ACCESS_KEY_FILE";
/// The warning for an answer that is marked `may_be_incomplete`.
pub const INCOMPLETE: &str =
    "This may be incomplete: records are lost or out of reach; see `stemedb status`.";
/// The warning among `TableMeta::warnings` that repeats a client's [`AnswerMark::Stale`].
pub const STALE_TABLE: &str = "This may be stale.";

/// Which node to talk to.
#[derive(Clone, Debug, Args)]
pub struct NodeArguments {
    /// URL,… or ./folder
    // Needs a distinct clap id, because `source` has its own --url for the source's address.
    #[arg(
        id = "node_url",
        long = "url",
        alias = "node",
        global = true,
        value_name = "URL"
    )]
    #[arg(
        env = "STEMEDB_URL",
        hide_env_values = true,
        default_value = "http://127.0.0.1:18180"
    )]
    pub url: String,
    /// Admin listener
    #[arg(
        long,
        global = true,
        value_name = "URL",
        env = "STEMEDB_ADMIN_URL",
        hide_env_values = true
    )]
    #[arg(default_value = "http://127.0.0.1:18181")]
    pub admin_url: String,
    /// Where the two addresses come from.
    #[arg(skip)]
    pub origins: AddressOrigins,
    /// CA certificates (PEM) to trust, not the system's
    #[arg(
        long,
        global = true,
        value_name = "FILE",
        env = "STEMEDB_CA",
        hide_env_values = true
    )]
    pub ca: Option<PathBuf>,
    /// Access key file, else $STEMEDB_ACCESS_KEY
    #[arg(
        long = "access-key",
        global = true,
        value_name = "FILE",
        env = "STEMEDB_ACCESS_KEY_FILE",
        hide_env_values = true
    )]
    pub access_key_file: Option<PathBuf>,
}

/// Where the values of `--url` and `--admin-url` come from.
#[derive(Clone, Copy, Debug, Default)]
pub struct AddressOrigins {
    /// The origin of `--url`.
    pub url: AddressOrigin,
    /// The origin of `--admin-url`.
    pub admin: AddressOrigin,
}

/// Where an address comes from, from the least to the most deliberate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum AddressOrigin {
    /// The user gave no address.
    #[default]
    Default,
    /// The address is in an environment variable.
    Environment,
    /// The user typed the address on this command line.
    Flag,
}

impl NodeArguments {
    /// Creates a client for `url` without a key. It reports long waits and failovers, and warns
    /// about stale or incomplete responses.
    pub fn client(&self, url: &str) -> Result<NodeClient, CommandFailure> {
        // Each step of a command reads what the steps before it wrote.
        static SESSION: LazyLock<WriteSession> = LazyLock::new(WriteSession::default);
        let client = NodeClient::trusting(url, self.ca.as_deref())?;
        let client = client.on_mark(warn_once).on_notice(tell_of_notice);
        Ok(client.in_session(SESSION.clone()))
    }

    /// The key in the named file or in the environment, if there is one.
    pub fn named_key(&self) -> Result<Option<AccessKey>, CommandFailure> {
        let given = match &self.access_key_file {
            Some(file) => Some(read(file)?),
            None => OutsideVariables::of_process()
                .get(VARIABLE)
                .map(str::to_owned),
        };
        Ok(given.map(|text| text.parse()).transpose()?)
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

fn warn_once(mark: AnswerMark) {
    static LOSS: Once = Once::new();
    static STALE: Once = Once::new();
    match mark {
        AnswerMark::MayBeIncomplete => LOSS.call_once(|| tell(INCOMPLETE)),
        AnswerMark::Stale => STALE.call_once(|| {
            tell("Answers may be stale: a node lags or is cut off; see `stemedb status`.");
        }),
    }
}

fn read(file: &Path) -> Result<String, CommandFailure> {
    read_secret(file).map_err(|error| {
        CommandFailure::Usage(format!(
            "cannot read the access key in {}: {error}. {MACHINE_HINT}",
            file.display()
        ))
    })
}

#[test]
fn a_node_that_is_not_there_is_reported_with_the_next_step() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    drop(listener);
    let error = NodeClient::new(&url).unwrap().get("/v1/health", &[]);
    let failure = CommandFailure::from(error.unwrap_err());
    assert!(failure.to_string().contains("stemedb serve"), "{failure}");
    let failure = NodeClient::new("ftp://x").unwrap_err().into();
    assert!(matches!(failure, CommandFailure::Usage(_)));
}
