//! The next segment's file, prepared before it is needed.
//!
//! A new segment is filled with zeros and synced, so that appends never change the file's length,
//! and a full disk shows up here rather than in the middle of a batch. The file becomes a segment
//! only when the writer adopts it.

use super::error::LogError;
use super::position::LogPosition;
use super::segment::SEGMENT_HEADER;
use super::shared::{SharedLog, SpareSegment, failed};
use crate::disk::{Disk, DiskFile};
use std::io;
use std::path::Path;
use std::sync::Arc;

/// File name of the next segment while a maintenance thread preallocates it.
pub(super) const SPARE: &str = "spare.tmp";
/// File name of the next segment when an append has to preallocate it, because no spare is ready.
pub(super) const NEXT: &str = "next.tmp";
/// Bytes of zeros per write when an append has to preallocate a segment itself.
pub(super) const CHUNK: u32 = 1 << 20;
/// Bytes that background work writes between syncs. Syncing a whole segment at once would stall
/// concurrent appends.
pub(super) const PIECE: u32 = 256 << 10;

/// A file of zeros that can become the next segment.
#[derive(Clone, Copy, Debug)]
pub(super) struct PreparedSegment {
    pub(super) name: &'static str,
    pub(super) length: u32,
}

/// A job that preallocates the next segment, outside the append path.
#[derive(Debug)]
pub struct SpareJob {
    shared: Arc<SharedLog>,
    /// The end of the log when the job was created.
    taken_at: LogPosition,
    /// The bytes that the open segment had free when the job was created.
    free_bytes: u32,
    /// The length of the file to prepare.
    length: u32,
    /// The partly written file; `None` before the first step.
    zeros: Option<ZeroedFile>,
    /// Whether the spare file is complete, and must be kept when the job is dropped.
    finished: bool,
}

impl SpareJob {
    /// Reserves the job of preallocating the next segment. Returns `None` if that file is ready or
    /// already being prepared.
    pub(super) fn take(shared: &Arc<SharedLog>, free_bytes: u32) -> Option<Self> {
        let mut spare = shared.spare();
        if *spare != SpareSegment::Absent {
            return None;
        }
        *spare = SpareSegment::BeingMade;
        let taken_at = shared.end();
        Some(Self {
            shared: Arc::clone(shared),
            taken_at,
            free_bytes,
            length: shared.next_segment_bytes(),
            zeros: None,
            finished: false,
        })
    }

    /// Writes and syncs the next piece of the file, and returns whether work remains. Each step
    /// delays other syncs on the disk, so pause between steps. If the job is dropped early, the
    /// writer preallocates the segment when it needs it.
    ///
    /// # Errors
    ///
    /// Returns [`LogError::DiskFull`] or [`LogError::Io`] if writing fails. The log is unaffected,
    /// and offers the job again.
    pub fn step(&mut self) -> Result<bool, LogError> {
        let more = self.grow();
        if let Ok(false) = more {
            self.finished = true;
            *self.shared.spare() = SpareSegment::Ready(self.length);
        }
        more.map_err(failed("prepare the next segment"))
    }

    /// Whether the open segment may fill up before the spare is ready, so that the caller should
    /// not pause. The job must progress twice as fast as appends use up the space that was free
    /// when it began.
    pub fn is_late(&self) -> bool {
        let end = self.shared.end();
        let length = u64::from(self.length);
        let taken_at = u64::from(self.taken_at.at);
        let written = self.zeros.as_ref().map_or(0, |zeros| zeros.written);
        let filled = u64::from(end.at).saturating_sub(taken_at);
        end.segment == self.taken_at.segment
            && u64::from(written) * u64::from(self.free_bytes) < 2 * length * filled
    }

    /// Runs all remaining steps of preparing the next segment's file.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`SpareJob::step`].
    pub fn run(mut self) -> Result<(), LogError> {
        while self.step()? {}
        Ok(())
    }

    fn grow(&mut self) -> io::Result<bool> {
        if self.finished {
            return Ok(false);
        }
        let SharedLog { disk, dir, .. } = self.shared.as_ref();
        let zeros = match &mut self.zeros {
            Some(zeros) => zeros,
            none => none.insert(ZeroedFile::create(
                disk.as_ref(),
                &dir.join(SPARE),
                self.length,
            )?),
        };
        zeros.grow(PIECE)?;
        let synced = if zeros.is_whole() {
            zeros.file.sync_all()
        } else {
            zeros.file.sync_data()
        };
        synced.map(|()| !zeros.is_whole())
    }
}

impl Drop for SpareJob {
    fn drop(&mut self) {
        if !self.finished {
            if self.zeros.take().is_some() {
                // If this fails, the next start removes it.
                drop(self.shared.disk.remove(&self.shared.dir.join(SPARE)));
            }
            *self.shared.spare() = SpareSegment::Absent;
        }
    }
}

/// Creates and syncs a file of `length` zeros, without syncing its directory. Removes the file on
/// failure.
pub(super) fn prepare(disk: &dyn Disk, path: &Path, length: u32) -> io::Result<()> {
    let made = zero_filled(disk, path, length);
    if made.is_err() {
        // If this fails too, the next start removes it.
        drop(disk.remove(path));
    }
    made
}

fn zero_filled(disk: &dyn Disk, path: &Path, length: u32) -> io::Result<()> {
    let mut zeros = ZeroedFile::create(disk, path, length)?;
    while !zeros.is_whole() {
        zeros.grow(CHUNK)?;
    }
    zeros.file.sync_all()
}

/// A file that is being filled with zeros. It syncs nothing by itself.
#[derive(Debug)]
struct ZeroedFile {
    file: Box<dyn DiskFile>,
    written: u32,
    length: u32,
}

impl ZeroedFile {
    fn create(disk: &dyn Disk, path: &Path, length: u32) -> io::Result<Self> {
        assert!(
            length >= SEGMENT_HEADER,
            "settings are checked when the log is opened"
        );
        Ok(Self {
            file: disk.create(path)?,
            written: 0,
            length,
        })
    }

    fn is_whole(&self) -> bool {
        self.written == self.length
    }

    /// Appends up to `bytes` zeros, stopping at the target length.
    fn grow(&mut self, bytes: u32) -> io::Result<()> {
        let more = bytes.min(self.length - self.written);
        self.file
            .write_all_at(&vec![0; super::bytes::wide(more)], u64::from(self.written))?;
        self.written += more;
        Ok(())
    }
}
