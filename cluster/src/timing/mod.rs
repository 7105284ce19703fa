//! Timeouts and intervals between nodes, and how they adapt to network latency.
//!
//! The constants are those of a LAN. A peer's **distance** is its measured round trip if that
//! exceeds a LAN's, and zero otherwise; the functions here say what it adds to each. A peer in
//! another zone is **remote** from [`REMOTE_FROM`] on. Bytes to it cost money, so a node that is
//! **quiet** sends regular messages less often: it has no clients, and the cluster is at rest.

mod election;
mod lan;
mod round_trip;

pub use election::{ElectionRole, ElectionView, VoterActivity, leader_silence_max};
pub use lan::*;
pub use round_trip::RoundTripFilter;

use crate::id::Millis;

/// The longest round trip that the LAN timeouts allow for.
pub const LAN_ROUND_TRIP_MAX: Millis = Millis(8);
/// The longest round trip that timeouts adapt to: half way round the earth.
pub const ROUND_TRIP_MAX: Millis = Millis(300);
/// The round-trip time from which a peer in another zone counts as remote, and may get periodic
/// messages less often.
///
/// It exceeds twice a LAN's round trip, so if two nodes are remote from each other, every node sees
/// more than LAN latency to some peer. Each node thus knows to expect the longer intervals.
pub const REMOTE_FROM: Millis = Millis(20);
const _: () = assert!(REMOTE_FROM.0 > 2 * LAN_ROUND_TRIP_MAX.0);

/// The round trips of a call on a new connection: TCP, TLS and the call itself.
pub const ROUND_TRIPS_OF_A_CALL: u64 = 3;
/// How often a leader with remote followers sends heartbeats. Clients never wait for an election.
pub const REMOTE_HEARTBEAT_EVERY: Millis = Millis(1_000);
/// A zone is cut off after this long without a response from any other zone: two missed reports.
/// That leaves a load balancer 2.5 s to notice, for a total of five seconds.
pub const ZONE_SILENCE_MAX: Millis = Millis(2_500);
/// How long a connection to another zone may be silent during a call before it is pinged, and how
/// long the reply may take. It exceeds the heartbeat interval, so connections with heartbeats need
/// no pings.
pub const ZONE_KEEP_ALIVE: Millis = Millis(2_000);

/// A node becomes quiet this long after its last client request. Its last write has been compared
/// by then.
pub const QUIET_AFTER: Millis = Millis(4_000);
/// How often a quiet node asks a remote member for its report.
pub const QUIET_REPORT_EVERY: Millis = Millis(10_000);
/// How often a quiet node compares its copies, and a quiet leader sets a time mark.
pub const QUIET_COMPARE_EVERY: Millis = Millis(5_000);
/// How often an idle node sends its control log position to the remote peers that remember it,
/// unless it has voted.
pub const QUIET_HIGH_WATER_EVERY: Millis = Millis(60_000);
/// How much longer a quiet node waits between two probes of gossip.
const QUIET_PROBE_DELAY: Millis = Millis(1_000);

/// The extra time that a call's deadline gets for a peer at this distance.
pub fn call_allowance(distance: Millis) -> Millis {
    distance * ROUND_TRIPS_OF_A_CALL
}

/// The extra wait for a peer at this distance before another node is asked as well, for a read or
/// as a stand-in: one round trip, and a second for jitter.
pub fn hedge_allowance(distance: Millis) -> Millis {
    distance * 2
}

/// The conditions that lengthen the gossip timers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GossipPace {
    /// The round-trip time to the farthest member; zero on a LAN.
    pub farthest: Millis,
    /// Whether this node has had no recent request, and the cluster has nothing to repair or move.
    pub is_quiet: bool,
}

impl GossipPace {
    /// The extra time in each probe period: one round trip for the direct probe, two for the
    /// indirect one, and more if the node is quiet.
    pub(crate) fn probe_delay(self) -> Millis {
        self.farthest * 3 + QUIET_PROBE_DELAY * u64::from(self.is_quiet)
    }

    /// The extra suspicion time, so that a suspicion still outlasts the probes of two other
    /// members.
    pub(crate) fn suspicion_delay(self) -> Millis {
        self.probe_delay() * 2
    }
}
