//! The claim log: the source of truth from which everything else is rebuilt.
//!
//! An append-only sequence of typed frames in segment files. It never interprets a record, never
//! reads a clock, and never serves a frame whose CRC is wrong. The formats are drawn in
//! `docs/internals/formats.md`.
//!
//! Invariants:
//! - Every later open finds the frames that [`LogWriter::append`] acknowledged, despite crashes,
//!   full disks and failures in between.
//! - One batch is in flight at a time, so only the last one can be torn. An invalid earlier batch
//!   is reported as damage.
//! - A position never changes and never names two frames.
//! - Nothing is cut before a copy of it is durable in `damaged/`.

mod batch;
mod bytes;
mod compact;
mod conversion;
mod copied;
mod copy_reader;
mod density;
mod draft;
mod error;
mod extent;
mod frame;
mod manifest;
mod offsets;
mod position;
mod reader;
mod recovery;
mod report;
mod row;
mod segment;
mod shared;
mod spare;
mod survey;
mod tail;
mod verify;
mod walk;
mod window;
mod writer;

#[cfg(test)]
mod tests;

pub use compact::{FrameKnowledge, LogCompactor, SegmentCompaction};
pub use copied::erase_in_copy;
pub use copy_reader::{CopyError, frames_in_copy};
pub use draft::SegmentDraft;
pub use error::{FrameReadError, LogError};
pub use extent::SegmentExtent;
pub(crate) use frame::VERSION_SINCE;
pub use frame::{
    ArchiveKind, CopiedErasures, FRAME_HEADER, Frame, FrameError, LostRecord, ROWS_SINCE,
    RecordFrame, SealReason,
};
pub use position::LogPosition;
pub use reader::{LogReader, OwnedFrame, ScanItem};
pub use report::{DamageKind, LogDamage, LogRecovery};
pub use row::CELL_STRIDE;
pub use spare::SpareJob;
pub use tail::LogTail;
pub use verify::{LogScrubber, ScrubProgress};
pub use walk::frames_written;
pub use writer::LogWriter;

use batch::BATCH_HEADER;
use segment::SEGMENT_HEADER;

/// The format version of a log on which [`LogWriter::raise`] was never called.
pub const FIRST_VERSION: u16 = 1;
/// The longest segment that the format allows, in bytes: 1 GiB.
pub const SEGMENT_BYTES_LIMIT: u32 = 1 << 30;
/// The minimum segment size in bytes.
pub const SEGMENT_BYTES_LEAST: u32 = 1024;
/// The length of a small log's segments in bytes.
const SEGMENT_BYTES_FIRST: u32 = 2 << 20;
/// A new segment is this many times shorter than the log before it, which bounds the share of the
/// disk that is preallocated.
const LOG_BYTES_PER_SEGMENT_BYTE: u64 = 16;

/// An upper bound on the space that a log of this size allocates for its next segment.
pub fn estimate_segment_bytes(log_bytes: u64) -> u64 {
    (log_bytes / LOG_BYTES_PER_SEGMENT_BYTE).max(SEGMENT_BYTES_FIRST.into())
}
/// The bytes of a segment that the frames of its first batch cannot use.
const SEGMENT_OVERHEAD: u32 = SEGMENT_HEADER + BATCH_HEADER + writer::RESERVE + 8;

/// Tuning settings for the claim log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogSettings {
    /// The length in bytes that new segments reach as the log grows, [`SEGMENT_BYTES_LEAST`] to
    /// [`SEGMENT_BYTES_LIMIT`]. Segments that exist keep theirs. Default 64 MiB.
    pub segment_bytes_max: u32,
    /// The longest batch in bytes; a longer append is several batches and several syncs. Default 8
    /// MiB.
    pub batch_bytes_max: u32,
    /// The newest format version that this node supports. A log with a newer version is not opened.
    /// Default [`FIRST_VERSION`].
    pub version_max: u16,
}

impl Default for LogSettings {
    fn default() -> Self {
        Self {
            segment_bytes_max: 64 << 20,
            batch_bytes_max: 8 << 20,
            version_max: FIRST_VERSION,
        }
    }
}

impl LogSettings {
    fn check(&self) -> Result<(), LogError> {
        let lengths = SEGMENT_BYTES_LEAST..=SEGMENT_BYTES_LIMIT;
        if lengths.contains(&self.segment_bytes_max) && self.batch_bytes_max > 0 {
            return Ok(());
        }
        Err(LogError::Settings(
            "segment_bytes_max must be 1 KiB to 1 GiB, and batch_bytes_max must be positive",
        ))
    }

    /// The length of the segment that follows `log_bytes` of log.
    pub(crate) fn segment_bytes_after(&self, log_bytes: u64) -> u32 {
        let bytes = u32::try_from(estimate_segment_bytes(log_bytes)).unwrap_or(u32::MAX);
        bytes.min(self.segment_bytes_max)
    }

    /// The longest frame that fits in a segment.
    fn frame_bytes_max(&self) -> usize {
        bytes::wide(self.segment_bytes_max.saturating_sub(SEGMENT_OVERHEAD))
    }
}
