//! The status of this node and its cluster: members' reports, and findings for operators.
//!
//! The rules are those of [`cluster::findings`]. The reports also drive other services:
//! [`polling`] passes them on to failure detection, transfers, drains and quotas.

mod capacity;
mod disk_watch;
pub(crate) mod findings;
mod members;
mod polling;
mod readiness;
mod report;
mod stopping;
mod trouble;
mod zones;

use crate::access::ClientAccess;
use crate::consensus::ConsensusMember;
use crate::membership::LocalNode;
use crate::replica::LocalReplica;
use ::cluster::NodeId;
use ::cluster::control::CopyWait;
use proto::NodeReport;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex};

/// Reports on this node and its cluster, to other members and to operators.
#[derive(Debug)]
pub(crate) struct StatusReporter {
    pub(crate) node: Arc<LocalNode>,
    pub(crate) replica: Arc<LocalReplica>,
    pub(crate) consensus: Arc<ConsensusMember>,
    pub(crate) access: Arc<ClientAccess>,
    pub(crate) copy_wait: Mutex<CopyWait>,
    /// The number of aliases in force, which queries update.
    pub(crate) aliases_in_force: Arc<AtomicUsize>,
}

/// Counts partitions, as the `u16` that reports use.
fn count<T>(homes: impl Iterator<Item = T>) -> u16 {
    u16::try_from(homes.count()).unwrap_or(u16::MAX)
}

/// Returns the highest replication lag that any report gives for `node`, in milliseconds.
fn lag_ms_of<'a>(node: NodeId, reports: impl Iterator<Item = &'a NodeReport>) -> u64 {
    reports
        .flat_map(|report| &report.lags)
        .filter(|lag| lag.node == node.0)
        .map(|lag| lag.lag_ms)
        .max()
        .unwrap_or(0)
}
