//! Walking through a segment, batch by batch, past any damage.
//!
//! Recovery, scans, verification and compaction all read segments through this module. It never
//! writes, and leaves the handling of damage to its caller. It accepts a frame only if the CRC is
//! valid and, in an uncompacted segment, the frame's recorded offset matches.
//!
//! A batch is *in order* if its header has the next batch number and the previous batch's end
//! offset. Bytes between two such batches are not part of the log. If a batch is out of order, the
//! batches between it and the last one read are damaged or missing, and their remains are searched
//! for intact frames.

use super::batch::{BATCH_HEADER, BATCH_MAGIC, BatchHeader, BatchOwner};
use super::bytes::{align, is_zero, narrow, wide};
use super::frame::{CheckedFrame, FRAME_HEADER, Frame, FrameHeader};
use super::row::FrameContents;
use super::segment::SEGMENT_HEADER;
use crate::disk::DiskFile;
use std::io;

/// Read size when searching for the next batch, in bytes; a multiple of 8.
const SEARCH_BYTES: u32 = 64 * 1024;

/// Read-ahead size when reading consecutive batches, in bytes.
const AHEAD_BYTES: usize = 64 * 1024;

/// The next batch or anomaly found in a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WalkItem {
    /// An intact batch. [`SegmentWalk::bytes`] returns its frames, which begin at `frames_at`.
    Batch {
        at: u32,
        header: BatchHeader,
        frames_at: u32,
    },
    /// A range of damaged batches that is not at the end of the segment. [`SegmentWalk::bytes`]
    /// returns the range, which excludes the batch header if only frames are damaged. Every frame
    /// in it may have a valid CRC, since one may be misplaced from another segment.
    Broken { from: u32, to: u32 },
    /// Batches are missing, without a trace, between these offsets.
    Missing { from: u32, at: u32 },
    /// Padding between batches that should be zero but is not.
    Padding { from: u32, to: u32 },
    /// Invalid bytes after the last intact batch; always the last item before `End`.
    /// [`SegmentWalk::bytes`] returns them from `frames_at`, the expected offset of the first
    /// frame.
    Tail { from: u32, frames_at: u32, to: u32 },
    /// The end of the segment.
    End,
}

/// A cursor over the batches and damaged ranges of one segment.
#[derive(Debug)]
pub(super) struct SegmentWalk<'f> {
    file: &'f dyn DiskFile,
    owner: BatchOwner,
    compacted: bool,
    /// The offset at which reading stops.
    limit: u32,
    /// The known offset of the segment's final batch. If the data ends earlier, batches are
    /// missing.
    last_at: u32,
    /// The end offset of the last batch read.
    end: u32,
    /// The expected number of the next batch. In a compacted segment, it is a lower bound.
    number: Option<u64>,
    /// A batch found after damage, to be returned by the next step.
    pending: Option<(u32, BatchHeader)>,
    /// The frames of batches that end at or before this offset are skipped.
    skip_to: u32,
    bytes: Vec<u8>,
    ahead: ReadAhead,
}

/// A read-ahead buffer, which saves system calls because batches are short. It is discarded when
/// damage is found, since a second read may return correct bytes.
#[derive(Debug, Default)]
struct ReadAhead {
    from: u32,
    bytes: Vec<u8>,
}

impl ReadAhead {
    /// Like [`DiskFile::read_exact_at`], but reads ahead, at most to `limit`, when access is
    /// sequential.
    fn read(
        &mut self,
        file: &dyn DiskFile,
        wanted: &mut [u8],
        from: u32,
        limit: u32,
    ) -> io::Result<()> {
        let known = from
            .checked_sub(self.from)
            .and_then(|at| self.bytes.get(wide(at)..));
        if let Some(known) = known.and_then(|known| known.get(..wanted.len())) {
            wanted.copy_from_slice(known);
            return Ok(());
        }
        let more = wide(limit.saturating_sub(from)).min(AHEAD_BYTES);
        if known.is_none() || more <= wanted.len() {
            // Do not read ahead on the first read or after a seek: the following bytes may never be
            // needed.
            (self.from, self.bytes) = (from.saturating_add(narrow(wanted.len())), Vec::new());
            return file.read_exact_at(wanted, u64::from(from));
        }
        self.from = from;
        self.bytes.resize(more, 0);
        let read = file.read_exact_at(&mut self.bytes, u64::from(from));
        match self.bytes.get(..wanted.len()).filter(|_| read.is_ok()) {
            Some(known) => {
                wanted.copy_from_slice(known);
                Ok(())
            }
            None => {
                // Retry without read-ahead, since a bad sector may lie beyond the requested bytes.
                self.bytes.clear();
                file.read_exact_at(wanted, u64::from(from))
            }
        }
    }
}

