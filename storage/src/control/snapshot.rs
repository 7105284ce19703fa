//! A snapshot of the control state, in its own file, which is replaced atomically.
//!
//! This module never interprets the state. The byte diagram is in `docs/internals/formats.md`.

use super::{ControlLogError, SNAPSHOT_BYTES_MAX};
use crate::disk::Disk;
use std::io;
use std::path::Path;

const NAME: &str = "SNAPSHOT";
const TEMPORARY: &str = "SNAPSHOT.tmp";
const MAGIC: &[u8; 8] = b"STEMESNP";
const VERSION: u16 = 1;
const HEADER: usize = 32;

/// The control state after applying the log up to a given entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControlSnapshot {
    /// The index of the last entry that the snapshot covers.
    pub index: u64,
    /// Raft's metadata for the snapshot, as opaque bytes.
    pub about: Vec<u8>,
    /// The serialised control state, as opaque bytes.
    pub state: Vec<u8>,
}

impl ControlSnapshot {
    /// Reads the snapshot in `dir`, if there is one.
    ///
    /// # Errors
    ///
    /// Fails if the file is damaged ([`ControlLogError::Damaged`]) or too new
    /// ([`ControlLogError::Version`]), or on an I/O error.
    pub(super) fn read(disk: &dyn Disk, dir: &Path) -> Result<Option<Self>, ControlLogError> {
        let failed = || ControlLogError::io("read the snapshot");
        let file = match disk.open(&dir.join(NAME)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file.map_err(failed())?,
        };
        let length = usize::try_from(file.length().map_err(failed())?).unwrap_or(usize::MAX);
        if length > HEADER + SNAPSHOT_BYTES_MAX {
            return Err(damaged());
        }
        let mut bytes = vec![0; length];
        file.read_exact_at(&mut bytes, 0).map_err(failed())?;
        Self::decode(&bytes).map(Some)
    }

    /// Writes the snapshot durably, replacing the previous one.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error. The previous snapshot then remains, unless only the final directory
    /// sync failed.
    pub(super) fn write(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        let temporary = dir.join(TEMPORARY);
        let file = disk.create(&temporary)?;
        file.write_all_at(&self.encode(), 0)?;
        file.sync_all()?;
        disk.rename(&temporary, &dir.join(NAME))?;
        disk.sync_dir(dir)
    }

    /// The snapshot's size in bytes, without the header.
    pub(super) fn length(&self) -> usize {
        self.about.len().saturating_add(self.state.len())
    }

    fn encode(&self) -> Vec<u8> {
        let about = u32::try_from(self.about.len()).unwrap_or(u32::MAX);
        let state = u32::try_from(self.state.len()).unwrap_or(u32::MAX);
        let mut bytes = Vec::with_capacity(HEADER + self.length());
        bytes.extend_from_slice(MAGIC);
        bytes.extend_from_slice(&VERSION.to_le_bytes());
        bytes.extend_from_slice(&[0; 2]);
        bytes.extend_from_slice(&self.index.to_le_bytes());
        bytes.extend_from_slice(&about.to_le_bytes());
        bytes.extend_from_slice(&state.to_le_bytes());
        let crc = crc32c::crc32c_append(
            crc32c::crc32c_append(crc32c::crc32c(&bytes), &self.about),
            &self.state,
        );
        bytes.extend_from_slice(&crc.to_le_bytes());
        bytes.extend_from_slice(&self.about);
        bytes.extend_from_slice(&self.state);
        bytes
    }

    fn decode(bytes: &[u8]) -> Result<Self, ControlLogError> {
        let (header, body) = bytes.split_first_chunk::<HEADER>().ok_or_else(damaged)?;
        let (fields, crc) = header.split_last_chunk::<4>().ok_or_else(damaged)?;
        let expected = crc32c::crc32c_append(crc32c::crc32c(fields), body);
        let (magic, rest) = fields.split_first_chunk::<8>().ok_or_else(damaged)?;
        if expected.to_le_bytes() != *crc || magic != MAGIC {
            return Err(damaged());
        }
        let (version, rest) = rest.split_first_chunk().ok_or_else(damaged)?;
        let version = u16::from_le_bytes(*version);
        if version != VERSION {
            return Err(ControlLogError::Version {
                file: NAME,
                version,
            });
        }
        let (index, rest) = rest
            .get(2..)
            .and_then(|rest| rest.split_first_chunk())
            .ok_or_else(damaged)?;
        let (about, _) = rest.split_first_chunk().ok_or_else(damaged)?;
        let about = usize::try_from(u32::from_le_bytes(*about)).unwrap_or(usize::MAX);
        let (about, state) = body.split_at_checked(about).ok_or_else(damaged)?;
        Ok(Self {
            index: u64::from_le_bytes(*index),
            about: about.to_vec(),
            state: state.to_vec(),
        })
    }
}

fn damaged() -> ControlLogError {
    ControlLogError::Damaged { file: NAME, at: 0 }
}
