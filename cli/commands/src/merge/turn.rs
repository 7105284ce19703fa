//! Lets the merges in one folder take turns, since they may write the same files.

use std::fs::{File, TryLockError};
use std::path::Path;
use terminal::console::tell;

/// Waits until no other merge runs in the folder of `plan`. The turn ends when the result is
/// dropped. A folder that does not exist yet, or cannot be locked, is used without a turn.
pub(super) fn wait_for_turn(plan: &Path) -> Option<File> {
    // The plan cannot hold the lock, because a merge replaces it.
    let folder = File::open(Path::new(".").join(plan).parent()?).ok()?;
    if let Err(TryLockError::WouldBlock) = folder.try_lock() {
        tell("another merge is running in the plan's folder: waiting until it ends");
        folder.lock().ok()?;
    }
    Some(folder)
}
