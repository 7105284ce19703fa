//! Finds the segments that were written before the log had rows, for compaction to convert.
//!
//! Nothing records a segment's age. A log never goes back to separate frames, so the first claim of
//! a segment tells.

use super::compact::LogCompactor;
use super::row::{CELL_STRIDE, PackedFrame};
use super::shared::SharedSegment;
use super::walk::{BatchPiece, WalkItem, pieces};
use std::io;

impl LogCompactor {
    /// The sealed segments with claims that compaction would pack into rows, oldest first.
    ///
    /// Reads the start of each segment once while the log is open. A segment that cannot be read is
    /// passed over, since the scrubber reports it.
    pub fn to_convert(&self) -> Vec<u32> {
        if !self.shared.has_rows() {
            return Vec::new();
        }
        let is_old = |segment: &SharedSegment| {
            let look = || self.begins_without_rows(segment).unwrap_or(false);
            *segment.predates_rows.get_or_init(look)
        };
        let mut sealed = self.shared.sealed();
        sealed.retain(|number| self.shared.segment(*number).is_some_and(|it| is_old(&it)));
        sealed
    }

    fn begins_without_rows(&self, segment: &SharedSegment) -> io::Result<bool> {
        let mut walk = segment.walk();
        loop {
            let item = walk.step()?;
            let mut verdict = (item == WalkItem::End).then_some(false);
            if let WalkItem::Batch { frames_at, .. } = item {
                let visit = &mut |piece| verdict = verdict.or_else(|| self.predates_rows(&piece));
                pieces(walk.bytes(), frames_at, segment.is_compacted(), visit);
            }
            if let Some(verdict) = verdict {
                return Ok(verdict);
            }
        }
    }

    /// Whether a frame was written before the log had rows; `None` if it does not tell.
    fn predates_rows(&self, piece: &BatchPiece<'_>) -> Option<bool> {
        let BatchPiece::Frame(_, checked) = piece else {
            return None;
        };
        if checked.header.is_row() {
            return Some(false);
        }
        let frames = [checked.decode().ok()?];
        let packed = self.shared.pack(&frames, &|_| CELL_STRIDE);
        packed.iter().any(PackedFrame::is_row).then_some(true)
    }
}
