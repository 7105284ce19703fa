//! `stemedb backup`: copies a node's new data to its backups.

use super::client::NodeClient;
use super::console::{CommandConsole, TextTone};
use super::failure::CommandFailure;
use super::text::grouped;
use serde_json::Value;

/// Copies what is new in a node's log to where its backups are kept, now and not at the next turn.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct BackupCommand {}

impl BackupCommand {
    /// Orders a backup, through the admin listener, and waits for it.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node keeps no backups, cannot make one now, or does not answer.
    pub fn run(
        self,
        admin: &NodeClient,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let done = admin
            .post("/v1/admin/backup", &[], "application/json", b"")?
            .taken()?;
        if json {
            return Ok(console.json(&done)?);
        }
        let count = |name: &str| grouped(done.get(name).and_then(Value::as_u64).unwrap_or(0));
        let address = done
            .get("address")
            .and_then(Value::as_str)
            .unwrap_or_default();
        let line = format!(
            "{} records in {address}, {} bytes copied",
            count("records"),
            count("bytes_copied")
        );
        let line = console.paint(TextTone::Good, &line);
        Ok(console.line(line)?)
    }
}
