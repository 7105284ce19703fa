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

/// A change to the cluster's members, rebalancing or active version. Changes are idempotent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MembershipChange {
    /// Admits a node that is waiting to join. It receives its share of the partitions.
    Join(NodeName),
    /// Moves all of a member's partitions to other nodes, then removes the member.
    Drain(NodeName),
    /// Cancels a drain, so that the member gets its share of the partitions back.
    Keep(NodeName),
    /// Removes a dead member immediately and permanently. Its partitions are copied from their
    /// remaining owners.
    Remove(NodeName),
    /// Replaces a dead member with a node that is waiting to join.
    Replace {
        /// The member to remove.
        old: NodeName,
        /// The node that replaces the removed member.
        new: NodeName,
    },
    /// Pauses rebalancing: no further partition starts to move.
    Pause,
    /// Resumes rebalancing.
    Resume,
    /// Irreversibly activates this version of formats and protocol. Every member must support it.
    Activate(u16),
}

/// The effect of an operator's change to the cluster.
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
    /// The partition counts of each node concerned, before and after the change, sorted by name.
    pub nodes: Vec<NodeShare>,
    /// The name under which an activation pins the backups first. Absent if no later version is
    /// activated, or if the node that was asked makes no backups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(examples("last-of-format-3"))]
    pub pin: Option<String>,
    /// Why a restore of the pin would lack records. Absent if the backups are complete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pin_incomplete: Option<String>,
}

/// A node's number of partitions before and after a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Share)]
pub struct NodeShare {
    /// The id of the node.
    #[schema(examples("3b6a27bcceb6a42d"))]
    pub node_id: String,
    /// How many partitions the node owns before the change, including the global one.
    #[schema(maximum = 257)]
    pub homes_now: u16,
    /// How many partitions the node will own after rebalancing.
    #[schema(maximum = 257)]
    pub homes_then: u16,
    /// The versions of formats and protocol that the node supports.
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
