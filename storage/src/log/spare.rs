//! The next segment's file, prepared before it is needed.
//!
//! A new segment is filled with zeros to its full length and synced, so that appending never
//! changes a file's length and a full disk is met here rather than in the middle of a batch. Until
//! it is adopted the file is no segment.

use super::error::LogError;
use super::position::LogPosition;
use super::segment::SEGMENT_HEADER;
use super::shared::{SharedLog, SpareSegment, failed};
use crate::disk::{Disk, DiskFile};
use std::io;
use std::path::Path;
use std::sync::Arc;

/// The name of a file that a maintenance thread prepares.
pub(super) const SPARE: &str = "spare.tmp";
/// The name of a file that an append prepares because there is no spare.
pub(super) const NEXT: &str = "next.tmp";
/// How much may be written beside the appends before it is synced, in bytes: a sync of a whole
/// segment holds up theirs.
pub(super) const CHUNK: u32 = 1 << 20;
/// The same limit for work that is not urgent: a concurrent append waits for at most this many
/// bytes.
pub(super) const PIECE: u32 = 256 << 10;

/// The preparing of the next segment, to be run outside the append path.
#[derive(Debug)]
pub struct SpareJob {
    shared: Arc<SharedLog>,
    /// Where the log ended when this was taken.
    taken_at: LogPosition,
    /// The file as far as it is; none before the first step.
    zeros: Option<ZeroedFile>,
    /// Whether there is a spare now, which outlives the job.
    finished: bool,
}

impl SpareJob {
    /// A job, if no other thread has it and there is no spare.
    pub(super) fn take(shared: &Arc<SharedLog>) -> Option<Self> {
        let mut spare = shared.spare();
        if *spare != SpareSegment::Absent {
            return None;
        }
        *spare = SpareSegment::BeingMade;
        let taken_at = shared.end();
        Some(Self {
            shared: Arc::clone(shared),
            taken_at,
            zeros: None,
            finished: false,
        })
    }

    /// Writes and syncs the next piece of the file; returns whether there is more. Each holds up
    /// the syncs of everybody on the same disk, so rest between them. If the job is dropped before
    /// its end, the next roll does the same itself.
    ///
    /// # Errors
    ///
    /// [`LogError::DiskFull`] or [`LogError::Io`]; the log is none the worse and offers the job
    /// again.
    pub fn step(&mut self) -> Result<bool, LogError> {
        let more = self.grow();
        if let Ok(false) = more {
            self.finished = true;
            *self.shared.spare() = SpareSegment::Ready;
        }
        more.map_err(failed("prepare the next segment"))
    }

    /// Whether the open segment may be full before the file is whole: less of that is done than
    /// twice the share that was filled since of the room there was. Then do not rest.
    pub fn is_late(&self) -> bool {
        let end = self.shared.end();
        let length = u64::from(self.shared.settings.segment_bytes_max);
        let taken_at = u64::from(self.taken_at.at);
        let written = self.zeros.as_ref().map_or(0, |zeros| zeros.written);
        let filled = u64::from(end.at).saturating_sub(taken_at);
        end.segment == self.taken_at.segment
            && u64::from(written) * (length - taken_at.min(length)) < 2 * length * filled
    }

    /// Takes all steps that are left.
    ///
    /// # Errors
    ///
    /// As [`SpareJob::step`].
    pub fn run(mut self) -> Result<(), LogError> {
        while self.step()? {}
        Ok(())
    }

    fn grow(&mut self) -> io::Result<bool> {
        if self.finished {
            return Ok(false);
        }
        let SharedLog {
            disk,
            dir,
            settings,
            ..
        } = self.shared.as_ref();
        let zeros = match &mut self.zeros {
            Some(zeros) => zeros,
            none => none.insert(ZeroedFile::create(
                disk.as_ref(),
                &dir.join(SPARE),
                settings.segment_bytes_max,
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

/// Makes a file of `length` zeros, durably but for its directory entry; none is left behind if that
/// fails.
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

    /// Writes so many zeros more, or those that are left.
    fn grow(&mut self, bytes: u32) -> io::Result<()> {
        let more = bytes.min(self.length - self.written);
        self.file
            .write_all_at(&vec![0; super::bytes::wide(more)], u64::from(self.written))?;
        self.written += more;
        Ok(())
    }
}
