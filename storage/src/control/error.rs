//! The errors of the control log, each with its remedy.

use crate::disk::is_full;
use std::io;

/// An error of the control log.
#[derive(Debug, thiserror::Error)]
pub enum ControlLogError {
    /// The disk is full, and the write was not acknowledged. Free some space, then reopen the log.
    #[error("the disk is full: free some space, then open the control log again")]
    DiskFull(#[source] io::Error),
    /// A write or a sync failed, now or before, so the contents of the disk are unknown. Stop the
    /// node and look at the disk.
    #[error(
        "the control log stopped after a failed write or sync: stop the node and check the disk"
    )]
    Stopped(#[source] Option<io::Error>),
    /// Acknowledged data is lost, so this node might vote twice. Replace the node.
    #[error(
        "{file} of the control log is damaged at byte {at}, so this node may have lost its vote"
    )]
    Damaged {
        /// The name of the damaged file.
        file: &'static str,
        /// The byte offset of the damage.
        at: u64,
    },
    /// The log file or the snapshot is missing, although the other one proves that it existed.
    /// Treat this like damage.
    #[error("{0} of the control log is missing, so this node may have lost committed entries")]
    Missing(&'static str),
    /// A newer release wrote the file. Upgrade the node.
    #[error("{file} has version {version}, which this release does not know: upgrade the node")]
    Version {
        /// The name of the file whose format version is unsupported.
        file: &'static str,
        /// The file's format version.
        version: u16,
    },
    /// An entry or a snapshot exceeds the size limit. The caller should refuse it.
    #[error("{bytes} bytes exceed the limit of {bytes_max} bytes")]
    TooLarge {
        /// The length of the rejected data, in bytes.
        bytes: usize,
        /// The greatest length that the control log accepts, in bytes.
        bytes_max: usize,
    },
    /// An entry's index does not follow the previous one. This is a bug in the caller.
    #[error("entry {found} is out of order: expected {expected}")]
    Gap {
        /// The index that the next Raft entry must have.
        expected: u64,
        /// The index of the rejected entry.
        found: u64,
    },
    /// Another process has the log open. Stop it first.
    #[error("another process has the control log open: stop it first")]
    Locked,
    /// The disk refused to open, list or read. Check the disk and try again.
    #[error("cannot {what}")]
    Io {
        /// The operation that failed.
        what: &'static str,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
}

impl ControlLogError {
    /// Wraps the error of a read; `what` names the operation.
    pub(super) fn io(what: &'static str) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io { what, source }
    }

    /// Converts the error of a write or a sync to `DiskFull` or `Stopped`.
    pub(super) fn write(source: io::Error) -> Self {
        if is_full(&source) {
            Self::DiskFull(source)
        } else {
            Self::Stopped(Some(source))
        }
    }
}
