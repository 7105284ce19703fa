//! Scans one segment and collects the facts that recovery needs.
//!
//! Reads all of the segment and changes nothing.

use super::batch::BatchHeader;
use super::bytes::narrow;
use super::error::LogError;
use super::frame::{Frame, FrameError, SealReason};
use super::manifest::{ManifestEntry, SealedSegment};
use super::position::LogPosition;
use super::report::{DamageKind, LogDamage};
use super::row::FrameContents;
use super::segment::SEGMENT_HEADER;
use super::shared::{SharedSegment, failed};
use super::walk::{BatchPiece, WalkItem, pieces};
use model::Stamp;

/// A summary of a segment's contents and damage.
#[derive(Debug, Default)]
pub(super) struct SegmentSurvey {
    /// The number of the first intact batch.
    pub(super) first: Option<u64>,
    /// The offset and header of the last intact batch.
    pub(super) last: Option<(u32, BatchHeader)>,
    /// The end offset of the last batch before the tail.
    pub(super) end: u32,
    /// Number of intact batches.
    pub(super) batches: u64,
    /// Number of intact frames.
    pub(super) frames: u64,
    /// The highest format version that a frame has or announces.
    pub(super) version: u16,
    /// The highest clock ceiling in the segment.
    pub(super) ceiling: Stamp,
    /// The latest stamp among the segment's records.
    pub(super) greatest_stamp: Stamp,
    /// The seal at the end of the last intact batch, if any.
    pub(super) seal: Option<SealReason>,
    /// The damage found before the tail.
    pub(super) damages: Vec<LogDamage>,
    /// Non-zero bytes after the last intact batch: their start, the expected offset of the first
    /// frame, and their end.
    pub(super) tail: Option<(u32, u32, u32)>,
}

impl SegmentSurvey {
    /// Scans `segment`. Fails if a frame has a format version above `version_max`.
    pub(super) fn of(segment: &SharedSegment, version_max: u16) -> Result<Self, LogError> {
        let mut survey = Self {
            end: SEGMENT_HEADER,
            ..Self::default()
        };
        let mut walk = segment.walk();
        loop {
            match walk.step().map_err(failed("read a segment"))? {
                WalkItem::End => return Ok(survey),
                WalkItem::Batch {
                    at,
                    header,
                    frames_at,
                } => {
                    survey.first = survey.first.or(Some(header.number));
                    survey.last = Some((at, header));
                    survey.end = walk.end();
                    survey.batches += 1;
                    survey.seal = None;
                    survey.take(segment, (walk.bytes(), frames_at), false, version_max)?;
                }
                WalkItem::Broken { from, to } => {
                    survey.damage(segment, DamageKind::Frames, from, to);
                    // Move the end past the damage even if no intact batch follows. Otherwise the
                    // next batch would chain to the earlier one, and the frames in between would
                    // drop out of the log.
                    survey.end = walk.end().max(to);
                    survey.take(segment, (walk.bytes(), from), true, version_max)?;
                }
                WalkItem::Missing { from, at } => {
                    survey.damage(segment, DamageKind::BatchesMissing, from, at)
                }
                WalkItem::Padding { from, to } => {
                    survey.damage(segment, DamageKind::Padding, from, to)
                }
                WalkItem::Tail {
                    from,
                    frames_at,
                    to,
                } => survey.tail = Some((from, frames_at, to)),
            }
        }
    }

    /// Adds the frames in `bytes`, read at offset `base`, to the survey. `is_reported` means that
    /// the range is already reported as damaged.
    fn take(
        &mut self,
        segment: &SharedSegment,
        (bytes, base): (&[u8], u32),
        is_reported: bool,
        version_max: u16,
    ) -> Result<(), LogError> {
        let mut outcome = Ok(());
        pieces(
            bytes,
            base,
            segment.is_compacted(),
            &mut |piece| match piece {
                BatchPiece::Bad(..) if is_reported => {}
                BatchPiece::Bad(from, to) => self.damage(segment, DamageKind::Frames, from, to),
                BatchPiece::Frame(offset, checked) => match FrameContents::of(checked) {
                    Ok(_) if u16::from(checked.header.version) > version_max => {
                        let at = LogPosition {
                            segment: segment.number(),
                            at: checked.header.at,
                        };
                        outcome = Err(LogError::Upgrade {
                            at,
                            source: FrameError::Version(checked.header.version),
                        });
                    }
                    Ok(contents) => contents.each(|at, frame| {
                        self.version = self.version.max(checked.header.version.into());
                        if frame.marks_loss_at(LogPosition {
                            segment: segment.number(),
                            at,
                        }) {
                            let to = offset.saturating_add(narrow(checked.bytes.len()));
                            self.damage(segment, DamageKind::Frames, offset, to);
                        }
                        self.count(&frame);
                    }),
                    Err(source) => {
                        let at = LogPosition {
                            segment: segment.number(),
                            at: checked.header.at,
                        };
                        outcome = Err(LogError::Upgrade { at, source });
                    }
                },
            },
        );
        outcome
    }

    fn count(&mut self, frame: &Frame<'_>) {
        self.frames += 1;
        if let Frame::Ceiling { ceiling } = frame {
            self.ceiling = self.ceiling.max(*ceiling);
        }
        if let Frame::Version { version, .. } = frame {
            self.version = self.version.max(*version);
        }
        self.seal = if let Frame::Seal { reason, .. } = frame {
            Some(*reason)
        } else {
            None
        };
        self.greatest_stamp = self
            .greatest_stamp
            .max(frame.record_stamp().unwrap_or(Stamp::ZERO));
    }

    fn damage(&mut self, segment: &SharedSegment, kind: DamageKind, from: u32, to: u32) {
        self.damages.push(LogDamage::new(kind, segment, from, to));
    }

    /// The manifest's entry for `segment` as a sealed one of `length` bytes.
    pub(super) fn sealed_entry(&self, segment: &SharedSegment, length: u32) -> ManifestEntry {
        let before = segment.first.unwrap_or(1).saturating_sub(1);
        let last = self
            .last
            .map(|(at, header)| (at, header.number, header.crc(segment.owner)));
        let (last_at, last, chain) = last.unwrap_or((SEGMENT_HEADER, before, 0));
        let first = segment.first.or(self.first).unwrap_or(last);
        ManifestEntry {
            generation: segment.generation,
            first,
            sealed: Some(SealedSegment {
                length,
                last_at,
                last,
                chain,
            }),
        }
    }

    /// The number of the batch that comes next.
    pub(super) fn next_number(&self, segment: &SharedSegment) -> u64 {
        let last = self.last.map(|(_, header)| header.number.saturating_add(1));
        last.or(segment.first).unwrap_or(1)
    }
}
