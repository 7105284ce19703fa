//! Backups of a node's log, as reported to operators.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// One backup of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Backup)]
pub struct BackupSummary {
    /// Where backups are kept.
    #[schema(examples("s3://backups/stemedb"))]
    pub address: String,
    /// When the backup started, in milliseconds since the Unix epoch. It contains every record that
    /// the node had acknowledged by then.
    pub taken_at_ms: u64,
    /// How many records the node had when the backup started, excluding erased ones.
    pub records: u64,
    /// The size of the backed-up log, in bytes.
    pub bytes: u64,
    /// How many bytes of the log this backup had to copy.
    pub bytes_copied: u64,
    /// Why the backups of all nodes together would not restore the whole cluster. Absent if they
    /// would.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incomplete: Option<String>,
}
