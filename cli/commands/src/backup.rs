//! `stemedb backup`: copies a node's new data to its backups.

use api_types::admin::BackupSummary;
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::grouped;

/// Backs up the new part of a node's log now, without waiting for the next scheduled backup.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct BackupCommand {}

impl BackupCommand {
    /// Requests a backup through the admin listener, and waits for it to finish.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node keeps no backups, cannot make one now, or does not answer.
    pub fn run(
        self,
        admin: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let done = admin
            .post("/v1/admin/backup", &[], "application/json", b"")?
            .taken()?;
        if console.is_json {
            return Ok(console.json(&done)?);
        }
        let backup: BackupSummary = understood(done)?;
        let line = format!(
            "{} records in {}, {} bytes copied",
            grouped(backup.records),
            backup.address,
            grouped(backup.bytes_copied)
        );
        let line = console.paint(TextTone::Good, &line);
        Ok(console.line(line)?)
    }
}
