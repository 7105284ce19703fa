//! Walking through a segment, batch by batch, past any damage.
//!
//! The one reader of segments: recovery, scans, verification and compaction all walk. It never
//! decides what to do about damage, never writes, and never takes a byte for a frame unless the
//! frame's CRC, and in a segment that was not compacted its own offset, say so.
//!
//! A batch is in order if it states the number after that of the batch before it and the place
//! where that one ended. Bytes between two batches in order are no part of the log. Where a batch
//! is not in order, batches between are lost, and the frames among their remains are looked for one
//! by one.

use super::batch::{BATCH_HEADER, BATCH_MAGIC, BatchHeader, BatchOwner};
use super::bytes::{align, is_zero, narrow, wide};
use super::frame::{CheckedFrame, FRAME_HEADER, Frame, FrameHeader};
use super::segment::SEGMENT_HEADER;
use crate::disk::DiskFile;
use std::io;

/// How much is read at once when looking for the next batch, in bytes; a multiple of 8.
const SEARCH_BYTES: u32 = 64 * 1024;

/// How much is read at once while one batch follows the other, in bytes.
const AHEAD_BYTES: usize = 64 * 1024;

/// What a walk comes across next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WalkItem {
    /// A whole batch; [`SegmentWalk::bytes`] are its frames, which begin at `frames_at`.
    Batch {
        at: u32,
        header: BatchHeader,
        frames_at: u32,
    },
    /// A stretch where one or more batches are damaged, although later ones are there;
    /// [`SegmentWalk::bytes`] is all of it, but for the header of a batch of which only frames are
    /// damaged. All frames in it may be whole: one may be of another segment.
    Broken { from: u32, to: u32 },
    /// Batches are missing, without a trace, between these offsets.
    Missing { from: u32, at: u32 },
    /// Bytes between batches that should be zero.
    Padding { from: u32, to: u32 },
    /// Bytes after the last whole batch that are none; [`SegmentWalk::bytes`] is what lies from
    /// `frames_at` on, where the first frame may be expected. Comes last.
    Tail { from: u32, frames_at: u32, to: u32 },
    /// Nothing more.
    End,
}

/// A walk through one segment.
#[derive(Debug)]
pub(super) struct SegmentWalk<'f> {
    file: &'f dyn DiskFile,
    owner: BatchOwner,
    compacted: bool,
    /// Nothing is read from here on.
    limit: u32,
    /// Where the last batch is known to begin: if the end comes earlier, batches are missing.
    last_at: u32,
    /// Where the last batch ended.
    end: u32,
    /// The number that the next batch must have, or in a compacted segment at least have.
    number: Option<u64>,
    /// A batch that was found, behind something that was reported.
    pending: Option<(u32, BatchHeader)>,
    /// Batches that end before are not read.
    skip_to: u32,
    bytes: Vec<u8>,
    ahead: ReadAhead,
}

/// What was read of the file beyond what was wanted, since batches are short and calls of the disk
/// are not cheap. Where something is wrong it is forgotten: the disk may have it right the next
/// time.
#[derive(Debug, Default)]
struct ReadAhead {
    from: u32,
    bytes: Vec<u8>,
}

impl ReadAhead {
    /// Reads as [`DiskFile::read_exact_at`] does, and on up to `limit` if this follows what was
    /// read last.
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
            // The first read, or one far from the last: the following bytes may never be wanted.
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
                // A bad sector further on is no reason to miss what lies before it.
                self.bytes.clear();
                file.read_exact_at(wanted, u64::from(from))
            }
        }
    }
}

impl<'f> SegmentWalk<'f> {
    /// A walk from the first batch to `limit`; `first` is the number of the first batch, if it is
    /// known.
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
            skip_to: if self.compacted { 0 } else { offset },
            ..self
        }
    }

    /// Reads nothing from `offset` on.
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

    /// The same walk through a sealed segment, whose last batch begins at `last_at`.
    pub(super) fn up_to(self, last_at: u32) -> Self {
        Self { last_at, ..self }
    }

    /// The same walk, gone on from where a batch ended; `number` is what the next one must have.
    pub(super) fn resumed(self, end: u32, number: Option<u64>) -> Self {
        Self {
            end,
            number,
            ..self
        }
    }

    /// Where the last batch ended.
    pub(super) fn end(&self) -> u32 {
        self.end
    }

    /// The number that the next batch must have, if it is known.
    pub(super) fn next_number(&self) -> Option<u64> {
        self.number
    }

    /// The bytes of what was found last.
    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Goes on to the next thing.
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

    /// Finds the next batch and says what lies before it; `None` if the batch was skipped.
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

    /// Nothing more is there: either that is all, or the last batches are gone.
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

    /// Reads the batch at `at`, which is in order; `None` if it was skipped.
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

    /// A batch whose frames do not match its header: the last one may be torn, one before it is
    /// damaged.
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

    /// Where the last whole frame ends that begins between `from` and `to`, at least `to`. Only
    /// zeros follow `to`, but a frame may end in some.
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

    /// Looks for the next header of this segment from `from` on, and for what is not zero before
    /// it.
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

/// Whether the header at the start of `bytes` is a copy of an earlier one, which the disk put at
/// `at`. To believe it would be to pass over whole frames before and behind it. `passed` is where
/// the last batch that was believed ends.
///
/// A batch begins where the one before ended, unless recovery cut something there. Then its first
/// frame tells where it was written. That frame may be damaged, so another offset in it is not
/// enough: it is that of the original, or the header leads back to what was passed.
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

/// What a search found.
struct FrameSearch {
    header: Option<(u32, BatchHeader)>,
    /// From the first to behind the last byte before it that is not zero.
    nonzero: Option<(u32, u32)>,
}

/// A part of a batch or of its remains.
#[derive(Debug)]
pub(super) enum BatchPiece<'a> {
    /// A frame whose CRC is right, and its offset.
    Frame(u32, CheckedFrame<'a>),
    /// Bytes that are none, from and to.
    Bad(u32, u32),
}

/// Takes the frames out of `bytes`, which begin at the offset `base`, and hands what is between
/// them to `visit` too.
///
/// Where a frame is damaged, its header is believed if that leads to something believable; else
/// every next byte is tried. In a compacted segment, where a frame does not prove its offset,
/// headers are believed only where a frame is expected, and positions must ascend. Zeros are not
/// reported.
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

/// As [`pieces`], for a compacted segment whose table gives the `at` and the offset of each frame.
/// A frame that the disk put elsewhere is none, and hides no other.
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

/// Whether there is nothing but whole frames in `bytes`, and zeros. An end that was left like this
/// was saved elsewhere.
pub(super) fn is_whole(bytes: &[u8], base: u32, compacted: bool) -> bool {
    let mut is_whole = true;
    pieces(bytes, base, compacted, &mut |piece| {
        is_whole &= matches!(piece, BatchPiece::Frame(..))
    });
    is_whole
}

/// Hands the whole frames among `bytes`, which were written at offset `at` of a segment that was
/// never compacted, to `visit`. It does not check that they are part of a log; it serves callers
/// that observe a log's writes.
pub fn frames_written(bytes: &[u8], at: u32, visit: &mut dyn FnMut(Frame<'_>)) {
    pieces(bytes, at, false, &mut |piece| {
        if let BatchPiece::Frame(_, frame) = piece
            && let Ok(frame) = frame.decode()
        {
            visit(frame);
        }
    });
}

/// Whether the header at the start of `rest` leads to the end, to another plausible header or to
/// another batch.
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
