//! Lists the bytes that a copy of the log needs: the durable part of every segment, unchanged.
//!
//! Segments name themselves, and recovery cuts a torn end. So the files of one call of
//! [`LogReader::extents`] form a valid log, as if the store had lost power at that time. This
//! module writes nothing and blocks no writer.

use super::error::FrameReadError;
use super::position::LogPosition;
use super::reader::LogReader;
use super::segment::file_name;
use super::shared::SharedSegment;
use std::sync::Arc;

/// The durable part of a segment at one time. Its bytes can be read as long as this is held, also
/// after a compaction.
#[derive(Debug, Clone)]
pub struct SegmentExtent {
    segment: Arc<SharedSegment>,
    bytes: u32,
    sealed: bool,
}

impl LogReader {
    /// The extents of all segments, in the order of the log. Frames written meanwhile may or may
    /// not be in the last one.
    pub fn extents(&self) -> Vec<SegmentExtent> {
        let sealed = self.shared.sealed();
        let extent = |segment: Arc<SharedSegment>| {
            let bytes = segment.end();
            let sealed = sealed.binary_search(&segment.number()).is_ok();
            SegmentExtent {
                segment,
                bytes,
                sealed,
            }
        };
        self.shared
            .segments_from(0)
            .into_iter()
            .map(extent)
            .collect()
    }
}

impl SegmentExtent {
    /// The name of its file in the log's folder. A segment that is compacted gets another one.
    pub fn file_name(&self) -> String {
        file_name(self.segment.number(), self.segment.generation)
    }

    /// How many bytes from the beginning of the file are durable, at most
    /// [`super::SEGMENT_BYTES_LIMIT`].
    pub fn bytes(&self) -> u32 {
        self.bytes
    }

    /// Whether nothing is written to the file any more.
    pub fn is_sealed(&self) -> bool {
        self.sealed
    }

    /// The bytes from `from` on, `length` at most and none beyond [`SegmentExtent::bytes`]. They
    /// are not checked.
    ///
    /// # Errors
    ///
    /// [`FrameReadError::Io`].
    pub fn read(&self, from: u32, length: u32) -> Result<Vec<u8>, FrameReadError> {
        let length = length.min(self.bytes.saturating_sub(from));
        let mut bytes = vec![0; super::bytes::wide(length)];
        let at = LogPosition {
            segment: self.segment.number(),
            at: from,
        };
        self.segment
            .file
            .read_exact_at(&mut bytes, u64::from(from))
            .map_err(|source| FrameReadError::Io { at, source })?;
        Ok(bytes)
    }
}
