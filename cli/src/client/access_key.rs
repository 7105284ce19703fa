//! Finds the access key that commands send.
//!
//! On a node's machine, a user who can read the node's key file needs no other key. Operators use
//! this to make the first key, and to get in after losing theirs.

use crate::failure::CommandFailure;
use api_types::access::AccessToken;
use node::settings::GivenFlags;
use node_transport::identity::NodeSecret;
use std::net::IpAddr;
use std::path::Path;
use storage::disk::StdDisk;

/// The variable with the key itself.
pub(crate) const VARIABLE: &str = "STEMEDB_ACCESS_KEY";
/// How operators get in who have no key any more.
pub(crate) const MACHINE_HINT: &str = "An operator on a node's machine needs no key: set \
                                       STEMEDB_DATA_DIR to the node's data folder, and unset \
                                       STEMEDB_ACCESS_KEY and STEMEDB_ACCESS_KEY_FILE";
/// The longest file with a key that is read, in bytes.
const FILE_BYTES_MAX: u64 = 4096;

/// What a command sends to say who it is of.
#[derive(Clone)]
pub struct AccessKey {
    token: String,
    /// Whether only the node on this machine takes it.
    pub(crate) is_local: bool,
}

impl std::fmt::Debug for AccessKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("AccessKey")
    }
}

impl AccessKey {
    /// The key for requests to `url`: that in a file or in the environment; else that of this
    /// machine, if the node is here and its key file can be read; else that with which somebody is
    /// logged in. `keys` is the folder of secret keys.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Usage`] if a file was named and has no key.
    pub fn find(
        file: Option<&Path>,
        url: &str,
        keys: &Path,
    ) -> Result<Option<Self>, CommandFailure> {
        if let Some(named) = Self::named(file)? {
            return Ok(Some(named));
        }
        // A machine without a node has no settings, and needs none.
        let loaded = is_here(url).then(|| crate::node::config::load(&GivenFlags::default()));
        let own = loaded.and_then(Result::ok);
        let own = own.and_then(|loaded| Self::of_machine(&loaded.settings.data_dir));
        Ok(own.or_else(|| crate::key::login::kept(keys, url)))
    }

    /// The key in a file or in the environment, if there is one.
    pub(crate) fn named(file: Option<&Path>) -> Result<Option<Self>, CommandFailure> {
        let given = match file {
            Some(file) => Some(read(file)?),
            None => std::env::var(VARIABLE).ok().filter(|text| !text.is_empty()),
        };
        let Some(text) = given else {
            return Ok(None);
        };
        let token = text.trim().to_owned();
        if AccessToken::parse(&token).is_none() {
            let what = "an access key begins with sdb_: `stemedb key add` makes one";
            return Err(CommandFailure::Usage(what.to_owned()));
        }
        let is_local = false;
        Ok(Some(Self { token, is_local }))
    }

    /// The key that a client sent to be passed on. Never a machine's: the node would take the
    /// client for an operator on its machine.
    pub(crate) fn of_client(token: &str) -> Option<Self> {
        matches!(AccessToken::parse(token)?, AccessToken::Key(..)).then(|| Self {
            token: token.to_owned(),
            is_local: false,
        })
    }

    /// The key with which somebody is logged in.
    pub(crate) fn of_login(token: String) -> Self {
        let is_local = false;
        Self { token, is_local }
    }

    /// The key that the node with this data folder takes on its own machine.
    pub fn of_machine(data_dir: &Path) -> Option<Self> {
        let secret = NodeSecret::load(&StdDisk, data_dir).ok()??;
        let token = AccessToken::Machine(secret.machine_secret()).print();
        let is_local = true;
        Some(Self { token, is_local })
    }

    /// As a header has it.
    pub(crate) fn header(&self) -> String {
        format!("Bearer {}", self.token)
    }
}

fn read(file: &Path) -> Result<String, CommandFailure> {
    use std::io::Read as _;
    let mut text = String::new();
    let opened = std::fs::File::open(file);
    opened
        .and_then(|file| file.take(FILE_BYTES_MAX).read_to_string(&mut text))
        .map_err(|error| {
            CommandFailure::Usage(format!(
                "cannot read the access key in {}: {error}. {MACHINE_HINT}",
                file.display()
            ))
        })?;
    Ok(text)
}

/// Whether a URL leads to this machine.
pub(crate) fn is_here(url: &str) -> bool {
    let Ok(address) = url.parse::<ureq::http::Uri>() else {
        return false;
    };
    let host = address.host().unwrap_or_default();
    let host = host.trim_start_matches('[').trim_end_matches(']');
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_node_on_this_machine_gets_its_own_secret() {
        for here in ["http://127.0.0.1:1", "https://localhost", "http://[::1]:9/"] {
            assert!(is_here(here), "{here}");
        }
        for elsewhere in ["http://10.0.0.1", "http://localhost.example.com", "x", ""] {
            assert!(!is_here(elsewhere), "{elsewhere}");
        }
    }
}
