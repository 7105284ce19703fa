//! Chooses the nodes that answer a read.
//!
//! [`one`] asks one owner after another until one answers; [`all`] needs an answer from every node;
//! [`cover`] finds a few owners that together hold all homes. They only choose the nodes: answers
//! do not pass through here.

pub mod all;
mod cover;
pub mod one;

pub use cover::{ReadCover, cover};

use crate::id::{NodeId, TableEpoch};

/// What is added to the latency of a node in another zone, so that the own zone is asked first.
pub const OTHER_ZONE_US: u64 = 1 << 32;

/// A node that can be asked about a home.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReadReplica {
    /// An owner of the home.
    pub node: NodeId,
    /// Whether it is alive and, as far as is known, was in sync with another owner since it
    /// started; see [`crate::anti_entropy::read_eligibility::ReadEligibility`].
    pub is_eligible: bool,
    /// The recent latency of calls to it, in microseconds; 0 for the coordinator itself.
    pub latency_us: u64,
}

/// What has happened to a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Input {
    /// This node has answered, and its answer is complete.
    Answered(NodeId),
    /// This node has answered, but was not in sync with another owner since it started. Its answer
    /// may lack records that were written while it was away.
    NotInSync(NodeId),
    /// This node will not answer: it refused, or the call failed.
    Failed(NodeId),
    /// A node refused because there is a newer table.
    StaleEpoch(TableEpoch),
    /// Time has passed.
    Tick,
}
