//! Reading the log: one frame by its position, or everything in order.
//!
//! Every frame is checked against its CRC every time it is read. A reader never waits for the
//! writer, never sees a frame that is not durable, and never returns a frame that is not the one
//! that was written there.

use super::bytes::{narrow, wide};
use super::error::FrameReadError;
use super::frame::{CheckedFrame, Frame};
use super::position::LogPosition;
use super::report::{DamageKind, LogDamage};
use super::row::FrameContents;
use super::shared::{SharedLog, SharedSegment};
use super::walk::{BatchPiece, SegmentWalk, WalkItem, is_whole};
use super::window::SegmentWindow;
use std::ops::ControlFlow;
use std::sync::Arc;

/// Largest gap between two frames that share one read. Reading the gap costs less than another
/// system call.
const GAP_BYTES_MAX: u32 = 2 << 10;
/// Maximum number of frames in one read.
const RUN_FRAMES_MAX: usize = 128;

/// Reads a log. Cheap to clone; any number of threads may read at once.
#[derive(Clone, Debug)]
pub struct LogReader {
    pub(super) shared: Arc<SharedLog>,
}

/// A frame or a damaged range found by a log scan.
#[derive(Debug)]
pub enum ScanItem<'a> {
    /// A frame, including seals and offset tables. A [`Frame::Lost`] that replaces a damaged frame
    /// is preceded by a `Damage` item.
    Frame(LogPosition, Frame<'a>),
    /// A damaged range of the log. Damaged frames are never served.
    Damage(LogDamage),
}

/// A frame that was read, with the bytes it borrows from.
#[derive(Clone, Debug)]
pub struct OwnedFrame {
    position: LogPosition,
    bytes: Vec<u8>,
}

impl OwnedFrame {
    pub(super) fn new(position: LogPosition, frame: &Frame<'_>) -> Self {
        let mut bytes = Vec::with_capacity(frame.length());
        frame.encode(position.at, &mut bytes);
        Self { position, bytes }
    }

    /// The frame's position in the log.
    pub fn position(&self) -> LogPosition {
        self.position
    }

    /// The frame. Cost: the decoding of a header; nothing is copied and no CRC computed.
    pub fn frame(&self) -> Frame<'_> {
        let decoded = CheckedFrame::trust(&self.bytes).and_then(|frame| frame.decode().ok());
        let Some(frame) = decoded else {
            unreachable!("these bytes were encoded from a frame")
        };
        frame
    }
}

impl LogReader {
    /// The id of the store that this log belongs to, as written in each segment's header.
    pub fn store_id(&self) -> [u8; 16] {
        self.shared.store
    }

    /// The end of the log. All frames below it are durable, and all future frames will be at or
    /// above it.
    pub fn end(&self) -> LogPosition {
        self.shared.end()
    }

    /// About how many bytes of log lie before `position`.
    pub fn bytes_before(&self, position: LogPosition) -> u64 {
        self.shared.bytes_before(position)
    }

    /// The length of a segment's durable part in bytes; 0 if it is missing.
    pub fn segment_bytes(&self, number: u32) -> u32 {
        self.shared.segment(number).map_or(0, |it| it.end())
    }

    /// Reads the frame at `position`; `length` is that of the whole frame, [`Frame::length`].
    ///
    /// Cost: one read of 3 KiB more than `length`, and the CRC of the frame or its row. A long row
    /// takes another read, and so does a compacted segment.
    ///
    /// # Errors
    ///
    /// Returns [`FrameReadError::Gone`] if compaction dropped the frame or it never existed, and
    /// [`FrameReadError::Damaged`] if the bytes are not a frame of that length written at that
    /// position.
    pub fn read(&self, position: LogPosition, length: u32) -> Result<OwnedFrame, FrameReadError> {
        if position >= self.end() {
            return Err(FrameReadError::Gone(position));
        }
        let segment = self.shared.segment(position.segment);
        let mut window = SegmentWindow::new(segment.ok_or(FrameReadError::Damaged(position))?);
        let contents = window.contents(position, length)?;
        wanted_frame(&contents, position, length, &mut Vec::new())
            .map(|frame| OwnedFrame::new(position, &frame))
            .ok_or(FrameReadError::Damaged(position))
    }

