//! The errors of the log, each with its remedy.

use super::frame::FrameError;
use super::position::LogPosition;
use std::io;

/// An error from opening, writing or compacting the claim log.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The disk is full, and the write was not acknowledged. The log resumes automatically once
    /// there is space.
    #[error("the disk is full: free some space, the log resumes automatically")]
    DiskFull(#[source] io::Error),
    /// A write or a sync failed, now or before, so the contents of the disk are unknown. Stop the
    /// node and look at the disk.
    #[error("the log stopped after a failed write or sync: stop the node and check the disk")]
    Stopped(#[source] Option<io::Error>),
    /// One frame is longer than a segment. Refuse it.
    #[error("a frame of {bytes} bytes does not fit in a segment: the limit is {bytes_max}")]
    TooLarge {
        /// The frame's length in bytes.
        bytes: usize,
        /// The maximum frame length in bytes.
        bytes_max: usize,
    },
    /// Another process has the log open. Stop it first.
    #[error("another process has the log open: stop it first")]
    Locked,
    /// A newer release wrote something that this one cannot read. Upgrade the node.
    #[error("cannot read {at}")]
    Upgrade {
        /// The position of the unreadable frame.
        at: LogPosition,
        /// The reason why the frame cannot be decoded.
        #[source]
        source: FrameError,
    },
    /// The log has a format version that this release does not support. Run a release that does.
    #[error(
        "the log has version {version}, which this release does not speak: run a release that \
         speaks version {version}"
    )]
    Later {
        /// The log's format version.
        version: u16,
    },
    /// The segment has a version that this release does not know. Upgrade the node.
    #[error("{what} has version {version}, which this release does not know: upgrade the node")]
    Version {
        /// The segment's file name.
        what: String,
        /// The segment's format version.
        version: u32,
    },
    /// The segments belong to different stores. Restore the folder's original contents.
    #[error("{file} belongs to another store: restore the folder's original contents")]
    ForeignSegment {
        /// The file name of the foreign segment.
        file: String,
    },
    /// Neither the manifest nor any segment has a readable store id. Fetch all data from other
    /// nodes, or from a backup.
    #[error(
        "no readable part of the log identifies its node: replace the node by a new one (`stemedb \
         node replace`), or restore it from a backup (`stemedb restore`)"
    )]
    Unnamed,
    /// A setting is outside the limits of the log format.
    #[error("{0}")]
    Settings(&'static str),
    /// The segment is not there, or not sealed, so that it cannot be compacted.
    #[error("segment {0} is not a sealed segment")]
    NotSealed(u32),
    /// The disk refused an operation on which no acknowledgement depends. Check the disk and try
    /// again.
    #[error("cannot {what}")]
    Io {
        /// The operation that failed.
        what: &'static str,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
}

/// Why a frame could not be read.
#[derive(Debug, thiserror::Error)]
pub enum FrameReadError {
    /// The stored bytes differ from those written. Fetch the record from a replica.
    #[error("the frame at {0} is damaged: fetch it from a replica")]
    Damaged(LogPosition),
    /// No frame is at this position: compaction dropped it, or it never existed.
    #[error("there is no frame at {0}")]
    Gone(LogPosition),
    /// A newer release wrote the frame. Upgrade the node.
    #[error("cannot read the frame at {at}")]
    Upgrade {
        /// The log position of the frame that could not be read.
        at: LogPosition,
        /// The reason why the frame cannot be decoded.
        #[source]
        source: FrameError,
    },
    /// The read failed with an I/O error. Retry, and check the disk if it persists.
    #[error("cannot read the log at {at}")]
    Io {
        /// The position that was being read.
        at: LogPosition,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
}
