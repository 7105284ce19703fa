//! Lists the bytes that a copy of the log needs: the durable part of every segment, unchanged.
//!
//! Segment headers identify their segments, and recovery cuts a torn tail. So the files from one
//! call of [`LogReader::extents`] form a valid log, as if the store had lost power at that moment.
//! This module writes nothing and blocks no writer.

use super::copy_reader::CopiedBytes;
use super::error::FrameReadError;
use super::position::LogPosition;
use super::reader::LogReader;
use super::report::{DamageKind, LogDamage};
use super::segment::{SEGMENT_HEADER, file_name};
use super::shared::SharedSegment;
use std::sync::Arc;

/// A snapshot of the durable part of a segment. It stays readable while it is held, even after a
/// compaction.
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
    /// The segment's file name in the log's folder. Compaction changes the name.
    pub fn file_name(&self) -> String {
        file_name(self.segment.number(), self.segment.generation)
    }

    /// How many bytes from the beginning of the file are durable, at most
    /// [`super::SEGMENT_BYTES_LIMIT`].
    pub fn bytes(&self) -> u32 {
        self.bytes
    }

    /// Whether the segment is sealed, so that its file no longer changes.
    pub fn is_sealed(&self) -> bool {
        self.sealed
    }

    /// Reads up to `length` bytes at offset `from`, stopping at [`SegmentExtent::bytes`]. CRCs are
    /// left to [`SegmentExtent::damage_in`].
    ///
    /// # Errors
    ///
    /// Returns [`FrameReadError::Io`] if the read fails.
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

    /// Checks the CRCs in `bytes`, which were read from the offset `from` to the end of this
    /// extent. `from` is 0, or the end of an earlier extent. Returns the damaged ranges.
    pub fn damage_in(&self, from: u32, bytes: &[u8]) -> Vec<LogDamage> {
        let damage = |kind, from, to| LogDamage::new(kind, &self.segment, from, to);
        let copy = CopiedBytes {
            bytes,
            from,
            owner: self.segment.owner,
            compacted: self.segment.is_compacted(),
        };
        let header = (from == 0 && CopiedBytes::whole(bytes).is_err())
            .then(|| damage(DamageKind::SegmentHeader, 0, SEGMENT_HEADER));
        let damaged = copy.stretches().into_iter().filter(|it| !it.is_intact);
        let frames = damaged.map(|it| damage(DamageKind::Frames, it.range.start, it.range.end));
        header.into_iter().chain(frames).collect()
    }
}
