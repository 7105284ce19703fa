//! Commands that open a data folder themselves, while the node of its last user may still run.

use super::background::STOP_WAIT_MAX;
use super::folder::LocalFolder;
use super::locks::FolderLock;
use super::waiting::wait_for;
use node::failure::NodeFailure;
use node::settings::Settings;
use terminal::failure::CommandFailure;

/// Runs `work` once that node has ended, and lets no user start another meanwhile.
pub(crate) fn exclusively<T>(
    mut settings: Settings,
    work: fn(Settings) -> Result<T, NodeFailure>,
) -> Result<T, CommandFailure> {
    let folder = LocalFolder {
        path: settings.data_dir.clone(),
    };
    // No user has started a node on it, or it is a read-only copy.
    let has_lock = folder.state_file(FolderLock::Node.file_name()).exists();
    if !has_lock || FolderLock::Node.open(&folder).is_err() {
        return work(settings).map_err(crate::node_failure);
    }
    let process = folder.running_node()?;
    let process = process.map_or_else(String::new, |node| format!(" (process {})", node.urls.pid));
    let what =
        format!("the node on {folder}{process} to end: stop the programs that use the folder");
    let _lock = wait_for(&what, STOP_WAIT_MAX, || FolderLock::Node.try_take(&folder))?;
    // The first node may have been killed before it had stored the key.
    settings.access_root_key_file = settings.access_root_key_file.or_else(|| folder.root_key());
    work(settings).map_err(crate::node_failure)
}
