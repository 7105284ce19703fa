//! Re-reads the log to find damage before a reader needs the damaged frames.
//!
//! Checks every CRC, the chain of batches in each segment and the chain of segments through the
//! manifest. It never checks ids or signatures, which is the caller's work for the frames it is
//! handed, and it repairs nothing.

use super::error::FrameReadError;
use super::manifest::{ManifestEntry, SealedSegment};
use super::position::LogPosition;
use super::reader::{LogReader, ScanItem, WalkStep, visit_next};
use super::report::{DamageKind, LogDamage};
use super::segment::{SEGMENT_HEADER, SegmentHeader};
use super::shared::SharedSegment;
use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;

/// The progress of a scrubber after one step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScrubProgress {
    /// How many bytes this step read.
    pub bytes: u64,
    /// The segment and the file offset, in its current generation, at which the next step resumes.
    pub next: LogPosition,
    /// Whether the whole log has been read. The next step then starts a new pass.
    pub complete: bool,
}

/// Re-reads a log in steps, so that the caller can limit the rate.
#[derive(Debug)]
pub struct LogScrubber {
    reader: LogReader,
    /// The number of the next segment to check for damage.
    segment: u32,
    /// The resume point within `segment`: generation, offset and next batch number.
    within: Option<(u32, u32, Option<u64>)>,
    /// The number of the last batch of the segment before.
    last_number: Option<u64>,
}

impl LogReader {
    /// Reads everything that is durable and hands frames and damage to `visit`, in log order.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`LogReader::scan`]. Damage is not an error.
    pub fn verify(&self, visit: &mut dyn FnMut(ScanItem<'_>)) -> Result<(), FrameReadError> {
        let mut scrubber = self.scrubber();
        while !scrubber.step(u64::MAX, visit)?.complete {}
        Ok(())
    }

    /// Creates a scrubber at the start of the log.
    pub fn scrubber(&self) -> LogScrubber {
        LogScrubber {
            reader: self.clone(),
            segment: 0,
            within: None,
            last_number: None,
        }
    }
}

impl LogScrubber {
    /// Reads about `bytes_max` bytes, at least one batch, and hands what it finds to `visit`.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`LogReader::scan`]. The next step retries at the same position.
    pub fn step(
        &mut self,
        bytes_max: u64,
        visit: &mut dyn FnMut(ScanItem<'_>),
    ) -> Result<ScrubProgress, FrameReadError> {
        let mut bytes = 0;
        let shared = Arc::clone(&self.reader.shared);
        for segment in shared.segments_from(self.segment) {
            for missing in self.segment.max(1)..segment.number() {
                visit(ScanItem::Damage(LogDamage::missing(missing)));
                self.last_number = None; // the number of batches in the missing segment is unknown
            }
            let entry = shared.manifest().segments.get(&segment.number()).copied();
            bytes += self.step_segment(&segment, entry, bytes_max.saturating_sub(bytes), visit)?;
            if let Some((_, at, _)) = self.within {
                return Ok(ScrubProgress {
                    bytes,
                    next: LogPosition {
                        segment: self.segment,
                        at,
                    },
                    complete: false,
                });
            }
            if bytes >= bytes_max && shared.end().segment >= self.segment {
                return Ok(ScrubProgress {
                    bytes,
                    next: LogPosition {
                        segment: self.segment,
                        at: 0,
                    },
                    complete: false,
                });
            }
        }
        *self = self.reader.scrubber();
        Ok(ScrubProgress {
            bytes,
            next: LogPosition::START,
            complete: true,
        })
    }

    /// Continues reading one segment, and returns the number of bytes read.
    fn step_segment(
        &mut self,
        segment: &SharedSegment,
        entry: Option<ManifestEntry>,
        bytes_max: u64,
        visit: &mut dyn FnMut(ScanItem<'_>),
    ) -> Result<u64, FrameReadError> {
        // Restart a segment that was compacted since the last step.
        let resumed = self
            .within
            .filter(|(generation, ..)| *generation == segment.generation);
        let sealed = entry
            .filter(|entry| entry.generation == segment.generation)
            .and_then(|it| it.sealed);
        let mut walk = segment.walk();
        if let Some(sealed) = sealed.filter(|sealed| sealed.length == segment.end()) {
            walk = walk.up_to(sealed.last_at);
        }
        if let Some((_, at, number)) = resumed {
            walk = walk.resumed(at, number);
        } else {
            self.check_start(segment, visit)?;
        }
        let from = walk.end();
        let mut hand_on = |item: ScanItem<'_>| {
            visit(item);
            ControlFlow::Continue(())
        };
        loop {
            if let WalkStep::End = visit_next(segment, &mut walk, &mut hand_on)? {
                break;
            }
            let read = u64::from(walk.end().saturating_sub(from));
            if read >= bytes_max && walk.end() < segment.end() {
                self.segment = segment.number();
                self.within = Some((segment.generation, walk.end(), walk.next_number()));
                return Ok(read);
            }
        }
        let last = walk.next_number().map(|next| next.saturating_sub(1));
        if let Some(sealed) = sealed {
            check_end(segment, sealed, last, visit)?;
        }
        self.last_number = last;
        self.segment = segment.number().saturating_add(1);
        self.within = None;
        Ok(u64::from(walk.end().saturating_sub(from)))
    }

    /// Checks the header of a segment and that its batches follow those of the one before.
    fn check_start(
        &self,
        segment: &SharedSegment,
        visit: &mut dyn FnMut(ScanItem<'_>),
    ) -> Result<(), FrameReadError> {
        let mut bytes = [0; 64];
        let at = LogPosition {
            segment: segment.number(),
            at: 0,
        };
        match segment.file.read_exact_at(&mut bytes, 0) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {}
            other => other.map_err(|source| FrameReadError::Io { at, source })?,
        }
        let identity = |header: SegmentHeader| (header.owner(), header.generation);
        if SegmentHeader::read(&bytes).map(identity) != Ok((segment.owner, segment.generation)) {
            visit(ScanItem::Damage(LogDamage::new(
                DamageKind::SegmentHeader,
                segment,
                0,
                SEGMENT_HEADER,
            )));
        }
        let follows = self
            .last_number
            .zip(segment.first)
            .is_none_or(|(last, first)| last.checked_add(1) == Some(first));
        if !follows {
            visit(ScanItem::Damage(LogDamage::new(
                DamageKind::BatchesMissing,
                segment,
                0,
                0,
            )));
        }
        Ok(())
    }
}

/// Checks that a sealed segment ends as the manifest says.
fn check_end(
    segment: &SharedSegment,
    sealed: SealedSegment,
    last: Option<u64>,
    visit: &mut dyn FnMut(ScanItem<'_>),
) -> Result<(), FrameReadError> {
    let place = LogPosition {
        segment: segment.number(),
        at: sealed.last_at,
    };
    let mut bytes = [0; 4];
    match segment
        .file
        .read_exact_at(&mut bytes, u64::from(sealed.last_at) + 28)
    {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {}
        other => other.map_err(|source| FrameReadError::Io { at: place, source })?,
    }
    let chained = u32::from_le_bytes(bytes) == sealed.chain && last == Some(sealed.last);
    if !chained || segment.end() != sealed.length {
        let from = sealed.last_at.min(segment.end());
        visit(ScanItem::Damage(LogDamage::new(
            DamageKind::BatchesMissing,
            segment,
            from,
            sealed.length.max(from),
        )));
    }
    Ok(())
}
