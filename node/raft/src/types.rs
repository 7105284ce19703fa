//! openraft's types as they are used here, and the settings of the control plane.

use super::runtime::RaftRuntime;
use cluster::control::CommandOutcome;
use cluster::timing::{ELECTION_TIMEOUT, HEARTBEAT_EVERY, SNAPSHOT_CHUNK_DEADLINE_MS};
use openraft::{Config, EmptyNode, SnapshotPolicy};
use std::io::Cursor;
use std::path::PathBuf;
use std::time::Duration;

openraft::declare_raft_types!(
    /// An entry is an encoded [`cluster::control::ControlCommand`]. Entries of Raft itself have no
    /// outcome.
    ///
    /// In Raft's own membership a node is only an id. Its address is found as for every other call.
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

/// The longest encoded command, in bytes: a founding with as many rulings as there can be. It fits
/// in a message to another node, with room for what Raft adds.
pub const COMMAND_BYTES_MAX: usize = 768 << 10;
/// How many bytes of entries are sent in one message, unless the first entry alone is longer.
pub(super) const ENTRIES_BYTES_MAX: usize = 512 << 10;
/// How many bytes of a snapshot are sent in one message.
const CHUNK_BYTES: u64 = 512 << 10;

/// The settings of the control plane.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaftSettings {
    /// The folder of the control log.
    pub dir: PathBuf,
    /// The interval of a leader's heartbeats. 50 ms; on a disk that syncs slowly it is longer, and
    /// so are the times below.
    pub heartbeat: Duration,
    /// The shortest and the longest election timeout, which is drawn once per process. After that
    /// time without a heartbeat, a node stands for election. The longest is added once more while
    /// the leader's lease lasts. 150 to 300 ms.
    pub election: (Duration, Duration),
    /// After how many commands a snapshot is made, and the entries before it are dropped. 500.
    pub snapshot_every: u64,
    /// How long a sync of the log takes, if that is known; otherwise it is measured at the start.
    pub sync: Option<Duration>,
}

impl RaftSettings {
    /// The defaults, with the log in `dir`.
    pub fn in_dir(dir: PathBuf) -> Self {
        Self {
            dir,
            heartbeat: HEARTBEAT_EVERY,
            election: ELECTION_TIMEOUT,
            snapshot_every: 500,
            sync: None,
        }
    }

    /// The same for a disk that is `times` slower than an ordinary one.
    pub(super) fn slowed(self, times: u32) -> Self {
        let (shortest, longest) = self.election;
        Self {
            heartbeat: self.heartbeat * times,
            election: (shortest * times, longest * times),
            ..self
        }
    }

    /// The same for openraft. Elections are off until they are allowed.
    pub(super) fn config(&self) -> Config {
        let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        Config {
            cluster_name: "control".to_owned(),
            heartbeat_interval: millis(self.heartbeat),
            election_timeout_min: millis(self.election.0),
            election_timeout_max: millis(self.election.1),
            install_snapshot_timeout: SNAPSHOT_CHUNK_DEADLINE_MS,
            snapshot_max_chunk_size: CHUNK_BYTES,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(self.snapshot_every),
            replication_lag_threshold: self.snapshot_every.saturating_mul(2),
            max_in_snapshot_log_to_keep: self.snapshot_every / 5,
            enable_elect: false,
            ..Config::default()
        }
    }
}
