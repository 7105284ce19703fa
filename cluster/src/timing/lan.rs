//! The deadlines and periods between nodes on a LAN. Every call adds [`super::call_allowance`] to
//! its deadline. Those of gossip are in [`crate::membership::Settings`].

use crate::id::Millis;
use std::time::Duration;

// Connections.

/// How long opening a connection may take. It covers TCP and TLS at the longest round trip.
pub const CONNECT_DEADLINE: Duration = Duration::from_secs(1);
/// How often a connection is checked with a ping, and how long the reply may take. Without it, a
/// connection that was cut would stay silent for ever.
pub const KEEP_ALIVE: Duration = Duration::from_secs(1);
/// How long a caller may take to answer a ping before its connection's resources are released.
pub const CALLER_PING_DEADLINE: Duration = Duration::from_secs(5);
/// The timeout of a caller's TLS handshake: a round trip plus one retransmission.
pub const TLS_HANDSHAKE_DEADLINE: Duration = Duration::from_secs(2);
/// How long a caller's connection may be silent before it is pinged. Only those from other zones
/// are ever silent for long, and each ping costs three packets.
pub const CALLER_PING_EVERY: Duration = Duration::from_secs(30);

// Greetings and reports.

/// Timeout of the RPC in which two nodes exchange identities, and of the call back that tests the
/// caller's address. Neither waits for a disk.
pub const GREETING_DEADLINE: Duration = Duration::from_millis(500);
/// How often other nodes are greeted. Each greeting costs two TLS handshakes.
pub const GREET_EVERY: Duration = Duration::from_secs(5);
/// How soon other nodes are greeted again after one refused a call: this node may have been
/// removed.
pub const GREET_AFTER_REFUSAL: Duration = Duration::from_millis(500);
/// How long this node may take to learn of a node that waits to join: one round of greetings and
/// responses. Another member may have learnt of that node earlier, and told the operator.
pub const KNOWN_BY_GREETING_DEADLINE: Duration = Duration::from_secs(6);
/// How long a member may take to send its report: half a period, so that rounds stay regular.
pub const REPORT_DEADLINE: Duration = Duration::from_millis(500);
/// How often members are asked for their reports. Reports carry quota usage, which is counted per
/// second.
pub const REPORT_EVERY: Duration = Duration::from_secs(1);
/// How long a member's report stays valid. Members are asked every second, and may be slow under
/// load.
pub const REPORT_LASTS: Millis = Millis(5_000);
/// How long a member that gossips may leave calls unanswered before its path counts as blocked.
pub const UNANSWERED_MAX: Millis = Millis(3_000);
/// How long a member that answers calls may make none itself before that path counts as blocked.
pub const UNCALLED_MAX: Millis = Millis(5_000);
/// A member of which nothing was heard since this node started is down after this long without an
/// answer.
pub const GONE_AFTER: Millis = Millis(15_000);

// The control plane.

/// How often a leader sends heartbeats.
pub const HEARTBEAT_EVERY: Duration = Duration::from_millis(50);
/// For how long a leader keeps sending heartbeats during one write to its log. If the write takes
/// about half a second more, a faster node takes over.
pub const HEARTBEATS_DURING_WRITE_MAX: Duration = Duration::from_millis(250);
/// The extra time that a Raft call gets for the peer's syncs. Pings detect a dead peer sooner.
pub const RAFT_SYNC_ALLOWANCE: Duration = Duration::from_secs(10);
/// A control log is hung once a write has taken this long. Its node then refuses Raft's messages,
/// and knows no leader.
pub const CONTROL_LOG_HUNG_AFTER: Duration = Duration::from_secs(5);
/// The shortest and the longest election timeout, as Raft's authors recommend for a LAN.
pub const ELECTION_TIMEOUT: (Duration, Duration) =
    (Duration::from_millis(150), Duration::from_millis(300));
