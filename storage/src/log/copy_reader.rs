//! Reads the frames in a copy of a segment, such as one in a backup, past any damage.
//!
//! The copy is in memory and stands alone: it needs neither a manifest nor the other segments of
//! its log. This module changes nothing.

use super::batch::{BATCH_HEADER, BATCH_MAGIC, BatchHeader, BatchOwner};
use super::bytes::{align, narrow, wide};
use super::frame::{Frame, FrameError};
use super::row::FrameContents;
use super::segment::{HeaderError, SEGMENT_HEADER, SegmentHeader};
use super::walk::{BatchPiece, is_misplaced, pieces};
use std::ops::Range;

/// Why a copy of a segment cannot be used. The copy is unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CopyError {
    /// The segment's header is damaged, so its batches cannot be located.
    #[error("the header of this segment is damaged")]
    Header,
    /// A newer release wrote the segment. Use that release.
    #[error("this segment has format {0}: run a later release")]
    Version(u16),
    /// A newer release wrote one of the frames. Use that release.
    #[error(transparent)]
    Frame(#[from] FrameError),
}

/// Passes every intact frame in `bytes`, a copy of a segment from its start to the end of a batch,
/// to `visit`. Returns the number of damaged ranges.
///
/// # Errors
///
/// Returns a [`CopyError`] if a newer release wrote the segment or a frame.
pub fn frames_in_copy(bytes: &[u8], visit: &mut dyn FnMut(Frame<'_>)) -> Result<usize, CopyError> {
    let (stretches, compacted) = match CopiedBytes::whole(bytes) {
        Ok(copy) => (copy.stretches(), copy.compacted),
        // The rule for compacted segments accepts the frames of both kinds of segment.
        Err(CopyError::Header) => (vec![Stretch::damaged(0..narrow(bytes.len()))], true),
        Err(error) => return Err(error),
    };
    let mut outcome = Ok(stretches.iter().filter(|it| !it.is_intact).count());
    for Stretch { range, .. } in stretches {
        let stretch = bytes.get(wide(range.start)..wide(range.end));
        pieces(
            stretch.unwrap_or_default(),
            range.start,
            compacted,
            &mut |piece| {
                if let BatchPiece::Frame(_, checked) = piece {
                    match FrameContents::of(checked) {
                        Ok(contents) => contents.each(|_, frame| visit(frame)),
                        Err(error) => outcome = Err(error.into()),
                    }
                }
            },
        );
    }
    outcome
}

/// Consecutive batches of one segment, in memory.
#[derive(Clone, Copy, Debug)]
pub(super) struct CopiedBytes<'b> {
    pub(super) bytes: &'b [u8],
    /// The offset of `bytes` in the segment: 0, or the end of a batch.
    pub(super) from: u32,
    pub(super) owner: BatchOwner,
    pub(super) compacted: bool,
}

/// The frames of one batch, or the remains of batches whose headers are damaged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Stretch {
    /// The offsets in the segment.
    pub(super) range: Range<u32>,
    /// The header that precedes the range, if it is readable.
    pub(super) header: Option<BatchHeader>,
    /// False if frames may be damaged or missing in the range.
    pub(super) is_intact: bool,
}

impl<'b> CopiedBytes<'b> {
    /// Reads the header of a copy that begins at the start of its segment.
    pub(super) fn whole(bytes: &'b [u8]) -> Result<Self, CopyError> {
        let header = SegmentHeader::read(bytes).map_err(|error| match error {
            HeaderError::Damaged => CopyError::Header,
            HeaderError::Version(version) => CopyError::Version(version),
        })?;
        Ok(Self {
            bytes,
            from: 0,
            owner: header.owner(),
            compacted: header.generation > 0,
        })
    }

    /// Divides the bytes after the segment's header into batches and the gaps between them.
    pub(super) fn stretches(&self) -> Vec<Stretch> {
        let mut stretches = Vec::new();
        let mut passed = self.from.max(SEGMENT_HEADER);
        while let Some((at, header)) = self.next_batch(passed) {
            stretches.push(Stretch {
                range: passed..at,
                header: None,
                is_intact: header.previous_end == passed,
            });
            let range = at + BATCH_HEADER..at + BATCH_HEADER + header.length;
            let frames = self.after(range.start).get(..range.len());
            passed = range.end;
            stretches.push(Stretch {
                range,
                header: Some(header),
                is_intact: frames.map(crc32c::crc32c) == Some(header.frames_crc),
            });
        }
        stretches.extend((passed < self.end()).then(|| Stretch::damaged(passed..self.end())));
        stretches
    }

    /// The offset and header of the next batch that lies within the bytes.
    fn next_batch(&self, passed: u32) -> Option<(u32, BatchHeader)> {
        (align(passed)..self.end()).step_by(8).find_map(|at| {
            // Most offsets hold no header, so check the magic bytes first.
            let rest = Some(self.after(at)).filter(|rest| rest.starts_with(&BATCH_MAGIC))?;
            let header = BatchHeader::read(rest, self.owner)?;
            let room = rest.len().checked_sub(wide(BATCH_HEADER))?;
            let is_believed = wide(header.length) <= room
                && !is_misplaced((at, &header), rest, passed, self.compacted);
            is_believed.then_some((at, header))
        })
    }

    fn after(&self, offset: u32) -> &'b [u8] {
        let skipped = wide(offset.saturating_sub(self.from));
        self.bytes.get(skipped..).unwrap_or_default()
    }

    fn end(&self) -> u32 {
        self.from.saturating_add(narrow(self.bytes.len()))
    }
}

impl Stretch {
    fn damaged(range: Range<u32>) -> Self {
        Self {
            range,
            header: None,
            is_intact: false,
        }
    }
}
