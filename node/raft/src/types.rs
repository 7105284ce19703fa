//! openraft's types as they are used here, and the settings of the control plane.

use super::runtime::RaftRuntime;
use cluster::control::CommandOutcome;
use cluster::timing::{ELECTION_TIMEOUT, HEARTBEAT_EVERY};
use openraft::{Config, EmptyNode, SnapshotPolicy};
use std::io::Cursor;
use std::path::PathBuf;
use std::time::Duration;

openraft::declare_raft_types!(
    /// openraft's type configuration. An entry is an encoded [`cluster::control::ControlCommand`];
    /// Raft's own entries have no outcome.
    ///
    /// Raft's membership stores only node ids. Addresses are looked up as for any other RPC.
    pub(super) Types:
        D = Vec<u8>,
        R = Option<CommandOutcome>,
        NodeId = u64,
        Node = EmptyNode,
        Entry = openraft::Entry<Types>,
        SnapshotData = Cursor<Vec<u8>>,
        AsyncRuntime = RaftRuntime,
);

pub(super) type Raft = openraft::Raft<Types>;
pub(super) type Entry = openraft::Entry<Types>;
pub(super) type LogId = openraft::LogId<u64>;
pub(super) type Vote = openraft::Vote<u64>;
pub(super) type StorageError = openraft::StorageError<u64>;
pub(super) type SnapshotMeta = openraft::SnapshotMeta<u64, EmptyNode>;
pub(super) type StoredMembership = openraft::StoredMembership<u64, EmptyNode>;

/// Maximum size of an encoded command, in bytes: enough for a founding command with the maximum
/// number of rulings. It fits in one message between nodes, including Raft's overhead.
pub const COMMAND_BYTES_MAX: usize = 768 << 10;
/// Maximum bytes of entries per message: a second's worth at 1 Mbit/s, so that the pings behind
/// them are answered in time. A single larger entry is still sent.
pub(super) const ENTRIES_BYTES_MAX: usize = 128 << 10;

/// The settings of the control plane.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaftSettings {
    /// The folder of the control log.
    pub dir: PathBuf,
    /// The leader's heartbeat interval; 50 ms by default.
    pub heartbeat: Duration,
    /// The range of the election timeout, which is drawn once per process; 150 to 300 ms by
    /// default. A node stands for election after that long without a heartbeat. While the leader's
    /// lease lasts, the upper bound is added to the wait.
    pub election: (Duration, Duration),
    /// The least number of commands between snapshots, after which older entries are dropped; 500
    /// by default. A state with many rulings gets fewer snapshots.
    pub snapshot_every: u64,
}

impl RaftSettings {
    /// The defaults, with the log in `dir`.
    pub fn in_dir(dir: PathBuf) -> Self {
        Self {
            dir,
            heartbeat: HEARTBEAT_EVERY,
            election: ELECTION_TIMEOUT,
            snapshot_every: 500,
        }
    }

    /// Converts the settings to an openraft configuration, with elections initially disabled.
    pub(super) fn config(&self) -> Config {
        let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        Config {
            cluster_name: "control".to_owned(),
            heartbeat_interval: millis(self.heartbeat),
            election_timeout_min: millis(self.election.0),
            election_timeout_max: millis(self.election.1),
            snapshot_policy: SnapshotPolicy::Never, // see `snapshots`
            replication_lag_threshold: self.snapshot_every.saturating_mul(2),
            max_in_snapshot_log_to_keep: self.snapshot_every / 5,
            enable_elect: false,
            ..Config::default()
        }
    }
}
