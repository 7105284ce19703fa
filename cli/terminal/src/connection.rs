//! How a command reaches a node: the flags, the access key that they name, and the advice for what
//! goes wrong.

use crate::console::tell;
use crate::failure::CommandFailure;
pub use crate::failure::{MACHINE_HINT, VARIABLE, damaged_claims, refuse_damaged};
use crate::waiting::tell_of_notice;
use clap::Args;
use host::outside::{OutsideVariables, read_secret};
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Once};
use stemedb_client::{AccessKey, AnswerMark, NodeClient, WriteSession};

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
