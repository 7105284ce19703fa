//! Reads the control log of a node from its disk, as far as it is durable. It sends no request to a
//! node.

use super::UnreadableLog;
use crate::cluster::SimCluster;
use crate::world::HostDisk;
use cluster::control::ControlState;
use node_raft::KeptControlLog;
use std::collections::BTreeMap;
use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use storage::control::HeldControl;
use storage::disk::DiskCrash;

/// The folder of a node's control log.
const FOLDER: &str = "/data/control";

/// The durable content of a node's Raft log, as read from its disk.
#[derive(Debug, Default)]
pub(crate) struct ControlView {
    /// The log's entries.
    pub(crate) kept: KeptControlLog,
    /// The states that the cluster went through, as far as the log knows.
    pub(crate) states: Vec<ControlState>,
}

impl ControlView {
    /// Reads the control log on a disk; `None` if there is none yet.
    ///
    /// # Errors
    ///
    /// [`UnreadableLog`] if the control log is malformed.
    pub(crate) fn read(disk: &HostDisk) -> Result<Option<Arc<Self>>, UnreadableLog> {
        let dir = Path::new(FOLDER);
        let copy = disk.fork_folder(dir);
        copy.crash(DiskCrash::DropUnsynced);
        let unreadable = |error: &dyn Error| UnreadableLog(format!("the control log: {error}"));
        let held = match HeldControl::read(&copy, dir) {
            Err(_) if disk.is_rotten() => None, // the node must not use it, either
            held => held.map_err(|error| unreadable(&error))?,
        };
        let Some(held) = held else { return Ok(None) };
        let kept = KeptControlLog::of(&held).map_err(|error| unreadable(&error))?;
        Ok(Some(Arc::new(Self {
            states: kept.states(),
            kept,
        })))
    }

    /// A counter that increases whenever the result of [`ControlView::read`] may have changed.
    pub(crate) fn changes(disk: &HostDisk) -> u64 {
        disk.changes(FOLDER.as_ref())
    }
}

/// Tracks which control logs have changed since the last check. Restored nodes are skipped: their
/// terms, indexes and epochs belong to another cluster.
#[derive(Debug, Default)]
pub(super) struct GrownControlLogs(BTreeMap<usize, Arc<ControlView>>);

impl GrownControlLogs {
    /// Whether the node had a control log at the last check.
    pub(super) fn knows(&self, node: usize) -> bool {
        self.0.contains_key(&node)
    }

    /// The nodes whose control logs have changed since the last check, with their new content.
    ///
    /// # Errors
    ///
    /// If a control log cannot be read; the message names the node.
    pub(super) fn look(
        &mut self,
        cluster: &SimCluster,
    ) -> Result<Vec<(usize, Arc<ControlView>)>, String> {
        let mut grown = Vec::new();
        for node in 0..cluster.nodes() {
            let Some(view) = cluster
                .control_log(node)
                .map_err(|error| format!("node {node}: {error}"))?
                .filter(|_| !cluster.is_restored(node))
            else {
                self.0.remove(&node);
                continue;
            };
            if self
                .0
                .get(&node)
                .is_none_or(|seen| !Arc::ptr_eq(seen, &view))
            {
                self.0.insert(node, Arc::clone(&view));
                grown.push((node, view));
            }
        }
        Ok(grown)
    }
}
