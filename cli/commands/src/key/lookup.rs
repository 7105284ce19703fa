//! Finds the access key that commands send.
//!
//! On a node's machine, a user who can read the node's key file needs no other key. Operators use
//! this to make the first key, and to get in after losing theirs.

use node::settings::GivenFlags;
use node_transport::identity::NodeSecret;
use std::net::IpAddr;
use std::path::Path;
use stemedb_client::AccessKey;
use storage::disk::StdDisk;
use terminal::connection::NodeArguments;
use terminal::failure::CommandFailure;

/// Finds the access key for requests to `url`. It tries a key given by flag or environment
/// variable, then the machine key of a local node, then a login stored in the key folder `keys`.
pub(crate) fn find_key(
    at: &NodeArguments,
    url: &str,
    keys: &Path,
) -> Result<Option<AccessKey>, CommandFailure> {
    if let Some(named) = at.named_key()? {
        return Ok(Some(named));
    }
    // Errors are ignored: a machine without a node has no settings, and needs none.
    let loaded = is_here(url).then(|| crate::node::config::load_quietly(&GivenFlags::default()));
    let own = loaded.and_then(Result::ok);
    let own = own.and_then(|loaded| machine_key(&loaded.settings.data_dir));
    Ok(own.or_else(|| super::login::kept(keys, url)))
}

/// Reads the machine key from a node's data folder: an access key that only that node accepts, on
/// its own machine. `None` if it cannot be read.
pub fn machine_key(data_dir: &Path) -> Option<AccessKey> {
    let secret = NodeSecret::load(&StdDisk, data_dir).ok()??;
    Some(AccessKey::of_machine(secret.machine_secret()))
}

/// Whether a URL's host is `localhost` or a loopback address.
pub(crate) fn is_here(url: &str) -> bool {
    let Ok(address) = url.parse::<hyper::Uri>() else {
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
