//! Durable storage for Raft: this node's vote, the log entries and a snapshot.
//!
//! The control log never loses an acknowledged write, and refuses to continue if it might have: a
//! node that forgot its vote can help to elect two leaders. It treats votes, ids and entries as
//! opaque bytes.
//!
//! - The folder holds `LOG`, `SNAPSHOT` and `LOCK`. Each call does one write into preallocated
//!   space and one sync, and is durable when it returns. After a failure, all writes are refused
//!   until the log is reopened.
//! - Opening reads everything and writes it to a new file. This makes the recovered data durable,
//!   even if it came from the page cache, and drops a torn tail. A call that finds the file full
//!   also rewrites it, leaving out obsolete frames.
//! - Entries and snapshot are also in memory: the caller purges the entries that a snapshot covers.

mod contents;
mod error;
mod file;
mod frame;
mod held;
mod recovery;
mod snapshot;

#[cfg(test)]
mod tests;

pub use error::ControlLogError;
pub use held::HeldControl;
pub use snapshot::ControlSnapshot;

use crate::disk::{Disk, DiskLock};
use contents::ControlContents;
use file::ControlLogFile;
use frame::ControlFrame;
use held::FoundControl;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The longest entry, vote or id, in bytes.
pub const ENTRY_BYTES_MAX: usize = 4 << 20;
/// Maximum size of a snapshot in bytes, including its metadata.
pub const SNAPSHOT_BYTES_MAX: usize = 1 << 30;
/// Minimum free space in a rewritten log file, in bytes. The free space is the larger of this and
/// the size of the live data, which bounds the garbage in the file.
pub const ROOM_BYTES_MIN: usize = 256 << 10;

/// The repairs made while opening the control log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ControlRecovery {
    /// Number of bytes of a torn write that were cut off. None of them was acknowledged.
    pub torn_bytes: u64,
}

/// Durable storage for this node's Raft vote, log entries and snapshot, open for writing.
#[derive(Debug)]
pub struct ControlLog {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    file: ControlLogFile,
    held: HeldControl,
    stopped: bool,
    _lock: DiskLock,
}

