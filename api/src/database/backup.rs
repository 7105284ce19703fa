//! Copies of a node's log outside of it, as operators see them.

use serde::Serialize;
use utoipa::ToSchema;

/// One backup of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = Backup)]
pub struct BackupSummary {
    /// Where backups are kept.
    #[schema(examples("s3://backups/stemedb"))]
    pub address: String,
    /// When it was begun, in milliseconds since the Unix epoch: every record that the node had
    /// acknowledged by then is in it.
    pub taken_at_ms: u64,
    /// How many records the node had then, erased ones not counted.
    pub records: u64,
    /// Bytes of the log.
    pub bytes: u64,
    /// How many of them were not there yet.
    pub bytes_copied: u64,
}