impl<'f> SegmentWalk<'f> {
    /// Creates a cursor over a segment's batches, up to the offset `limit`. `first` is the number
    /// of the first batch, if known.
    pub(super) fn new(
        file: &'f dyn DiskFile,
        owner: BatchOwner,
        compacted: bool,
        first: Option<u64>,
        limit: u32,
    ) -> Self {
        let end = SEGMENT_HEADER;
        Self {
            file,
            owner,
            compacted,
            limit,
            last_at: 0,
            end,
            number: first,
            pending: None,
            skip_to: 0,
            bytes: Vec::new(),
            ahead: ReadAhead::default(),
        }
    }

    /// Reads only the headers of batches that end at or before `offset`.
    pub(super) fn skipping_to(self, offset: u32) -> Self {
        Self {
            skip_to: offset,
            ..self
        }
    }

    /// Stops the walk at `offset`. Has no effect in a compacted segment.
    pub(super) fn until(self, offset: u32) -> Self {
        Self {
            limit: if self.compacted {
                self.limit
            } else {
                self.limit.min(offset)
            },
            ..self
        }
    }

    /// Sets the known offset of a sealed segment's last batch, so that missing batches at its end
    /// are detected.
    pub(super) fn up_to(self, last_at: u32) -> Self {
        Self { last_at, ..self }
    }

    /// Resumes the walk at the batch boundary `end`. `number` is the expected number of the next
    /// batch.
    pub(super) fn resumed(self, end: u32, number: Option<u64>) -> Self {
        Self {
            end,
            number,
            ..self
        }
    }

    /// The end offset of the last batch read.
    pub(super) fn end(&self) -> u32 {
        self.end
    }

    /// The number that the next batch must have, if it is known.
    pub(super) fn next_number(&self) -> Option<u64> {
        self.number
    }

    /// The bytes of the item that `step` last returned.
    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Advances to the next batch or anomaly.
    pub(super) fn step(&mut self) -> io::Result<WalkItem> {
        loop {
            let found = match self.pending.take() {
                Some((at, header)) => self.take(at, header)?,
                None => self.find()?,
            };
            if let Some(found) = found {
                return Ok(found);
            }
        }
    }

    /// Finds the next batch, and returns it or the damage before it. Returns `None` if the batch
    /// was skipped.
    fn find(&mut self) -> io::Result<Option<WalkItem>> {
        let FrameSearch { header, nonzero } = self.search(self.end)?;
        if nonzero.is_some()
            || header
                .as_ref()
                .is_none_or(|(_, header)| !self.is_in_order(header))
        {
            self.ahead = ReadAhead::default();
        }
        let Some((at, header)) = header else {
            let Some((from, to)) = nonzero else {
                return Ok(Some(self.end_here()));
            };
            let from = (from & !7).max(self.end);
            return self.tail(from, from, to).map(Some);
        };
        if !self.is_in_order(&header) {
            let from = self.end;
            let to = header.previous_end.clamp(self.end, at);
            self.load(from, to)?;
            self.pending = Some((at, header));
            let is_empty = is_zero(&self.bytes);
            return Ok(Some(if is_empty {
                WalkItem::Missing { from: self.end, at }
            } else {
                WalkItem::Broken { from, to }
            }));
        }
        let Some((from, to)) = nonzero else {
            return self.take(at, header);
        };
        self.pending = Some((at, header));
        Ok(Some(WalkItem::Padding { from, to }))
    }

    /// Handles the end of the data: returns `End`, or `Missing` if more batches were expected.
    fn end_here(&mut self) -> WalkItem {
        if self.end > self.last_at || self.end >= self.limit {
            return WalkItem::End;
        }
        WalkItem::Missing {
            from: std::mem::replace(&mut self.end, self.limit),
            at: self.limit,
        }
    }