impl ControlLog {
    /// Opens the log in `dir`, or creates it. This reads and rewrites the whole log.
    ///
    /// # Errors
    ///
    /// Returns [`ControlLogError::Damaged`], [`ControlLogError::Missing`] or
    /// [`ControlLogError::Version`] if the log is unsafe to use, and [`ControlLogError::Locked`] if
    /// another process has it open. Also fails on an I/O error.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
    ) -> Result<(Self, ControlRecovery), ControlLogError> {
        disk.make_dirs(dir).map_err(ControlLogError::write)?;
        let lock = match disk.lock(&dir.join("LOCK")) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                return Err(ControlLogError::Locked);
            }
            lock => lock.map_err(ControlLogError::io("lock the control log"))?,
        };
        let FoundControl {
            held,
            generation,
            torn_bytes,
        } = held::find(disk.as_ref(), dir)?.unwrap_or_default();
        let file = ControlLogFile::write(disk.as_ref(), dir, &held.contents, generation + 1)
            .map_err(ControlLogError::write)?;
        let log = Self {
            disk,
            dir: dir.to_owned(),
            file,
            held,
            stopped: false,
            _lock: lock,
        };
        Ok((log, ControlRecovery { torn_bytes }))
    }

    /// Saves the vote, replacing the previous one. Durable on return.
    ///
    /// # Errors
    ///
    /// Returns a [`ControlLogError`] if the value is too large, the log has stopped, or the write
    /// fails. A failed write stops the log, and may or may not be on disk.
    pub fn save_vote(&mut self, vote: Vec<u8>) -> Result<(), ControlLogError> {
        self.write(vec![ControlFrame::Vote(vote)])
    }

    /// Saves the id of the last entry known to be committed. Durable on return.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`ControlLog::save_vote`].
    pub fn save_committed(&mut self, id: Vec<u8>) -> Result<(), ControlLogError> {
        self.write(vec![ControlFrame::Committed(id)])
    }

    /// Appends entries with consecutive indexes. Durable on return. A failed append may store some
    /// of the entries.
    ///
    /// # Errors
    ///
    /// Returns [`ControlLogError::Gap`] if an index is not consecutive. Otherwise fails in the same
    /// cases as [`ControlLog::save_vote`].
    pub fn append(
        &mut self,
        entries: impl IntoIterator<Item = (u64, Vec<u8>)>,
    ) -> Result<(), ControlLogError> {
        let frames: Vec<ControlFrame> = entries
            .into_iter()
            .map(|(index, entry)| ControlFrame::Entry(index, entry))
            .collect();
        let mut last = self.held.contents.last_index();
        for frame in &frames {
            if let ControlFrame::Entry(index, _) = frame {
                self.held.contents.check_follows(last, *index)?;
                last = Some(*index);
            }
        }
        if frames.is_empty() {
            Ok(())
        } else {
            self.write(frames)
        }
    }

    /// Drops the entries from `from` on. Durable on return.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`ControlLog::save_vote`].
    pub fn truncate(&mut self, from: u64) -> Result<(), ControlLogError> {
        self.write(vec![ControlFrame::Truncate(from)])
    }

    /// Drops the entries up to and including `upto`, which a saved snapshot must cover, and saves
    /// `id` as the last purged id. Durable on return.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`ControlLog::save_vote`].
    pub fn purge(&mut self, upto: u64, id: Vec<u8>) -> Result<(), ControlLogError> {
        self.write(vec![ControlFrame::Purge(upto, id)])
    }

    /// Saves a snapshot, replacing the current one. Durable on return. An older snapshot is
    /// ignored, because entries that only the current one covers may already be purged.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`ControlLog::save_vote`].
    pub fn save_snapshot(&mut self, snapshot: ControlSnapshot) -> Result<(), ControlLogError> {
        check_length(snapshot.length(), SNAPSHOT_BYTES_MAX)?;
        self.guard()?;
        if self
            .held
            .snapshot
            .as_ref()
            .is_some_and(|kept| kept.index > snapshot.index)
        {
            return Ok(());
        }
        let saved = snapshot.write(self.disk.as_ref(), &self.dir);
        self.settle(saved)?;
        self.held.snapshot = Some(snapshot);
        Ok(())
    }

    /// The Raft vote, entries and snapshot that the log currently holds.
    pub fn held(&self) -> &HeldControl {
        &self.held
    }

    /// Whether a write has failed, so that all writes are refused until the log is reopened.
    pub fn is_stopped(&self) -> bool {
        self.stopped
    }

    /// Writes frames durably and applies them in memory. The caller has checked their order.
    fn write(&mut self, frames: Vec<ControlFrame>) -> Result<(), ControlLogError> {
        self.guard()?;
        let bytes = self.encode(&frames)?;
        let written = if self.file.fits(bytes.len()) {
            self.file.extend(&bytes, frames.len())
        } else {
            let mut contents = self.held.contents.clone();
            frames
                .iter()
                .cloned()
                .try_for_each(|frame| contents.apply(frame))?;
            self.rewrite(&contents)
        };
        self.settle(written)?;
        frames
            .into_iter()
            .try_for_each(|frame| self.held.contents.apply(frame))
    }

    fn encode(&self, frames: &[ControlFrame]) -> Result<Vec<u8>, ControlLogError> {
        let mut bytes = Vec::new();
        for (place, frame) in self.file.places().zip(frames) {
            check_length(frame.length(), ENTRY_BYTES_MAX)?;
            frame.write(place, &mut bytes);
        }
        Ok(bytes)
    }

    fn rewrite(&mut self, contents: &ControlContents) -> io::Result<()> {
        self.file = ControlLogFile::write(
            self.disk.as_ref(),
            &self.dir,
            contents,
            self.file.generation + 1,
        )?;
        Ok(())
    }

    fn guard(&self) -> Result<(), ControlLogError> {
        if self.stopped {
            Err(ControlLogError::Stopped(None))
        } else {
            Ok(())
        }
    }

    fn settle(&mut self, result: io::Result<()>) -> Result<(), ControlLogError> {
        self.stopped |= result.is_err();
        result.map_err(ControlLogError::write)
    }
}

fn check_length(bytes: usize, bytes_max: usize) -> Result<(), ControlLogError> {
    if bytes > bytes_max {
        Err(ControlLogError::TooLarge { bytes, bytes_max })
    } else {
        Ok(())
    }
}
