//! Inspects the control log's folder before Raft has started.

use ::cluster::control::ControlState;
use node_raft::KeptControlLog;
use std::path::Path;
use storage::control::HeldControl;
use storage::disk::Disk;

/// The folder of the control log, below the data folder.
pub(crate) const FOLDER: &str = "control";

/// Whether the node in `data_dir` ever took part in a control plane. If so, it must also have a
/// claim log, which is created first.
pub(crate) fn has_taken_part(disk: &dyn Disk, data_dir: &Path) -> bool {
    disk.list(&data_dir.join(FOLDER))
        .is_ok_and(|files| !files.is_empty())
}

/// Reads the last committed state from the local control log; `None` if that is missing or
/// unreadable.
pub(crate) fn last_decided(disk: &dyn Disk, data_dir: &Path) -> Option<ControlState> {
    let held = HeldControl::read(disk, &data_dir.join(FOLDER)).ok()??;
    Some(KeptControlLog::of(&held).ok()?.state())
}