/// How long one message with a chunk of a snapshot may take.
pub const SNAPSHOT_CHUNK_DEADLINE: Duration = Duration::from_secs(2);
/// The extra time of the last chunk for each mebibyte of the snapshot: the receiver decodes and
/// saves all of it before it answers.
pub const SNAPSHOT_INSTALL_PER_MIB: Duration = Duration::from_secs(1);
/// How long a leader retries one chunk before it starts again with its newest snapshot.
pub const SNAPSHOT_RETRY_MAX: Duration = Duration::from_secs(30);
/// A node counts as catching up for this long after its last chunk of a snapshot or old entries.
pub const CATCH_UP_LASTS: Duration = Duration::from_secs(15);
/// How long to wait for a change of voters. openraft never answers for an entry that the snapshot
/// of a later leader has replaced.
pub const VOTERS_DEADLINE: Duration = Duration::from_secs(10);
/// Timeout of a Raft proposal. It allows for two commits, the one in progress and the proposal's
/// own, by the slowest leader that faster nodes tolerate.
pub const PROPOSE_DEADLINE: Duration = Duration::from_secs(3);
/// How long an operator's command waits for a leader: a few elections.
pub const LEADER_DEADLINE: Duration = Duration::from_secs(5);
/// How long a node may take to learn of a decision: the next append brings it.
pub const DECISION_KNOWN_DEADLINE: Duration = Duration::from_secs(2);
/// The minimum interval between two time marks. The stable time advances no more often.
pub const MARK_EVERY: Duration = Duration::from_secs(1);
/// How long after a stall of its own a follower waits for its leader, which may have to connect
/// again.
pub const GRACE_AFTER_STALL: Millis = Millis(2_000);
/// How long a leader and its quorum may be out of contact before the control plane counts as making
/// no progress.
pub const QUORUM_UNHEARD_MAX: Duration = Duration::from_secs(3);
/// A leader that has been silent for this long is gone: five heartbeats at the longest interval.
pub const LEADER_GONE_AFTER: Millis = Millis(5_000);
/// How often the control log's high-water mark is sent to the peers that remember it. If a disk is
/// rolled back, the loss of more recent decisions goes unnoticed.
pub const HIGH_WATER_EVERY: Duration = Duration::from_secs(1);
/// The timeout for exchanging a high-water mark. The peer responds from memory.
pub const HIGH_WATER_DEADLINE: Duration = Duration::from_millis(500);
/// How long a starting node waits for half of the peers that remember its high-water mark. They
/// usually respond at once; if all nodes start together, none has a mark yet.
pub const HIGH_WATER_WAIT_MAX: Duration = Duration::from_secs(2);
/// How often to retry the fetch of a newer placement table.
pub const FETCH_TABLE_EVERY: Duration = Duration::from_millis(200);
/// How long a member may take to send its control state, or a part of it, of up to a megabyte.
pub const CONTROL_STATE_DEADLINE: Duration = Duration::from_secs(2);

// Anti-entropy.

/// How often two owners compare their copies. It is a part of every answer's `freshness_ms`.
pub const COMPARE_EVERY: Millis = Millis(1_000);
/// How long either side may take for the first message of a comparison. It may fetch a table first.
pub const COMPARISON_OPENING_DEADLINE: Duration = Duration::from_secs(2);
/// The timeout for one page of a comparison, including the receiver's throttling pauses.
pub const COMPARISON_DEADLINE: Duration = Duration::from_secs(5);
/// How long a call for records by id may take.
pub const BODIES_DEADLINE: Duration = Duration::from_secs(2);
/// How long a call that delivers hints may take. It waits behind the owner's clients.
pub const HINT_CALL_DEADLINE: Duration = Duration::from_secs(2);
/// How long a member may take for the records of a removed node: it passes them on to their owners.
pub const SALVAGE_CALL_DEADLINE: Duration = Duration::from_secs(5);
/// How long a peer's turn to repair lasts after its last sign of activity: longer than one batch of
/// records takes.
pub const REPAIR_TURN_LASTS: Millis = Millis(2_000);

// Automatic membership.

/// How long a member must be absent before a new node with its name replaces it. A leader that has
/// just started has heard of every live member by then.
pub const REPLACE_AFTER: Millis = Millis(5_000);
/// How long a member that the roster leaves out must be absent before it is removed without a
/// drain: longer than a restart takes.
pub const REMOVE_AFTER: Millis = Millis(60_000);
