//! Maps the original offsets of frames to their places in a compacted segment.
//!
//! Every 256th pair is kept in memory; the rest is read from the segment's offset table on demand.
//! A damaged table never yields a wrong frame: the table is checked when it is read, and the caller
//! checks the frame. If the table is damaged, the frames are scanned instead.

use super::bytes::{narrow, u32_at};
use super::frame::{Frame, PAIR};
use super::row::FrameContents;
use super::shared::SharedSegment;
use super::walk::{BatchPiece, SegmentWalk, WalkItem, pieces};
use std::io;
use std::sync::OnceLock;

/// Number of offset table entries per entry kept in memory.
const STRIDE: usize = 256;

/// The offset table of one compacted segment.
#[derive(Debug)]
pub(super) enum SegmentOffsets {
    /// A sparse index of the offset table on disk: a mark for every [`STRIDE`] entries, plus the
    /// table's location and number of entries.
    Sparse {
        every: Vec<OffsetMark>,
        pairs_at: u32,
        count: usize,
        /// The table as rebuilt from the frames, if it was damaged after it was loaded.
        rebuilt: OnceLock<Box<Self>>,
    },
    /// The original and the current offset of every frame, ascending and held in memory. Used when
    /// the table on disk is damaged.
    Full(Vec<(u32, u32)>),
}

/// The place of a frame in a compacted segment.
#[derive(Debug)]
pub(super) enum FrameOffset {
    At(u32),
    /// Compaction dropped the frame, or it never existed.
    Dropped,
    /// The segment has no such intact frame, and no intact table that says whether it should.
    Unknown,
}

/// The first of [`STRIDE`] entries of an offset table, and the CRC of them all.
#[derive(Debug)]
pub(super) struct OffsetMark {
    at: u32,
    offset: u32,
    crc: u32,
}

impl SegmentOffsets {
    /// Loads the offset table of `segment`, or rebuilds it from the frames if it is damaged.
    pub(super) fn load(segment: &SharedSegment) -> io::Result<Self> {
        match Self::from_table(segment)? {
            Some(offsets) => Ok(offsets),
            None => Self::from_frames(segment),
        }
    }

    fn from_table(segment: &SharedSegment) -> io::Result<Option<Self>> {
        let walk = SegmentWalk::new(
            segment.file.as_ref(),
            segment.owner,
            true,
            None,
            segment.end(),
        );
        let mut walk = walk.resumed(segment.last_at, None);
        let mut found = walk.step()?;
        if matches!(found, WalkItem::Missing { .. }) {
            found = walk.step()?;
        }
        // The table has a CRC of its own, so damage elsewhere in its batch does not matter.
        let (WalkItem::Batch { frames_at, .. } | WalkItem::Tail { frames_at, .. }) = found else {
            return Ok(None);
        };
        let mut offsets = None;
        pieces(walk.bytes(), frames_at, true, &mut |piece| {
            if let BatchPiece::Frame(at, frame) = piece
                && let Ok(Frame::Offsets { pairs, .. }) = frame.decode()
            {
                let pairs_at = at.saturating_add(narrow(frame.bytes.len() - pairs.len()));
                let every = pairs.chunks(STRIDE * PAIR).filter_map(|chunk| {
                    Some(OffsetMark {
                        at: u32_at(chunk, 0)?,
                        offset: u32_at(chunk, 4)?,
                        crc: crc32c::crc32c(chunk),
                    })
                });
                let every = every.collect();
                offsets = Some(Self::Sparse {
                    every,
                    pairs_at,
                    count: pairs.len() / PAIR,
                    rebuilt: OnceLock::new(),
                });
            }
        });
        Ok(offsets)
    }

