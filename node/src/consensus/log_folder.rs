//! What the folder of the control log says before Raft has started.

use ::cluster::control::ControlState;
use node_raft::KeptControlLog;
use std::path::Path;
use storage::control::HeldControl;
use storage::disk::Disk;

/// The folder of the control log, below the data folder.
pub(crate) const FOLDER: &str = "control";

/// Whether the node of a data folder ever took part in a control plane. If it did, it must have a
/// claim log, which is older than that.
pub(crate) fn has_taken_part(disk: &dyn Disk, data_dir: &Path) -> bool {
    disk.list(&data_dir.join(FOLDER))
        .is_ok_and(|files| !files.is_empty())
}

/// The last state that this node's own control log knows to be decided.
pub(crate) fn last_decided(disk: &dyn Disk, data_dir: &Path) -> Option<ControlState> {
    let held = HeldControl::read(disk, &data_dir.join(FOLDER)).ok()??;
    Some(KeptControlLog::of(&held).ok()?.state())
}