    fn is_in_order(&self, header: &BatchHeader) -> bool {
        let number = self.number.is_none_or(|number| {
            if self.compacted {
                header.number >= number
            } else {
                header.number == number
            }
        });
        number && header.previous_end == self.end
    }

    /// Reads the batch at offset `at`, whose header is in sequence; `None` if the batch was
    /// skipped.
    fn take(&mut self, at: u32, header: BatchHeader) -> io::Result<Option<WalkItem>> {
        let frames_at = at.saturating_add(BATCH_HEADER);
        let end = frames_at.saturating_add(header.length);
        if end > self.skip_to {
            self.load(frames_at, end)?;
            if crc32c::crc32c(&self.bytes) != header.frames_crc {
                self.ahead = ReadAhead::default();
                return self.take_broken(at, end, header).map(Some);
            }
        }
        self.end = end;
        self.number = Some(header.number.saturating_add(1));
        Ok((end > self.skip_to).then_some(WalkItem::Batch {
            at,
            header,
            frames_at,
        }))
    }

    /// Classifies a batch whose frames fail its CRC: a possibly torn tail if it is the last, and
    /// damage otherwise.
    fn take_broken(&mut self, at: u32, end: u32, header: BatchHeader) -> io::Result<WalkItem> {
        let FrameSearch {
            header: later,
            nonzero,
        } = self.search(end)?;
        if later.is_none() {
            let to = nonzero.map_or(end, |(_, to)| to);
            return self.tail(at, at.saturating_add(BATCH_HEADER), to);
        }
        let frames_at = at.saturating_add(BATCH_HEADER);
        self.load(frames_at, end)?;
        self.end = end;
        self.number = Some(header.number.saturating_add(1));
        Ok(WalkItem::Broken {
            from: frames_at,
            to: end,
        })
    }

    fn tail(&mut self, from: u32, frames_at: u32, to: u32) -> io::Result<WalkItem> {
        let is_last = to > self.last_at;
        let to = if is_last {
            self.end_of_frames(frames_at, to)?
        } else {
            self.limit
        };
        self.load(frames_at, to)?;
        self.end = self.limit;
        Ok(if is_last {
            WalkItem::Tail {
                from,
                frames_at,
                to,
            }
        } else {
            WalkItem::Broken {
                from: frames_at,
                to,
            }
        })
    }

    /// Extends `to` to the end of the last intact frame that starts in `from..to`. Only zeros
    /// follow `to`, but a frame may end in zeros.
    fn end_of_frames(&mut self, from: u32, to: u32) -> io::Result<u32> {
        let with_header = to.saturating_add(narrow(FRAME_HEADER));
        self.load(from, with_header.min(self.limit))?;
        let reaches_beyond = |at: u32| {
            let header = FrameHeader::read(self.bytes.get(wide(at - from)..)?)?;
            let end = at.saturating_add(narrow(header.length()));
            let fits = to < end && end <= self.limit;
            (header.at == at && header.is_plausible() && fits).then_some((at, end))
        };
        let Some((at, end)) = (from..to).rev().find_map(reaches_beyond) else {
            return Ok(to);
        };
        self.load(at, end)?;
        Ok(CheckedFrame::read(&self.bytes).map_or(to, |_| end))
    }

    fn load(&mut self, from: u32, to: u32) -> io::Result<()> {
        self.bytes.resize(wide(to.saturating_sub(from)), 0);
        self.ahead
            .read(self.file, &mut self.bytes, from, self.limit)
    }

    /// Searches from `from` for the segment's next batch header, and for non-zero bytes before it.
    fn search(&mut self, from: u32) -> io::Result<FrameSearch> {
        let mut found = FrameSearch {
            header: None,
            nonzero: None,
        };
        let mut chunk = Vec::new();
        let mut at = from;
        // The first read is short: mostly the next batch begins where the last one ended.
        let mut wanted = BATCH_HEADER + 8;
        while at < self.limit && found.header.is_none() {
            let next = (at & !7).saturating_add(wanted).min(self.limit);
            let headers = BATCH_HEADER + narrow(FRAME_HEADER);
            let to = next.saturating_add(headers).min(self.limit);
            chunk.resize(wide(to - at), 0);
            self.ahead.read(self.file, &mut chunk, at, self.limit)?;
            self.search_chunk(&chunk, at, next, &mut found);
            (at, wanted) = (next, SEARCH_BYTES);
        }
        Ok(found)
    }