    /// Rebuilds the offset table by scanning the segment.
    pub(super) fn from_frames(segment: &SharedSegment) -> io::Result<Self> {
        let mut all = Vec::new();
        let mut walk = segment.walk();
        loop {
            let from = match walk.step()? {
                WalkItem::End => break,
                WalkItem::Padding { .. } | WalkItem::Missing { .. } => continue,
                WalkItem::Batch { frames_at, .. } => frames_at,
                WalkItem::Broken { from, .. }
                | WalkItem::Tail {
                    frames_at: from, ..
                } => from,
            };
            pieces(walk.bytes(), from, true, &mut |piece| {
                if let BatchPiece::Frame(offset, checked) = piece {
                    match FrameContents::of(checked) {
                        Ok(contents) => contents.each(|at, _| all.push((at, offset))),
                        Err(_) => all.push((checked.header.at, offset)), // a read reports it
                    }
                }
            });
        }
        all.sort_unstable();
        Ok(Self::Full(all))
    }

    /// Reads the original and the current offset of every frame in a compacted segment. Returns
    /// `None` if its offset table is damaged.
    pub(super) fn table(&self, segment: &SharedSegment) -> io::Result<Option<Vec<(u32, u32)>>> {
        let Self::Sparse {
            every,
            pairs_at,
            count,
            ..
        } = self
        else {
            return Ok(None);
        };
        let mut pairs = vec![0; count * PAIR];
        segment
            .file
            .read_exact_at(&mut pairs, u64::from(*pairs_at))?;
        let crcs = pairs.chunks(STRIDE * PAIR).map(crc32c::crc32c);
        if !crcs.eq(every.iter().map(|mark| mark.crc)) {
            return Ok(None);
        }
        let pair = |pair| u32_at(pair, 0).zip(u32_at(pair, 4));
        Ok(pairs.chunks(PAIR).map(pair).collect())
    }

    /// An offset before which no frame has the position `at` or a later one. Reads nothing.
    pub(super) fn offset_before(&self, at: u32) -> u32 {
        match self {
            Self::Sparse { every, .. } => {
                let earlier = every.iter().take_while(|mark| mark.at <= at);
                earlier.last().map_or(0, |mark| mark.offset)
            }
            // The segment is damaged, so its frames may be out of order.
            Self::Full(_) => 0,
        }
    }

    /// The offset of the frame that was at `at`.
    pub(super) fn find(&self, segment: &SharedSegment, at: u32) -> io::Result<FrameOffset> {
        let (every, pairs_at, count, rebuilt) = match self {
            Self::Full(all) => {
                let found = all.binary_search_by_key(&at, |(at, _)| *at).ok();
                let found = found.and_then(|index| all.get(index));
                return Ok(found.map_or(FrameOffset::Unknown, |(_, it)| FrameOffset::At(*it)));
            }
            Self::Sparse {
                every,
                pairs_at,
                count,
                rebuilt,
            } => (every, *pairs_at, *count, rebuilt),
        };
        let Some(group) = every.partition_point(|mark| mark.at <= at).checked_sub(1) else {
            return Ok(FrameOffset::Dropped);
        };
        let first = group * STRIDE;
        let mut pairs = vec![0; STRIDE.min(count.saturating_sub(first)) * PAIR];
        let from = u64::from(pairs_at) + u64::from(narrow(first * PAIR));
        match segment.file.read_exact_at(&mut pairs, from) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                return Ok(FrameOffset::Unknown);
            }
            read => read?,
        }
        if every
            .get(group)
            .is_none_or(|mark| mark.crc != crc32c::crc32c(&pairs))
        {
            if let Some(rebuilt) = rebuilt.get() {
                return rebuilt.find(segment, at);
            }
            let all = Box::new(Self::from_frames(segment)?);
            return rebuilt.get_or_init(|| all).find(segment, at);
        }
        let found = pairs.chunks(PAIR).find(|pair| u32_at(pair, 0) == Some(at));
        let offset = found.and_then(|pair| u32_at(pair, 4));
        Ok(offset.map_or(FrameOffset::Dropped, FrameOffset::At))
    }
}
