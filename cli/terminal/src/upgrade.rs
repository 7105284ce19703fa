//! Names the command that upgrades a database of an earlier release.

use crate::text::{harmless, shell_word};
use stemedb_client::NodeClient;

/// The command that activates format version 4 in the database behind `client`. For a data folder
/// it names the folder; for a cluster, the operator's own settings name the admin listener.
pub fn activation_command(client: &NodeClient) -> String {
    let is_folder = client.url() != client.address();
    match is_folder {
        true => harmless(&format!(
            "stemedb node activate 4 --url {}",
            shell_word(client.url())
        )),
        false => "stemedb node activate 4".to_owned(),
    }
}