    /// Searches `chunk`, which begins at `from`, for headers that begin before `next`.
    fn search_chunk(&self, chunk: &[u8], from: u32, next: u32, found: &mut FrameSearch) {
        let own = chunk.get(..wide(next - from)).unwrap_or_default();
        if is_zero(own) {
            return;
        }
        let headers = (align(from)..next).step_by(8).find_map(|at| {
            let bytes = chunk
                .get(wide(at - from)..)
                .filter(|bytes| bytes.starts_with(&BATCH_MAGIC))?;
            BatchHeader::read(bytes, self.owner)
                .filter(|header| self.fits(at, header))
                .filter(|header| !is_misplaced((at, header), bytes, self.end, self.compacted))
                .map(|header| (at, header))
        });
        found.header = headers;
        let before = headers.map_or(own, |(at, _)| {
            own.get(..wide(at - from)).unwrap_or_default()
        });
        let place = |index: usize| from.saturating_add(narrow(index));
        if let Some(first) = before.iter().position(|byte| *byte != 0)
            && let Some(last) = before.iter().rposition(|byte| *byte != 0)
        {
            let first = found.nonzero.map_or(place(first), |(first, _)| first);
            found.nonzero = Some((first, place(last + 1)));
        }
    }

    fn fits(&self, at: u32, header: &BatchHeader) -> bool {
        let end = u64::from(at) + u64::from(BATCH_HEADER) + u64::from(header.length);
        end <= u64::from(self.limit) && header.previous_end <= at
    }
}

/// Whether the batch header at the start of `bytes` is a stray copy of an earlier one, which the
/// disk wrote at `at`. Trusting it would skip intact frames around it. `passed` is the end of the
/// last trusted batch.
///
/// A batch starts where the previous one ended, unless recovery cut a tail there. In that case, its
/// first frame records where it was written. That frame may be damaged, so a mismatch alone proves
/// nothing: the frame must have the original batch's offset, or the header must point back before
/// `passed`.
pub(super) fn is_misplaced(
    (at, header): (u32, &BatchHeader),
    bytes: &[u8],
    passed: u32,
    compacted: bool,
) -> bool {
    let original = align(header.previous_end);
    if original == at {
        return false;
    }
    let first = bytes.get(wide(BATCH_HEADER)..).and_then(FrameHeader::read);
    let is_at = |at: u32| first.is_some_and(|first| first.at == at.saturating_add(BATCH_HEADER));
    compacted || is_at(original) || (header.previous_end < passed && !is_at(at))
}

/// The result of searching for the next batch header.
struct FrameSearch {
    header: Option<(u32, BatchHeader)>,
    /// The range of non-zero bytes before the header, with an exclusive end.
    nonzero: Option<(u32, u32)>,
}

/// An intact frame or a damaged range within a batch.
#[derive(Debug)]
pub(super) enum BatchPiece<'a> {
    /// The offset and contents of a frame with a valid CRC.
    Frame(u32, CheckedFrame<'a>),
    /// The start and end offsets of bytes that are not a valid frame.
    Bad(u32, u32),
}

