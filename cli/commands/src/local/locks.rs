//! The lock files that coordinate a folder's users and its node.

use super::folder::LocalFolder;
use std::fs::{File, TryLockError};
use terminal::failure::CommandFailure;

/// A file lock in a data folder. It is held until its file is closed.
#[derive(Clone, Copy, Debug)]
pub(super) enum FolderLock {
    /// The lock that every process using the data folder holds in shared mode. The background node
    /// takes it exclusively before it stops.
    Leases,
    /// Held by the node from before its start until its process has ended.
    Node,
    /// The lock held while a process creates the data folder's missing files.
    Setup,
}

impl FolderLock {
    pub(super) fn file_name(self) -> &'static str {
        match self {
            Self::Leases => "leases.lock",
            Self::Node => "node.lock",
            Self::Setup => "setup.lock",
        }
    }

    /// Opens the lock file without locking it.
    pub(super) fn open(self, folder: &LocalFolder) -> Result<File, CommandFailure> {
        let mut options = File::options();
        options.read(true).write(true).create(true).truncate(false);
        let path = folder.state_file(self.file_name());
        // A file in a read-only folder can still be locked.
        let file = options
            .open(&path)
            .or_else(|error| File::open(&path).or(Err(error)));
        file.map_err(|error| folder.unusable(&error))
    }

    /// Tries to take the lock: shared for `Leases`, otherwise exclusive. `None` if another process
    /// holds a conflicting lock.
    pub(super) fn try_take(self, folder: &LocalFolder) -> Result<Option<File>, CommandFailure> {
        let file = self.open(folder)?;
        let taken = match self {
            Self::Leases => file.try_lock_shared(),
            Self::Node | Self::Setup => file.try_lock(),
        };
        match taken {
            Ok(()) => Ok(Some(file)),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(folder.unusable(&error)),
        }
    }
}
