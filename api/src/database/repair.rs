//! The state of repair between a node and its replicas, and an operator's controls for it.

use serde::Serialize;
use std::ops::RangeInclusive;
use utoipa::ToSchema;

/// How fast a node may be told to take over records, in bytes a second.
pub const REPAIR_RATES: RangeInclusive<u64> = 64 << 10..=64 << 30;

/// How far a node is with having the same as others.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
#[schema(as = Repair)]
pub struct RepairStatus {
    /// Whether nothing is fetched or given now. Comparisons go on.
    pub is_paused: bool,
    /// How fast this node takes over records at most.
    #[schema(minimum = 65536, maximum = 68719476736u64)]
    pub bytes_per_second: u64,
    /// Every node that shares homes with this one, ascending by name.
    pub peers: Vec<RepairPeer>,
    /// What comparisons came to since this node started.
    pub totals: RepairTotals,
}

/// How far this node and another one are with having the same.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub struct RepairPeer {
    /// The other one's name.
    #[schema(examples("3b6a27bcceb6a42d"))]
    pub node_id: String,
    /// Whether the other one lives, by gossip.
    pub is_up: bool,
    /// How the two stand to each other.
    pub state: RepairState,
    /// How old that is up to which they were last found to have the same, in seconds; null before
    /// the first time.
    pub same_age_seconds: Option<f64>,
    /// How many records are to travel between them, either way, as far as is known.
    pub records_wanted: u64,
    /// How many of those have.
    pub records_moved: u64,
    /// How many travel in a second.
    pub records_per_second: u64,
    /// How many bytes those have.
    pub bytes_per_second: u64,
    /// How long the rest takes at that rate; null if nothing travels.
    pub seconds_left: Option<f64>,
}

/// How two nodes stand to each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(rename_all = "snake_case")]
pub enum RepairState {
    /// They had the same when they were last compared.
    Same,
    /// Records are on their way.
    Repairing,
    /// They differ, and nothing is on its way: repair has yet to begin, or is paused at one of the
    /// two.
    Differing,
    /// They were not compared lately.
    Unknown,
}

/// What comparisons came to since a node started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct RepairTotals {
    /// Those that this node held. Of each pair one compares for both.
    pub comparisons: u64,
    /// What they cost on the wire, both ways, without the records.
    pub metadata_bytes: u64,
    /// Records that came to this node by comparisons, from any peer.
    pub bodies: u64,
    /// Those of them that were here already.
    pub needless_bodies: u64,
    /// Records that cannot be read here and are being fetched from others.
    pub damaged_records: u64,
}

/// Records that a node has lost, and that an operator no longer waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct AcceptedLoss {
    /// The node's name.
    #[schema(examples("3b6a27bcceb6a42d"))]
    pub node_id: String,
    /// How many records they are at least. Other nodes may have lost the same ones.
    pub records: u64,
}

/// What an operator changes of repair, on one node and until it stops.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RepairSteering {
    /// Whether nothing is to be fetched or given from now on.
    pub paused: Option<bool>,
    /// How fast records are to be taken over at most, one of [`REPAIR_RATES`].
    pub bytes_per_second: Option<u64>,
    /// Whether to compare with every other node at once.
    pub now: bool,
}
