//! Chooses the nodes that answer a read.
//!
//! [`one`] asks one owner after another until one responds; [`many`] does so for many partitions,
//! at a few owners; [`all`] needs a response from every node. They only choose the nodes: no
//! records pass through here.

pub mod all;
mod cover;
pub mod many;
pub mod one;

pub(crate) use cover::cover;

use crate::id::{NodeId, TableEpoch};

/// A latency penalty for nodes in other zones, so that the local zone is asked first.
pub const OTHER_ZONE_US: u64 = 1 << 32;

/// A node that can serve a read of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReadReplica {
    /// An owner of the partition.
    pub node: NodeId,
    /// Whether the node is alive and, as far as is known, has been in sync with another owner since
    /// it started; see [`crate::anti_entropy::read_eligibility::ReadEligibility`].
    pub is_eligible: bool,
    /// The recent latency of calls to the node, in microseconds; 0 for the coordinator itself.
    pub latency_us: u64,
}

/// An event for a read's state machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Input {
    /// The given node sent a complete response.
    Answered(NodeId),
    /// The given node responded, but has not been in sync with another owner since it started. Its
    /// response may lack records that were written while it was down.
    NotInSync(NodeId),
    /// The given node refused, or the call failed.
    Failed(NodeId),
    /// A node refused because there is a newer table.
    StaleEpoch(TableEpoch),
    /// A timer tick, which lets the read check its timeouts.
    Tick,
}
