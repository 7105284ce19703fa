//! Builds a segment in memory, from frames that are to be kept outside their log.

use super::batch::{BATCH_HEADER, BatchHeader};
use super::bytes::{narrow, wide};
use super::frame::Frame;
use super::segment::{SEGMENT_HEADER, SegmentHeader, file_name};
use model::Stamp;

/// The offset of the first frame.
const FRAMES_AT: u32 = SEGMENT_HEADER + BATCH_HEADER;

/// A segment of a single batch. It has no rows, so that every release reads it.
///
/// Drafts that are finished with one store id and the numbers 1, 2, 3 and so on form a valid log.
#[derive(Debug)]
pub struct SegmentDraft {
    /// Room for both headers, then the frames.
    bytes: Vec<u8>,
    frames: u32,
}

impl Default for SegmentDraft {
    fn default() -> Self {
        Self {
            bytes: vec![0; wide(FRAMES_AT)],
            frames: 0,
        }
    }
}

impl SegmentDraft {
    /// Appends a frame. The caller keeps the length below [`super::SEGMENT_BYTES_LIMIT`].
    pub fn push(&mut self, frame: &Frame<'_>) {
        frame.encode(narrow(self.bytes.len()), &mut self.bytes);
        self.frames += 1;
    }

    /// The length of the segment so far, in bytes.
    pub fn length(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the file name and the bytes of the segment with this number in the log of `store`.
    pub fn finish(mut self, store: [u8; 16], number: u32) -> (String, Vec<u8>) {
        let segment = SegmentHeader {
            number,
            generation: 0,
            store,
            ceiling: Stamp::ZERO,
        };
        let (headers, frames) = self.bytes.split_at_mut(wide(FRAMES_AT));
        let batch = BatchHeader {
            length: narrow(frames.len()),
            frames_crc: crc32c::crc32c(frames),
            previous_end: SEGMENT_HEADER,
            number: number.into(),
            frames: self.frames,
        };
        headers.copy_from_slice(&[&segment.encode()[..], &batch.encode(segment.owner())].concat());
        (file_name(number, 0), self.bytes)
    }
}
