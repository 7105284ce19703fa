//! The status that a node reports about itself.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A readiness check that must pass before a node should get traffic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Part)]
pub struct ReadinessPart {
    /// The name of the check: `log`, `index`, `clock`, `disk`.
    #[schema(examples("index"))]
    pub name: String,
    /// Whether the check passes.
    pub ok: bool,
    /// The result of the check, as human-readable text.
    #[schema(examples("rebuilding from the log, 41 %"))]
    pub detail: String,
}

/// A node's version, readiness and storage statistics.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Status)]
pub struct NodeStatus {
    /// The version of the program.
    #[schema(examples("0.1.0"))]
    pub version: String,
    /// The commit that the program was built from, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("69532800"))]
    pub commit: Option<String>,
    /// The oldest format version that the program supports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub format_min: Option<u16>,
    /// The newest format version that the program supports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub format_max: Option<u16>,
    /// The node's permanent id.
    pub node_id: String,
    /// The readiness checks that must pass before the node should get traffic.
    pub parts: Vec<ReadinessPart>,
    /// The index engine in use.
    #[schema(examples("sled"))]
    pub index_engine: String,
    /// Records stored, excluding erased ones.
    pub records: u64,
    /// The number of erased records on this node.
    pub erased: u64,
    /// Damaged records of which no other node has sent an intact copy yet. This node does not serve
    /// them.
    pub damaged: u64,
    /// The number of segments in this node's log.
    pub segments: u64,
    /// Bytes of the log on disk.
    pub log_bytes: u64,
    /// Bytes of the index on disk.
    pub index_bytes: u64,
    /// Seconds since the node started.
    pub uptime_s: u64,
}

/// The few metrics of a node that an overview shows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct NodeGauges {
    /// Claims stored since the node started.
    pub claims_stored: u64,
    /// Requests answered since the node started.
    pub requests_answered: u64,
    /// The queries answered since the node started.
    pub queries: TimedRequests,
    /// The writes acknowledged since the node started.
    pub writes: TimedRequests,
    /// Bytes available on the file system of the log or the index, whichever has fewer; null until
    /// that is measured.
    pub disk_free_bytes: Option<u64>,
    /// The size of the file system that `disk_free_bytes` refers to.
    pub disk_size_bytes: Option<u64>,
    /// Seconds since the newest complete backup was begun; null if there is none.
    pub backup_age_s: Option<u64>,
    /// Whether the node has the setting `backup.address`, without which it makes no backups.
    pub makes_backups: bool,
}

/// A number of requests, and the time that they took together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct TimedRequests {
    /// The number of requests.
    pub count: u64,
    /// The sum of their latencies, in microseconds.
    pub took_us: u64,
}

/// The result of a log compaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Compaction)]
pub struct CompactionReport {
    /// The number of log segments that the compaction rewrote.
    pub segments: u64,
    /// The size of the rewritten segments before compaction, in bytes.
    pub bytes_before: u64,
    /// The size of the rewritten segments after compaction, in bytes.
    pub bytes_after: u64,
    /// An estimate of the bytes that a later compaction can still free. Earlier releases omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes_reclaimable: Option<u64>,
    /// The disk space that the compaction lacked to finish, in words; absent if it lacked none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shortage: Option<String>,
}
