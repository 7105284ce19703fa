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

/// Its folder in the data of a node.
const FOLDER: &str = "/data/control";

/// The content of a control log.
#[derive(Debug, Default)]
pub(crate) struct ControlView {
    /// Its entries.
    pub(crate) kept: KeptControlLog,
    /// The states that the cluster went through, as far as the log knows.
    pub(crate) states: Vec<ControlState>,
}

impl ControlView {
    /// Reads the control log on a disk; `None` if there is none yet.
    ///
    /// # Errors
    ///
    /// [`UnreadableLog`] if it is not what a node writes.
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

    /// A number that grows whenever [`ControlView::read`] may return something else for a disk.
    pub(crate) fn changes(disk: &HostDisk) -> u64 {
        disk.changes(FOLDER.as_ref())
    }
}

/// Finds the control logs that have changed since the last check. That of a restored node is left
/// out: its terms, indexes and epochs are those of another cluster.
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
    /// The node whose log cannot be read, and why.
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
