//! Reads frames as they are appended to a log.
//!
//! It never waits and never reads a batch twice. A poll costs only the reading of the new frames,
//! and nothing if there are none.

use super::error::FrameReadError;
use super::position::LogPosition;
use super::reader::{LogReader, ScanItem, WalkStep, visit_next};
use super::shared::SharedSegment;
use std::cell::Cell;
use std::ops::ControlFlow;
use std::sync::Arc;

/// A cursor that follows the log as it grows.
#[derive(Debug)]
pub struct LogTail {
    reader: LogReader,
    /// The position up to which the log has been read.
    position: LogPosition,
    /// The resume point in the segment's file: generation, offset, and the next batch number if
    /// known.
    within: Option<(u32, u32, Option<u64>)>,
}

impl LogReader {
    /// Starts following the log at `from`, which must be a batch boundary, such as a value of
    /// [`LogReader::end`].
    pub fn tail(&self, from: LogPosition) -> LogTail {
        LogTail {
            reader: self.clone(),
            position: from,
            within: Some((0, from.at, None)),
        }
    }
}

impl LogTail {
    /// The position up to which the log has been read.
    pub fn position(&self) -> LogPosition {
        self.position
    }

    /// Passes the next batch or damaged range before `until` to `visit`, and returns whether there
    /// was one. `until` must be a batch boundary.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`LogReader::scan`]. The next call retries at the same position.
    pub fn next(
        &mut self,
        until: LogPosition,
        visit: &mut dyn FnMut(ScanItem<'_>),
    ) -> Result<bool, FrameReadError> {
        while self.position < until {
            let Some(segment) = self
                .reader
                .shared
                .segments_from(self.position.segment)
                .into_iter()
                .next()
            else {
                return Ok(false);
            };
            if segment.number() > until.segment {
                return Ok(false);
            }
            if segment.number() > self.position.segment {
                self.position = LogPosition {
                    segment: segment.number(),
                    at: 0,
                };
                self.within = None;
            }
            if self.step(&segment, until, visit)? {
                return Ok(true);
            }
            if segment.number() == until.segment {
                self.position = until;
                return Ok(false);
            }
            self.position = LogPosition {
                segment: segment.number().saturating_add(1),
                at: 0,
            };
            self.within = None;
        }
        Ok(false)
    }

    /// Reads the next batch with unread frames. Returns `false` at the end of the segment.
    fn step(
        &mut self,
        segment: &Arc<SharedSegment>,
        until: LogPosition,
        visit: &mut dyn FnMut(ScanItem<'_>),
    ) -> Result<bool, FrameReadError> {
        let from = self.position;
        let resumed = self
            .within
            .filter(|(generation, ..)| *generation == segment.generation);
        let mut walk = match resumed {
            Some((_, at, number)) => segment.walk().resumed(at, number),
            // The segment is new or was compacted meanwhile, so resume by position rather than by
            // file offset.
            None => segment
                .walk_from(from.at)
                .map_err(|source| FrameReadError::Io { at: from, source })?,
        };
        if until.segment == segment.number() {
            walk = walk.until(until.at);
        }
        let any = Cell::new(false);
        let last = Cell::new(from);
        let mut hand_on = |item: ScanItem<'_>| {
            let is_new = match &item {
                ScanItem::Frame(at, _) => *at >= from,
                ScanItem::Damage(_) => true,
            };
            if is_new {
                any.set(true);
                if let ScanItem::Frame(at, _) = &item {
                    last.set(LogPosition {
                        at: at.at.saturating_add(1),
                        ..*at
                    });
                }
                visit(item);
            }
            ControlFlow::Continue(())
        };
        while let WalkStep::Batch(_) = visit_next(segment, &mut walk, &mut hand_on)? {
            if any.get() {
                let end = LogPosition {
                    segment: segment.number(),
                    at: walk.end(),
                };
                self.position = if segment.is_compacted() {
                    last.get()
                } else {
                    end
                };
                self.within = Some((segment.generation, walk.end(), walk.next_number()));
                return Ok(true);
            }
        }
        Ok(false)
    }
}