/// Splits `bytes`, read at offset `base`, into intact frames and damaged ranges, and passes them to
/// `visit`.
///
/// A damaged frame is skipped by the length in its header if that leads to a plausible boundary;
/// otherwise the search advances byte by byte. In a compacted segment a frame's offset cannot be
/// checked, so such headers are trusted only where a frame is expected, and positions must ascend.
/// Ranges of zeros are not reported.
pub(super) fn pieces<'a>(
    bytes: &'a [u8],
    base: u32,
    compacted: bool,
    visit: &mut dyn FnMut(BatchPiece<'a>),
) {
    let mut offset = 0;
    let mut bad_from = None;
    let mut expected = true;
    let mut last_at = 0;
    let report = |from: &mut Option<usize>, to: usize, visit: &mut dyn FnMut(BatchPiece<'a>)| {
        if let Some(start) = from.take()
            && !is_zero(bytes.get(start..to).unwrap_or_default())
        {
            visit(BatchPiece::Bad(
                base.saturating_add(narrow(start)),
                base.saturating_add(narrow(to)),
            ));
        }
    };
    while let Some(rest) = bytes.get(offset..).filter(|rest| !rest.is_empty()) {
        let at = base.saturating_add(narrow(offset));
        let fits = |header: &FrameHeader| {
            if compacted {
                header.at >= last_at
            } else {
                header.at == at
            }
        };
        let header = FrameHeader::read(rest).filter(fits);
        let trusted = header.filter(|header| expected || header.is_plausible());
        if let Some(frame) = trusted.and_then(|_| CheckedFrame::read(rest)) {
            report(&mut bad_from, offset, visit);
            offset += frame.bytes.len();
            (expected, last_at) = (true, frame.header.at);
            visit(BatchPiece::Frame(at, frame));
            continue;
        }
        bad_from.get_or_insert(offset);
        let believed = header.filter(|_| expected || !compacted);
        let believed = believed.filter(|header| is_believable(rest, at, header, compacted));
        expected = believed.is_some();
        offset += believed.map_or(1, |header| header.length());
    }
    report(&mut bad_from, bytes.len(), visit);
}

/// Like [`pieces`], but follows the offset table of a compacted segment. A misplaced frame counts
/// as damage, and cannot hide other frames.
pub(super) fn listed_pieces<'a>(
    bytes: &'a [u8],
    base: u32,
    table: &[(u32, u32)],
    visit: &mut dyn FnMut(BatchPiece<'a>),
) {
    let bad = |from: usize, to: usize| {
        let [from_at, to_at] = [from, to].map(|offset| base.saturating_add(narrow(offset)));
        let content = bytes.get(from..to).unwrap_or_default();
        (!is_zero(content)).then_some(BatchPiece::Bad(from_at, to_at))
    };
    let mut done = 0;
    for (at, offset) in table.iter().copied().filter(|(_, offset)| *offset >= base) {
        let start = wide(offset - base);
        let frame = bytes.get(start..).and_then(CheckedFrame::read);
        if let Some(frame) = frame.filter(|frame| frame.header.at == at) {
            bad(done, start).into_iter().for_each(&mut *visit);
            done = start + frame.bytes.len();
            visit(BatchPiece::Frame(offset, frame));
        }
    }
    bad(done, bytes.len()).into_iter().for_each(visit);
}

/// Whether `bytes` holds only intact frames and zeros. Recovery has already re-appended the frames
/// of such a tail.
pub(super) fn is_whole(bytes: &[u8], base: u32, compacted: bool) -> bool {
    let mut is_whole = true;
    pieces(bytes, base, compacted, &mut |piece| {
        is_whole &= matches!(piece, BatchPiece::Frame(..))
    });
    is_whole
}

/// Passes the intact frames in `bytes`, written at offset `at` of an uncompacted segment, to
/// `visit`. This is for observing a log's writes, and does not check that the frames belong to a
/// valid batch.
pub fn frames_written(bytes: &[u8], at: u32, visit: &mut dyn FnMut(Frame<'_>)) {
    pieces(bytes, at, false, &mut |piece| {
        if let BatchPiece::Frame(_, frame) = piece
            && let Ok(contents) = FrameContents::of(frame)
        {
            contents.each(|_, frame| visit(frame));
        }
    });
}

/// Whether the length in a frame's header can be trusted: skipping that many bytes of `rest`
/// reaches its end, another plausible frame header or another batch.
fn is_believable(rest: &[u8], at: u32, header: &FrameHeader, compacted: bool) -> bool {
    let length = header.length();
    let Some(next) = rest
        .get(length..)
        .filter(|_| header.is_plausible() && length >= FRAME_HEADER)
    else {
        return false;
    };
    let next_at = at.saturating_add(narrow(length));
    let padding = wide(align(next_at) - next_at);
    let batch = next
        .get(padding..)
        .is_some_and(|bytes| bytes.starts_with(&BATCH_MAGIC));
    let frame = FrameHeader::read(next);
    let fits = |frame: &FrameHeader| {
        if compacted {
            frame.at > header.at
        } else {
            frame.at == next_at
        }
    };
    let frame = frame.is_some_and(|frame| frame.is_plausible() && fits(&frame));
    next.is_empty() || batch || frame
}
