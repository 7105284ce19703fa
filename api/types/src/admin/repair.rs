//! The state of repair between a node and its replicas, and an operator's controls for it.

use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;
use utoipa::ToSchema;

/// The allowed rate limits for fetching records during repair, in bytes per second.
pub const REPAIR_RATES: RangeInclusive<u64> = 64 << 10..=64 << 30;

/// The progress of repair between a node and its peers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = Repair)]
pub struct RepairStatus {
    /// Whether repair is paused: no records are fetched or sent, but comparisons continue.
    pub is_paused: bool,
    /// The maximum rate at which this node fetches records.
    #[schema(minimum = 65536, maximum = 68719476736u64)]
    pub bytes_per_second: u64,
    /// Every node that shares partitions with this one, ascending by name.
    pub peers: Vec<RepairPeer>,
    /// Totals of the comparisons since this node started.
    pub totals: RepairTotals,
}

/// The progress of repair between this node and one peer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RepairPeer {
    /// The id of the peer.
    #[schema(examples("3b6a27bcceb6a42d"))]
    pub node_id: String,
    /// Whether the peer is alive, according to gossip.
    pub is_up: bool,
    /// Whether the two nodes are in sync.
    pub state: RepairState,
    /// The age, in seconds, of the latest time up to which the two nodes are known to be in sync;
    /// null until they first are.
    pub same_age_seconds: Option<f64>,
    /// How many records are known to need transferring between the two nodes, in either direction.
    pub records_wanted: u64,
    /// How many of `records_wanted` have been transferred.
    pub records_moved: u64,
    /// Records transferred per second.
    pub records_per_second: u64,
    /// Bytes transferred per second.
    pub bytes_per_second: u64,
    /// The remaining time at the current rate; null if nothing is being transferred.
    pub seconds_left: Option<f64>,
}

/// Whether two nodes are in sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(rename_all = "snake_case")]
pub enum RepairState {
    /// The nodes had the same records when they were last compared.
    Same,
    /// Missing records are being transferred between the two nodes.
    Repairing,
    /// The nodes differ, but repair has not started or is paused on one of them.
    Differing,
    /// The nodes have not been compared recently.
    #[serde(other)]
    Unknown,
}

/// Totals of the comparisons since a node started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RepairTotals {
    /// How many times this node compared its records with a peer's. In each pair of nodes, one
    /// compares for both.
    pub comparisons: u64,
    /// The network traffic of comparisons in both directions, excluding the records.
    pub metadata_bytes: u64,
    /// The number of missing records that this node received from its peers during repair.
    pub bodies: u64,
    /// How many of the received records the node already had.
    pub needless_bodies: u64,
    /// Records that cannot be read here and are being fetched from others.
    pub damaged_records: u64,
}

/// A node's loss of records, which an operator has accepted as permanent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AcceptedLoss {
    /// The id of the node that lost records.
    #[schema(examples("3b6a27bcceb6a42d"))]
    pub node_id: String,
    /// A lower bound on the number of lost records. Other nodes may have lost the same ones.
    pub records: u64,
}

/// The losses of records that an operator has accepted as permanent.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct AcceptedLosses {
    /// The accepted losses, one for each node that had lost records.
    pub accepted: Vec<AcceptedLoss>,
}

/// The changes to repair; at least one is required.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = SteeringShape)]
pub struct RepairSteering {
    /// Whether to stop fetching and sending records.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub paused: Option<bool>,
    /// The maximum rate at which this node fetches records.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, minimum = 65536, maximum = 68719476736u64)]
    pub bytes_per_second: Option<u64>,
    /// Whether this node compares its records with every other node's immediately.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub now: Option<bool>,
}
