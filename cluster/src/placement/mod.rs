//! Decides which nodes store which partition, and which ones stand in for an unreachable owner.
//!
//! Values and pure functions: nothing here knows which nodes are alive, and nothing moves a record.
//! The control plane holds the one [`PlacementTable`] that is in force; [`plan`] only proposes the
//! next.
//!
//! Invariants: a table gives every partition at least one owner, and no owner twice; equal tables
//! have equal bytes; a plan does not depend on the order of its inputs; every node of every release
//! computes the same [`stand_ins`].

mod flow;
mod plan;
mod route;
mod table;

pub use plan::{COPIES_MAX, NODES_MAX, PlanError, StorageNode, plan};
pub use route::{HomeRoute, stand_ins};
pub use table::{HomeMove, PlacementTable, TableError};

use model::Home;

/// Iterates over all partitions in ascending order.
pub fn homes() -> impl DoubleEndedIterator<Item = Home> {
    (0..Home::COUNT).filter_map(Home::from_number)
}
