//! Names the command that upgrades a database of an earlier release.

use crate::text::{harmless, shell_word};
use stemedb_client::NodeClient;

/// The command that activates format version 4 in the database behind `client`. It names that
/// database, so that it cannot act on another one that the user's environment points to.
pub fn activation_command(client: &NodeClient) -> String {
    let url = shell_word(client.url());
    harmless(&format!("stemedb node activate 4 --url {url}"))
}
