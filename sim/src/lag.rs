//! Replication lag: the time from a record reaching the disk of its first owner until it reaches
//! that of its last.
//!
//! It is computed for every acknowledged record from the disks' journals of syncs. Hints do not
//! count, since a node that keeps a hint is not an owner.

use crate::cluster::SimCluster;
use crate::invariants::PlacedNodes;
use std::time::Duration;

/// The replication lag of each acknowledged record, in order of acknowledgement. If an owner still
/// lacks a record, its lag runs until now; a record that no owner has is skipped. Empty without a
/// placement table, as on a single node.
pub(crate) fn lags(cluster: &SimCluster) -> Vec<Duration> {
    let everybody: Vec<_> = (0..cluster.nodes()).collect();
    let Ok(placed) = PlacedNodes::of(cluster, &everybody) else {
        return Vec::new();
    };
    let lag = |write: crate::history::WrittenRecord| {
        let id = write.record.id();
        let owners = placed.table.owners(write.record.home());
        let disks = owners.iter().filter_map(|owner| placed.nodes.get(owner));
        let had: Vec<_> = disks
            .map(|node| cluster.disk(*node).durable(&id).owned)
            .collect();
        let first = had.iter().flatten().min()?;
        let last = had
            .iter()
            .map(|since| since.unwrap_or(cluster.elapsed()))
            .max()?;
        Some(last - *first)
    };
    cluster
        .history()
        .acknowledged(0)
        .into_iter()
        .filter_map(lag)
        .collect()
}
