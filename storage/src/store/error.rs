//! The errors of the store, each with its remedy.

use crate::index::IndexError;
use crate::log::{self, LogError, LogPosition};
use crate::space::SpaceShortage;
use model::clock::ClockError;
use std::{fmt, io};

/// The progress of an index rebuild, in bytes of log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RebuildProgress {
    /// Bytes read so far; the log is read twice.
    pub done: u64,
    /// The total number of log bytes that the rebuild must read.
    pub total: u64,
    /// Estimated seconds remaining; `None` until there is an estimate.
    pub seconds_left: Option<u64>,
}

impl RebuildProgress {
    /// The share of the rebuild that is done, from 0 to 100.
    pub fn percent(&self) -> u64 {
        let percent = self.done.saturating_mul(100).checked_div(self.total);
        percent.unwrap_or(0).min(100)
    }

    /// Whether the log is read for the second time, which takes longer than the first.
    pub fn is_second_pass(&self) -> bool {
        self.done >= self.total / 2
    }
}

impl fmt::Display for RebuildProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} %", self.percent())?;
        let about = if self.is_second_pass() {
            "about"
        } else {
            "at least"
        };
        match self.seconds_left {
            Some(seconds @ ..120) => write!(f, ", {about} {} s left", seconds.max(1)),
            Some(seconds) => write!(f, ", {about} {} min left", seconds.div_ceil(60)),
            None => Ok(()),
        }
    }
}

/// Why the store could not be opened, closed or maintained.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The claim log failed. The inner error gives the remedy.
    #[error("the claim log")]
    Log(#[from] LogError),
    /// The log could not be read to build the index. Check the disk and try again.
    #[error("cannot read the log to build the index")]
    Read(#[from] ReadError),
    /// The work needs more disk space. Free it, and try again.
    #[error(transparent)]
    Space(#[from] SpaceShortage),
    /// An engine cannot make a new index in an empty folder. Check the folder's disk.
    #[error("cannot create a new index in {folder}")]
    NewIndex {
        /// The index folder's path.
        folder: String,
        /// The engine's error.
        #[source]
        source: IndexError,
    },
    /// The index folder or its state file could not be read or written. Check the disk and the
    /// folder's permissions.
    #[error("cannot {doing}")]
    Folder {
        /// The operation that failed.
        doing: &'static str,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
}

/// Why records were not appended.
#[derive(Debug, thiserror::Error)]
pub enum AppendError {
    /// The log rejected the records, and none was acknowledged. The inner error says whether to
    /// retry or to stop.
    #[error("the claim log did not accept the records")]
    Log(#[from] LogError),
    /// The index is being rebuilt, and writes are refused until it is done. Retry later.
    #[error("the index is being rebuilt ({0}); try again later")]
    Rebuilding(RebuildProgress),
    /// The index failed. The records may be in the log; they become visible when it is rebuilt. Try
    /// again later.
    #[error("the index failed; it is being rebuilt, try again later")]
    Index(#[source] ReadError),
    /// The clock cannot issue a stamp. Correct the system clock.
    #[error("the clock cannot issue a stamp")]
    Clock(#[from] ClockError),
    /// A record could not be serialised for lack of memory. Retry.
    #[error("a record cannot be serialised")]
    Archive(#[source] rkyv::rancor::Error),
}

/// Why erasing a record's body failed.
#[derive(Debug, thiserror::Error)]
pub enum EraseError {
    /// No record of this id is known here. Ask the other nodes.
    #[error("no record with this id is known")]
    NotFound,
    /// The record is already erased, but both copies of the erasure are damaged, so its author and
    /// time are unknown.
    #[error("the erasure at {0} is damaged: the record stays erased")]
    Damaged(LogPosition),
    /// The erasure could not be logged or indexed.
    #[error("the erasure was not stored")]
    Append(#[from] AppendError),
}

/// An error from reading the store.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The index is being rebuilt. Try again later.
    #[error("the index is being rebuilt ({0}); try again later")]
    Rebuilding(RebuildProgress),
    /// The store was closed. The node is stopping.
    #[error("the store is closed")]
    Closed,
    /// The index failed or disagrees with the log; it is set aside and rebuilt. Try again later.
    #[error("the index failed; it is being rebuilt, try again later")]
    Index(#[from] IndexError),
    /// A frame could not be read from the log. Fetch the record from a replica, or check the disk.
    #[error("the log cannot be read")]
    Log(#[from] log::FrameReadError),
    /// An intact frame holds a malformed archive. This is a bug in the release that wrote it;
    /// report it.
    #[error("the record at {0} is not well-formed")]
    Archive(LogPosition),
    /// More records match than the caller's limit allows. Narrow the query.
    #[error("more than {0} records match")]
    TooMany(usize),
    /// The matching records exceed the caller's byte limit. Narrow the query.
    #[error("more than {0} bytes of records match")]
    TooLarge(u64),
}

/// The error for an index entry that points to the wrong thing. `what` describes the contents of
/// `position`.
pub(super) fn disagrees(what: &str, position: LogPosition) -> IndexError {
    IndexError::Disagrees(format!("{what} at {position}, where an index entry points"))
}

/// The error for an entry of `table` that cannot be decoded. `of` identifies the entry.
pub(super) fn unreadable(table: &str, of: &dyn fmt::Display) -> IndexError {
    IndexError::Disagrees(format!("the {table} entry of {of} cannot be read"))
}

#[test]
fn the_progress_of_a_rebuild_reads_as_a_part_of_its_error() {
    let progress = RebuildProgress {
        done: 3,
        total: 5,
        seconds_left: Some(11),
    };
    let expected = "the index is being rebuilt (60 %, about 11 s left); try again later";
    assert_eq!(ReadError::Rebuilding(progress).to_string(), expected);
    assert_eq!(AppendError::Rebuilding(progress).to_string(), expected);
}