    /// Reads `frames`, given as ascending positions with lengths, and passes each to `visit` with
    /// its index in the slice. Nearby frames share one read. Unreadable frames are skipped;
    /// [`LogReader::read`] returns the reason.
    pub fn read_each(
        &self,
        frames: &[(LogPosition, u32)],
        visit: &mut dyn FnMut(usize, Frame<'_>),
    ) {
        let are_near = |(one, length): &(LogPosition, u32), (next, _): &(LogPosition, u32)| {
            one.segment == next.segment
                && next.at <= one.at.saturating_add(*length).saturating_add(GAP_BYTES_MAX)
        };
        let mut done = 0;
        for run in frames
            .chunk_by(are_near)
            .flat_map(|run| run.chunks(RUN_FRAMES_MAX))
        {
            self.read_run(run, &mut |number, frame| visit(done + number, frame));
            done += run.len();
        }
    }

    /// Reads nearby frames of one segment. A row is checked and parsed once for all its claims.
    fn read_run(&self, run: &[(LogPosition, u32)], visit: &mut dyn FnMut(usize, Frame<'_>)) {
        let Some(((first, _), (last, last_length))) = run.first().zip(run.last()) else {
            return;
        };
        let Some(mut window) = self.shared.segment(first.segment).map(SegmentWindow::new) else {
            return;
        };
        window.expect(first.at..last.at.saturating_add(*last_length));
        let mut archive = Vec::new();
        let mut next = 0;
        while let Some(&(position, length)) = run.get(next) {
            let tried = next;
            if let Ok(contents) = window.contents(position, length) {
                while let Some(&(position, length)) = run.get(next)
                    && let Some(frame) = wanted_frame(&contents, position, length, &mut archive)
                {
                    visit(next, frame);
                    next += 1;
                }
            }
            next = next.max(tried + 1);
        }
    }

    /// Whether the batch that contains the frame at `position` is intact. A frame records its
    /// offset but not its segment, so only the batch's CRC reveals a frame misplaced from another
    /// segment.
    ///
    /// Reads the batch and all earlier batch headers.
    ///
    /// # Errors
    ///
    /// Returns [`FrameReadError::Io`] if a read fails.
    pub fn vouches_for(&self, position: LogPosition) -> Result<bool, FrameReadError> {
        let Some(segment) = self.shared.segment(position.segment) else {
            return Ok(false);
        };
        let failed = |source| FrameReadError::Io {
            at: position,
            source,
        };
        let mut walk = segment.walk_from(position.at).map_err(failed)?;
        loop {
            let found = walk.step().map_err(failed)?;
            let (base, is_whole) = match found {
                WalkItem::End | WalkItem::Tail { .. } => return Ok(false),
                WalkItem::Padding { .. } | WalkItem::Missing { .. } => continue,
                WalkItem::Batch { frames_at, .. } => (frames_at, true),
                WalkItem::Broken { from, .. } => (from, false),
            };
            let mut is_here = false;
            let read = segment.pieces((walk.bytes(), base), !is_whole, &mut |piece| {
                if let BatchPiece::Frame(_, checked) = piece
                    && let Ok(contents) = FrameContents::of(checked)
                {
                    is_here |= contents.get(position.at, &mut Vec::new()).is_some();
                }
            });
            read.map_err(failed)?;
            if is_here {
                return Ok(is_whole);
            }
        }
    }

    /// Passes frames and damage to `visit` in log order, from `from` to the current end. Returns
    /// the position at which to resume.
    ///
    /// `visit` may stop the scan. Only one batch or damaged range is in memory at a time.
    ///
    /// # Errors
    ///
    /// Returns [`FrameReadError::Io`] if a read fails, and [`FrameReadError::Upgrade`] if a newer
    /// release wrote a frame.
    pub fn scan(
        &self,
        from: LogPosition,
        visit: &mut dyn FnMut(ScanItem<'_>) -> ControlFlow<()>,
    ) -> Result<LogPosition, FrameReadError> {
        let end = self.end();
        let segments = self.shared.segments_from(from.segment);
        let mut next = from.segment.max(1);
        for segment in segments
            .into_iter()
            .filter(|segment| segment.number() <= end.segment)
        {
            for missing in next..segment.number() {
                if visit(ScanItem::Damage(LogDamage::missing(missing))).is_break() {
                    return Ok(LogPosition {
                        segment: missing + 1,
                        at: 0,
                    });
                }
            }
            next = segment.number().saturating_add(1);
            let skip_to = if segment.number() == from.segment {
                from.at
            } else {
                0
            };
            let limit = if segment.number() == end.segment {
                end.at
            } else {
                u32::MAX
            };
            let failed = |source| FrameReadError::Io { at: from, source };
            let mut walk = segment.walk_from(skip_to).map_err(failed)?.until(limit);
            let mut stopped = None;
            let mut above = |item: ScanItem<'_>| match item {
                ScanItem::Frame(at, _) if at < from || at >= end => ControlFlow::Continue(()),
                ScanItem::Frame(at, _) => {
                    let flow = visit(item);
                    stopped = flow.is_break().then_some(LogPosition {
                        at: at.at.saturating_add(1),
                        ..at
                    });
                    flow
                }
                ScanItem::Damage(_) => visit(item),
            };
            loop {
                match visit_next(&segment, &mut walk, &mut above)? {
                    WalkStep::Batch(ControlFlow::Continue(())) => {}
                    WalkStep::Batch(ControlFlow::Break(())) => {
                        let here = LogPosition {
                            segment: segment.number(),
                            at: walk.end(),
                        };
                        return Ok(stopped.unwrap_or(here));
                    }
                    WalkStep::End => break,
                }
            }
        }
        Ok(end.max(from))
    }
}

/// The frame at `position`, if `contents` has it, with this length and not as a mark of its loss.
fn wanted_frame<'a>(
    contents: &'a FrameContents<'_>,
    position: LogPosition,
    length: u32,
    archive: &'a mut Vec<u8>,
) -> Option<Frame<'a>> {
    let frame = contents.get(position.at, archive)?;
    (frame.length() == wide(length) && !frame.marks_loss_at(position)).then_some(frame)
}

