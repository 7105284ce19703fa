//! Finds the frame on disk that holds a position, mostly with one read.
//!
//! A position does not say whether it names a frame or a cell of a row, nor how long that row is.
//! So the bytes around it are read on speculation. Only an error in the bytes that turn out to be
//! needed fails a read.

use super::bytes::{narrow, wide};
use super::error::FrameReadError;
use super::frame::{CheckedFrame, FRAME_HEADER, FrameHeader};
use super::offsets::FrameOffset;
use super::position::LogPosition;
use super::row::{CELL_STRIDE, CELLS_MAX, FrameContents, ROW_BYTES_MAX};
use super::shared::SharedSegment;
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// The bytes that are read behind a position on speculation: enough for a row of 16 small claims.
const AHEAD_BYTES: u32 = 2 << 10;

/// A buffer over a range of one segment's file.
#[derive(Debug)]
pub(super) struct SegmentWindow {
    segment: Arc<SharedSegment>,
    from: u32,
    bytes: Vec<u8>,
}

impl SegmentWindow {
    pub(super) fn new(segment: Arc<SharedSegment>) -> Self {
        Self {
            segment,
            from: 0,
            bytes: Vec::new(),
        }
    }

    /// Reads ahead for the frames that lie in this range of positions.
    pub(super) fn expect(&mut self, positions: Range<u32>) {
        if !self.segment.is_compacted() {
            self.read_around(positions);
        }
    }

    /// Reads and decodes the frame on disk that should hold `position`. The wanted frame has
    /// `length` bytes by itself.
    pub(super) fn contents(
        &mut self,
        position: LogPosition,
        length: u32,
    ) -> Result<FrameContents<'_>, FrameReadError> {
        let at = position;
        let failed = |source| FrameReadError::Io { at, source };
        let offset = match self.segment.offset_of(position.at).map_err(failed)? {
            FrameOffset::At(offset) => offset,
            FrameOffset::Dropped => return Err(FrameReadError::Gone(position)),
            FrameOffset::Unknown => return Err(FrameReadError::Damaged(position)),
        };
        self.read_around(offset..offset.saturating_add(length));
        let range = self.find(offset, length).map_err(failed)?;
        let checked = range.and_then(|range| CheckedFrame::trust(self.buffered(&range)?));
        FrameContents::of(checked.ok_or(FrameReadError::Damaged(position))?)
            .map_err(|source| FrameReadError::Upgrade { at, source })
    }

    /// The number of offsets at which the frame of a position may begin. The offset table of a
    /// compacted segment leads straight to the frame.
    fn candidates(&self) -> u32 {
        if self.segment.is_compacted() {
            1
        } else {
            CELLS_MAX
        }
    }

    fn read_around(&mut self, range: Range<u32>) {
        let from = (range.start).saturating_sub((self.candidates() - 1) * CELL_STRIDE);
        let to = range.end.saturating_add(AHEAD_BYTES);
        drop(self.read(&(from..to.min(self.segment.end()))));
    }

    /// Returns the range of the intact frame of `length` bytes at `offset`, or of the intact row
    /// that has a cell there. That range is then in the buffer.
    fn find(&mut self, offset: u32, length: u32) -> io::Result<Option<Range<u32>>> {
        let starts = (0..self.candidates()).map_while(|n| offset.checked_sub(n * CELL_STRIDE));
        for start in starts {
            let range = |length: usize| start..start.saturating_add(narrow(length));
            let Some(header) = self.read(&range(FRAME_HEADER))?.and_then(FrameHeader::read) else {
                return Ok(None);
            };
            let frame = range(header.length());
            let fits = if header.is_row() {
                header.length() <= ROW_BYTES_MAX && frame.end > offset.saturating_add(CELL_STRIDE)
            } else {
                start == offset && header.length() == wide(length)
            };
            let is_in_place = self.segment.is_compacted() || header.at == start;
            if fits && is_in_place && self.read(&frame)?.and_then(CheckedFrame::read).is_some() {
                return Ok(Some(frame));
            }
        }
        Ok(None)
    }

    /// Returns a range of the file, from the buffer if possible; `None` if the segment ends before.
    fn read(&mut self, range: &Range<u32>) -> io::Result<Option<&[u8]>> {
        if range.end > self.segment.end() {
            return Ok(None);
        }
        if self.buffered(range).is_none() {
            self.from = range.start;
            self.bytes.resize(range.len(), 0);
            let file = &self.segment.file;
            if let Err(error) = file.read_exact_at(&mut self.bytes, range.start.into()) {
                self.bytes.clear();
                let is_cut_off = error.kind() == io::ErrorKind::UnexpectedEof;
                return if is_cut_off { Ok(None) } else { Err(error) };
            }
        }
        Ok(self.buffered(range))
    }

    fn buffered(&self, range: &Range<u32>) -> Option<&[u8]> {
        let start = wide(range.start.checked_sub(self.from)?);
        self.bytes.get(start..)?.get(..range.len())
    }
}
