//! Reports of log damage and of recovery, with their human-readable descriptions.

use super::position::LogPosition;
use super::shared::SharedSegment;
use model::Stamp;
use std::fmt;

/// The kind of damage in a range of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DamageKind {
    /// The manifest was missing or unreadable, and was rebuilt from the segments.
    Manifest,
    /// A segment file is missing, although the manifest lists it or later segments exist. Its
    /// frames are lost to this log.
    SegmentMissing,
    /// A segment's header is damaged. Its identity was taken from the manifest.
    SegmentHeader,
    /// Some frames or an entire batch are damaged. They are never served, but the frames around
    /// them are.
    Frames,
    /// Batches are missing between two others, or between two segments.
    BatchesMissing,
    /// Padding outside the batches is not zero. No frame is affected.
    Padding,
    /// The unsealed end of the log was torn or damaged. It was copied aside and cut.
    Tail,
}

/// A damaged byte range of a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogDamage {
    /// The kind of damage.
    pub kind: DamageKind,
    /// The number of the damaged log segment.
    pub segment: u32,
    /// The generation of the damaged segment's file: 0 as first written, higher after compaction.
    pub generation: u32,
    /// The start offset of the range in this generation's file.
    pub from: u32,
    /// The end offset of the range, exclusive.
    pub to: u32,
    /// The file in `damaged/` with a copy of the bytes, if one was made.
    pub copy: Option<String>,
}

impl LogDamage {
    /// The damage report for a missing segment. Its length is unknown, so the maximum is assumed.
    pub fn missing(segment: u32) -> Self {
        let to = super::SEGMENT_BYTES_LIMIT;
        Self {
            kind: DamageKind::SegmentMissing,
            segment,
            generation: 0,
            from: 0,
            to,
            copy: None,
        }
    }

    /// Creates a damage report for a range of `segment` that was not copied aside.
    pub(super) fn new(kind: DamageKind, segment: &SharedSegment, from: u32, to: u32) -> Self {
        Self {
            kind,
            segment: segment.number(),
            generation: segment.generation,
            from,
            to,
            copy: None,
        }
    }
}

impl fmt::Display for LogDamage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.kind {
            DamageKind::SegmentMissing => {
                return write!(
                    f,
                    "segment {} is missing, with all its records",
                    self.segment
                );
            }
            DamageKind::Manifest => "the manifest was missing or unreadable and was rebuilt",
            DamageKind::SegmentHeader => "the segment's header is damaged",
            DamageKind::Frames => "damaged frames, which are never served",
            DamageKind::BatchesMissing => "write batches are missing from this part of the log",
            DamageKind::Padding => "the padding is not zero; no frame is affected",
            DamageKind::Tail => "a torn write at the end of the log was cut off",
        };
        write!(
            f,
            "segment {}.{} bytes {}..{}: {what}",
            self.segment, self.generation, self.from, self.to
        )?;
        match &self.copy {
            Some(copy) => write!(f, "; copied to damaged/{copy}"),
            None => Ok(()),
        }
    }
}

/// A report of the state found and the repairs made while opening the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogRecovery {
    /// The store's id, assigned when the log was created.
    pub store: [u8; 16],
    /// Whether the log was newly created.
    pub created: bool,
    /// Whether the log ended with a seal and nothing after it.
    pub clean: bool,
    /// The damage found, in log order.
    pub damages: Vec<LogDamage>,
    /// How many bytes were cut from the unsealed end.
    pub cut_bytes: u64,
    /// How many frames were saved from the bytes that were cut, and appended again at new
    /// positions.
    pub salvaged: u64,
    /// The highest ceiling of the clock in the log: no stamp of this node lies above it, unless the
    /// end of the log is gone.
    pub ceiling: Stamp,
    /// The greatest stamp in any frame, ceilings and closed times left out.
    pub greatest_stamp: Stamp,
    /// How many batches the open segment held.
    pub batches: u64,
    /// How many frames the open segment held.
    pub frames: u64,
    /// The end of the log after recovery.
    pub end: LogPosition,
}

impl LogRecovery {
    /// The numbers of the log segments whose files were not found, in ascending order.
    pub fn missing(&self) -> impl Iterator<Item = u32> {
        let missing = self
            .damages
            .iter()
            .filter(|damage| damage.kind == DamageKind::SegmentMissing);
        missing.map(|damage| damage.segment)
    }
}

impl fmt::Display for LogRecovery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stop = match (self.created, self.clean) {
            (true, _) => "begun",
            (false, true) => "opened after a clean stop",
            (false, false) => "opened after a crash",
        };
        write!(
            f,
            "log {stop}, ends at {}, {} batches with {} frames in the open segment",
            self.end, self.batches, self.frames
        )?;
        if self.cut_bytes > 0 {
            write!(
                f,
                "; cut {} bytes, saved {} frames from them",
                self.cut_bytes, self.salvaged
            )?;
        }
        self.damages
            .iter()
            .try_for_each(|damage| write!(f, "\n  {damage}"))
    }
}
