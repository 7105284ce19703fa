//! Configuration that the platform gives a process: environment variables, secrets, proxies and
//! certificate authorities.
//!
//! All clients of external servers (those that are not nodes) are configured here. Errors never
//! include a variable's value, which may be a secret.

mod files;
mod proxy;
mod variables;

pub use files::{AuthorityBundle, read_secret};
pub use proxy::ProxyRule;
pub use variables::OutsideVariables;

use std::io;
use std::path::PathBuf;

/// Why a client cannot be set up. Correct the variable or the file.
#[derive(Debug, thiserror::Error)]
pub enum OutsideError {
    /// A variable has a value of the wrong form.
    #[error("{name} is not {expected}")]
    Malformed {
        /// The name of the invalid environment variable.
        name: String,
        /// A description of the expected format.
        expected: &'static str,
    },
    /// A file of certificate authorities cannot be used.
    #[error("{name}: cannot use {path}")]
    Authorities {
        /// The variable or flag that names the file.
        name: String,
        /// The path of the file that could not be used.
        path: PathBuf,
        /// The error from reading or parsing the file.
        source: io::Error,
    },
    /// The HTTP library rejected the configuration.
    #[error("cannot set up an HTTP client")]
    Client(#[source] reqwest::Error),
}

impl OutsideError {
    /// Creates the error for a variable `name` that does not have the `expected` format.
    pub fn malformed(name: &str, expected: &'static str) -> Self {
        let name = name.to_owned();
        Self::Malformed { name, expected }
    }
}
