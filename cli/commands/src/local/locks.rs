//! The files whose locks order the users of a folder and its node.

use super::folder::LocalFolder;
use std::fs::{File, TryLockError};
use terminal::failure::CommandFailure;

/// A lock of a folder. It lasts until its file is closed.
#[derive(Clone, Copy, Debug)]
pub(super) enum FolderLock {
    /// Shared by all users. The node takes it exclusively to stop.
    Leases,
    /// Held by the node from before its start until its process has ended.
    Node,
    /// Held while missing files are created.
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

    /// Opens its file, without locking it.
    pub(super) fn open(self, folder: &LocalFolder) -> Result<File, CommandFailure> {
        let mut options = File::options();
        options.read(true).write(true).create(true).truncate(false);
        let file = options.open(folder.state_file(self.file_name()));
        file.map_err(|error| folder.unusable(&error))
    }

    /// Takes it as a user does; nothing if another process is in the way.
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
