//! Estimates the disk space of frames from the lengths that they have by themselves.
//!
//! The index knows only those lengths, and a claim in a row takes a fraction of that.

use super::frame::Frame;
use super::reader::LogReader;
use super::row::FrameContents;
use super::shared::SharedSegment;
use super::walk::{BatchPiece, WalkItem, pieces};
use std::io;

/// Batches are read from the start of a segment until they have this many bytes.
const SAMPLE_BYTES: u64 = 1 << 20;

/// The size of a sample of a segment's frames, on disk and unpacked.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FrameDensity {
    stored_bytes: u64,
    separate_bytes: u64,
}

impl LogReader {
    /// Estimates the bytes of a segment that hold frames whose [lengths](Frame::length) add up to
    /// `separate_bytes`. Never more than the segment has.
    ///
    /// Reads the start of the segment, once unless it is still growing. If that fails, the frames
    /// count as separate, since the scrubber reports the failure.
    pub fn stored_bytes(&self, number: u32, separate_bytes: u64) -> u64 {
        let Some(segment) = self.shared.segment(number) else {
            return 0;
        };
        let density = segment.density.get().copied().unwrap_or_else(|| {
            let is_sealed = number < self.end().segment;
            let density = FrameDensity::of(&segment).unwrap_or_default();
            if is_sealed || density.stored_bytes >= SAMPLE_BYTES {
                segment.density.get_or_init(|| density);
            }
            density
        });
        let scaled = separate_bytes.saturating_mul(density.stored_bytes);
        let stored_bytes = scaled.checked_div(density.separate_bytes);
        (stored_bytes.unwrap_or(separate_bytes)).min(segment.end().into())
    }
}

impl FrameDensity {
    fn of(segment: &SharedSegment) -> io::Result<Self> {
        let mut density = Self::default();
        let mut walk = segment.walk();
        while density.stored_bytes < SAMPLE_BYTES {
            let item = walk.step()?;
            if let WalkItem::Batch { frames_at, .. } = item {
                let visit = &mut |piece| density.add(piece);
                pieces(walk.bytes(), frames_at, segment.is_compacted(), visit);
            } else if item == WalkItem::End {
                break;
            }
        }
        Ok(density)
    }

    fn add(&mut self, piece: BatchPiece<'_>) {
        if let BatchPiece::Frame(_, checked) = piece
            && let Ok(contents) = FrameContents::of(checked)
        {
            self.stored_bytes += checked.header.length() as u64;
            contents.each(|_, frame: Frame<'_>| self.separate_bytes += frame.length() as u64);
        }
    }
}
