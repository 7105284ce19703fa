//! This node as a replica: it stores records for coordinators, and knows how current its copies
//! are.
//!
//! Anti-entropy records its comparisons here. They determine the partitions that this node may
//! answer for, the stable time, and the count of missing copies.

pub(crate) mod drain;
pub(crate) mod health;
pub(crate) mod records;
mod shortfalls;
pub(crate) mod stable_time;
pub(crate) mod supply;
pub(crate) mod sync_progress;

use crate::membership::LocalNode;
use crate::replica::health::ReplicaHealth;
use crate::replica::sync_progress::SyncProgress;
use ::cluster::replication::arrivals::RecentArrivals;
use std::sync::{Arc, Mutex};

/// This node's replica of the partitions that it holds.
#[derive(Debug)]
pub(crate) struct LocalReplica {
    node: Arc<LocalNode>,
    /// Which partitions this node may answer for, and which copies are missing where.
    pub(crate) health: Arc<ReplicaHealth>,
    /// How far this node is in sync with each peer.
    pub(crate) sync_progress: SyncProgress,
    arrivals: Mutex<RecentArrivals>,
    /// The former partitions in which the last read found only tombstones.
    emptied_homes: Mutex<drain::HomeChecksums>,
}

impl LocalReplica {
    /// Creates the replica. `health` must be an observer of `node`.
    pub(crate) fn new(node: Arc<LocalNode>, health: Arc<ReplicaHealth>) -> Self {
        Self {
            node,
            health,
            sync_progress: SyncProgress::default(),
            arrivals: Mutex::default(),
            emptied_homes: Mutex::default(),
        }
    }
}
