//! What a platform hands to a process: variables, secrets, proxies and certificate authorities.
//!
//! Every client of a server that is not a node is set up from here. No error repeats the value of a
//! variable, which may be a secret.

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
        /// The variable.
        name: String,
        /// The form that it must have.
        expected: &'static str,
    },
    /// A file of certificate authorities cannot be used.
    #[error("{name}: cannot use {path}")]
    Authorities {
        /// The variable or flag that names the file.
        name: String,
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        source: io::Error,
    },
    /// The HTTP library refuses.
    #[error("cannot set up an HTTP client")]
    Client(#[source] reqwest::Error),
}

impl OutsideError {
    /// The variable `name` is not what is `expected`.
    pub fn malformed(name: &str, expected: &'static str) -> Self {
        let name = name.to_owned();
        Self::Malformed { name, expected }
    }
}