/// The result of one step through a segment.
pub(super) enum WalkStep {
    /// A batch or a damaged range was visited. Holds the visitor's decision whether to continue.
    Batch(ControlFlow<()>),
    /// The end of the segment was reached.
    End,
}

/// Takes one step of `walk` through `segment` and hands what it finds to `visit`.
pub(super) fn visit_next(
    segment: &SharedSegment,
    walk: &mut SegmentWalk<'_>,
    visit: &mut dyn FnMut(ScanItem<'_>) -> ControlFlow<()>,
) -> Result<WalkStep, FrameReadError> {
    let place = |at| LogPosition {
        segment: segment.number(),
        at,
    };
    let found = walk.step().map_err(|source| FrameReadError::Io {
        at: place(walk.end()),
        source,
    })?;
    let (base, is_reported) = match found {
        WalkItem::End => return Ok(WalkStep::End),
        WalkItem::Missing { from, at } => {
            let damage = LogDamage::new(DamageKind::BatchesMissing, segment, from, at);
            return Ok(WalkStep::Batch(visit(ScanItem::Damage(damage))));
        }
        WalkItem::Padding { from, to } => {
            let damage = LogDamage::new(DamageKind::Padding, segment, from, to);
            return Ok(WalkStep::Batch(visit(ScanItem::Damage(damage))));
        }
        // An intact batch may be a stray copy from elsewhere in the segment; its frames' offsets
        // reveal that.
        WalkItem::Batch { frames_at, .. } => (frames_at, false),
        WalkItem::Tail { frames_at, .. }
            if is_whole(walk.bytes(), frames_at, segment.is_compacted()) =>
        {
            (frames_at, true)
        }
        // Report the damaged range, then visit its intact frames. Some may be missing or misplaced.
        WalkItem::Broken { from, to }
        | WalkItem::Tail {
            frames_at: from,
            to,
            ..
        } => {
            if visit(ScanItem::Damage(LogDamage::new(
                DamageKind::Frames,
                segment,
                from,
                to,
            )))
            .is_break()
            {
                return Ok(WalkStep::Batch(ControlFlow::Break(())));
            }
            (from, true)
        }
    };
    let mut outcome = Ok(ControlFlow::Continue(()));
    let read = segment.pieces((walk.bytes(), base), is_reported, &mut |piece| {
        if !matches!(outcome, Ok(ControlFlow::Continue(()))) {
            return;
        }
        outcome = match piece {
            BatchPiece::Bad(..) if is_reported => return,
            BatchPiece::Bad(from, to) => Ok(visit(ScanItem::Damage(LogDamage::new(
                DamageKind::Frames,
                segment,
                from,
                to,
            )))),
            BatchPiece::Frame(offset, frame) => {
                let at = place(frame.header.at);
                let to = offset.saturating_add(narrow(frame.bytes.len()));
                let contents = FrameContents::of(frame)
                    .map_err(|source| FrameReadError::Upgrade { at, source });
                contents.map(|contents| {
                    let mut flow = ControlFlow::Continue(());
                    contents.each(|at, frame| {
                        if flow.is_continue() && frame.marks_loss_at(place(at)) {
                            let damage = LogDamage::new(DamageKind::Frames, segment, offset, to);
                            flow = visit(ScanItem::Damage(damage));
                        }
                        if flow.is_continue() {
                            flow = visit(ScanItem::Frame(place(at), frame));
                        }
                    });
                    flow
                })
            }
        };
    });
    read.map_err(|source| FrameReadError::Io {
        at: place(base),
        source,
    })?;
    outcome.map(WalkStep::Batch)
}
