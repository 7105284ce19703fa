//! Exclusive access for commands that open a data folder directly, while a background node may
//! still be running on it.

use super::background::STOP_WAIT_MAX;
use super::folder::LocalFolder;
use super::locks::FolderLock;
use super::waiting::wait_for;
use node::failure::NodeFailure;
use node::settings::Settings;
use terminal::failure::CommandFailure;

/// Runs `work` once the folder's background node has exited, and stops others from starting one
/// meanwhile.
pub(crate) fn exclusively<T>(
    mut settings: Settings,
    work: fn(Settings) -> Result<T, NodeFailure>,
) -> Result<T, CommandFailure> {
    let folder = LocalFolder {
        path: settings.data_dir.clone(),
    };
    // No lock is needed if the folder never had a background node, or its lock is unreadable.
    let has_lock = folder.state_file(FolderLock::Node.file_name()).exists();
    if !has_lock || FolderLock::Node.open(&folder).is_err() {
        return work(settings).map_err(crate::node_failure);
    }
    let process = folder.running_node()?;
    let process = process.map_or_else(String::new, |node| format!(" (process {})", node.urls.pid));
    let what =
        format!("the node on {folder}{process} to end: stop the programs that use the folder");
    let _lock = wait_for(&what, STOP_WAIT_MAX, || FolderLock::Node.try_take(&folder))?;
    // Pass the root key again, in case the folder's first node was killed before storing it.
    settings.access_root_key_file = settings.access_root_key_file.or_else(|| folder.root_key());
    work(settings).map_err(crate::node_failure)
}
