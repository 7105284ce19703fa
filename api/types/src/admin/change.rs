//! The cluster changes that an operator can request, and their outcomes.

use super::Speaks;
use serde::{Deserialize, Serialize};
use std::fmt;
use utoipa::ToSchema;

/// The name of a node: 16 hex digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeName(pub u64);

impl fmt::Display for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// A change of who is in the cluster, or of what moves in it. Asking for one that was made already
/// is harmless.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MembershipChange {
    /// Makes a node that waits for it a member. It takes its share of the homes.
    Join(NodeName),
    /// Has a member give all that it owns to the others; when it has nothing left it is removed.
    Drain(NodeName),
    /// Stops that: the member takes its share again.
    Keep(NodeName),
    /// Removes a member at once and for ever: a dead one, whose homes others take over from those
    /// that have them too.
    Remove(NodeName),
    /// Removes a dead member, and has a node that waits for it take its place.
    Replace {
        /// Who goes.
        old: NodeName,
        /// Who comes.
        new: NodeName,
    },
    /// Lets no further home set out.
    Pause,
    /// Lets them again.
    Resume,
    /// Makes this the active version of formats and protocol, for ever: every member speaks it.
    Activate(u16),
}

/// The effect of a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Changed)]
pub struct ChangeReceipt {
    /// Whether the change was applied; otherwise this is only a plan.
    pub is_made: bool,
    /// How many partitions remain to be moved after the change, including those in transit.
    #[schema(maximum = 257)]
    pub homes_to_move: u16,
    /// The active version of formats and protocol after the change.
    #[schema(minimum = 1)]
    pub active_version: u16,
    /// Every node concerned, ascending by name.
    pub nodes: Vec<NodeShare>,
}

/// What a node owns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Share)]
pub struct NodeShare {
    /// The id of the node.
    #[schema(examples("3b6a27bcceb6a42d"))]
    pub node_id: String,
    /// How many partitions it owns before the change, including the global one.
    #[schema(maximum = 257)]
    pub homes_now: u16,
    /// How many partitions it will own once all have moved.
    #[schema(maximum = 257)]
    pub homes_then: u16,
    /// The versions of formats and protocol that it supports.
    pub speaks: Option<Speaks>,
}

/// The progress of rebalancing toward the placement that members and settings call for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Moves)]
pub struct PendingMoves {
    /// Partitions that are not yet on their target nodes, including those in transit.
    #[schema(maximum = 257)]
    pub homes_left: u16,
    /// Partitions that are being moved now.
    #[schema(maximum = 257)]
    pub homes_in_transit: u16,
    /// Whether rebalancing is paused, so that no further partition starts to move.
    pub is_paused: bool,
}
