//! The control log's file. It is preallocated under a temporary name, renamed, and then appended
//! to.
//!
//! This module tracks the free space and the durable bytes. It does not interpret frames.

use super::contents::ControlContents;
use super::frame::FramePlace;
use super::recovery::{self, LOG, LogFileHead, ReadLogFile};
use super::{ControlLogError, ROOM_BYTES_MIN};
use crate::disk::{Disk, DiskFile};
use std::io;
use std::path::Path;

const TEMPORARY: &str = "LOG.tmp";

/// An open control log file.
#[derive(Debug)]
pub(super) struct ControlLogFile {
    file: Box<dyn DiskFile>,
    /// Starts at 1 and increases each time the file is rewritten.
    pub(super) generation: u64,
    /// Number of frames in the file, all of them durable.
    frames: u64,
    /// The offset of the next frame.
    end: usize,
    /// The file's length in bytes. It is filled with zeros from `end` on.
    length: usize,
}

impl ControlLogFile {
    /// Replaces the log file with one that holds only `contents`, followed by preallocated space.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error. After a crash, either the old or the new file may then be present.
    pub(super) fn write(
        disk: &dyn Disk,
        dir: &Path,
        contents: &ControlContents,
        generation: u64,
    ) -> io::Result<Self> {
        let mut body = Vec::new();
        let mut frames = 0;
        for frame in contents.frames() {
            frames += 1;
            frame.write(
                FramePlace {
                    generation,
                    number: frames,
                    durable: 0,
                },
                &mut body,
            );
        }
        let mut bytes = LogFileHead {
            generation,
            settled: frames,
        }
        .write();
        bytes.append(&mut body);
        let end = bytes.len();
        let length = end + end.max(ROOM_BYTES_MIN);
        bytes.resize(length, 0);
        let temporary = dir.join(TEMPORARY);
        let file = disk.create(&temporary)?;
        file.write_all_at(&bytes, 0)?;
        file.sync_all()?;
        disk.rename(&temporary, &dir.join(LOG))?;
        disk.sync_dir(dir)?;
        Ok(Self {
            file: disk.open(&dir.join(LOG))?,
            generation,
            frames,
            end,
            length,
        })
    }

    /// The numbering of the next frames, assuming that they are written in one batch.
    pub(super) fn places(&self) -> impl Iterator<Item = FramePlace> {
        let Self {
            generation,
            frames: durable,
            ..
        } = *self;
        (durable + 1..).map(move |number| FramePlace {
            generation,
            number,
            durable,
        })
    }

    /// Whether `bytes` more bytes fit in the preallocated space.
    pub(super) fn fits(&self, bytes: usize) -> bool {
        self.length - self.end >= bytes
    }

    /// Appends encoded frames and syncs them.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error. The file must not be written to afterwards.
    pub(super) fn extend(&mut self, bytes: &[u8], frames: usize) -> io::Result<()> {
        self.file
            .write_all_at(bytes, u64::try_from(self.end).map_err(io::Error::other)?)?;
        self.file.sync_data()?;
        self.end += bytes.len();
        self.frames += u64::try_from(frames).map_err(io::Error::other)?;
        Ok(())
    }
}

/// Reads the file in `dir`, if there is one.
///
/// # Errors
///
/// Fails if [`recovery::read`] rejects the contents, or on an I/O error.
pub(super) fn read(disk: &dyn Disk, dir: &Path) -> Result<Option<ReadLogFile>, ControlLogError> {
    let failed = || ControlLogError::io("read the control log");
    let file = match disk.open(&dir.join(LOG)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file.map_err(failed())?,
    };
    let length = file.length().map_err(failed())?;
    let mut bytes = vec![
        0;
        usize::try_from(length)
            .map_err(io::Error::other)
            .map_err(failed())?
    ];
    file.read_exact_at(&mut bytes, 0).map_err(failed())?;
    recovery::read(&bytes).map(Some)
}
