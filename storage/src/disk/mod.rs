//! The file system abstraction for the logs: two small synchronous traits.
//!
//! Everything the store keeps goes through them, so that one log runs on a real disk and on one
//! that crashes, tears, fills up and fails on request. Nothing here caches, maps files into memory
//! or runs in the background.
//!
//! To replace a file safely across crashes: write a temporary file, sync it, rename it, sync the
//! directory, and reopen the file under its new name. A handle from before the rename must not be
//! used.

mod memory;
mod standard;

#[cfg(test)]
mod tests;

pub use memory::{DiskCrash, DiskFault, MemoryDisk};
pub use standard::StdDisk;

use std::any::Any;
use std::error::Error;
use std::fmt::Debug;
use std::io;
use std::path::Path;

/// Whether an error or one of its causes is a full disk, an exceeded quota or a file size limit.
/// These conditions can clear without a restart, and existing data stays readable.
pub fn is_full(error: &(dyn Error + 'static)) -> bool {
    let of_io = |error: &io::Error| {
        let full = [
            io::ErrorKind::StorageFull,
            io::ErrorKind::QuotaExceeded,
            io::ErrorKind::FileTooLarge,
        ];
        // The error that an I/O error wraps is not among its sources.
        full.contains(&error.kind()) || error.get_ref().is_some_and(|inner| is_full(inner))
    };
    let mut causes = std::iter::successors(Some(error), |error: &&(dyn Error + 'static)| {
        (**error).source()
    });
    causes.any(|error| error.downcast_ref().is_some_and(of_io))
}

/// Checks that `path` still names an open file, see [`DiskFile::is_at`].
///
/// # Errors
///
/// Returns [`io::ErrorKind::NotFound`] if `path` no longer names the file, or any other I/O error.
pub fn must_be_at(file: &dyn DiskFile, path: &Path) -> io::Result<()> {
    if file.is_at(path)? {
        return Ok(());
    }
    let why = format!(
        "{} is gone: it or its folder was deleted, moved or unmounted",
        path.display()
    );
    Err(io::Error::new(io::ErrorKind::NotFound, why))
}

/// The guard that [`Disk::lock`] returns. Dropping it releases the lock.
pub type DiskLock = Box<dyn Any + Send + Sync>;

/// The free and total space of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskRoom {
    /// Bytes available to this process.
    pub free_bytes: u64,
    /// The disk's total size in bytes.
    pub size_bytes: u64,
}

/// The file system on which the logs are stored: a real one, or one simulated in memory.
///
/// Creating, renaming and removing are durable only after [`Disk::sync_dir`] of the directory.
pub trait Disk: Debug + Send + Sync {
    /// Opens an existing file for reading and writing.
    ///
    /// # Errors
    ///
    /// Returns [`io::ErrorKind::NotFound`] if the file does not exist, or any other I/O error.
    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>>;

    /// Creates an empty file for reading and writing. An existing file is truncated.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>>;

    /// Like [`Disk::create`], but only the owner may read the file. Used for secrets.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
    fn create_private(&self, path: &Path) -> io::Result<Box<dyn DiskFile>>;

    /// Reads a small file that holds a secret. The file may be read-only.
    ///
    /// # Errors
    ///
    /// Returns [`io::ErrorKind::NotFound`] if the file does not exist,
    /// [`io::ErrorKind::PermissionDenied`] if it is world-readable, [`io::ErrorKind::FileTooLarge`]
    /// if it exceeds `bytes_max`, or any other I/O error.
    fn read_secret(&self, path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
        self.read_small(path, bytes_max)
    }

    /// Reads a small file, which may be world-readable or read-only.
    ///
    /// # Errors
    ///
    /// Fails like [`Disk::read_secret`], except that the file's permissions are not checked.
    fn read_small(&self, path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
        let file = self.open(path)?;
        let length = file.length()?;
        if length > bytes_max {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
        file.read_exact_at(&mut bytes, 0)?;
        Ok(bytes)
    }

    /// Renames a file inside one directory; a file of the new name is replaced.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file. Handles that are open keep reading it.
    ///
    /// # Errors
    ///
    /// Returns [`io::ErrorKind::NotFound`] if the file does not exist, or any other I/O error.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Makes the file creations, renames and removals in a directory durable.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error. It is then unknown which changes are durable.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;

    /// The names of the files in a directory, sorted. Subdirectories and names that are not UTF-8
    /// are left out.
    ///
    /// # Errors
    ///
    /// Returns [`io::ErrorKind::NotFound`] if the directory does not exist, or any other I/O error.
    fn list(&self, dir: &Path) -> io::Result<Vec<String>>;

    /// Durably creates a directory and its parents, unless they exist.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
    fn make_dirs(&self, dir: &Path) -> io::Result<()>;

    /// The length of a file in bytes.
    ///
    /// # Errors
    ///
    /// Returns [`io::ErrorKind::NotFound`] if the file does not exist, or any other I/O error.
    fn file_length(&self, path: &Path) -> io::Result<u64>;

    /// Total size of the files in a directory and its subdirectories, in bytes. Reads the metadata
    /// of every file.
    ///
    /// # Errors
    ///
    /// Returns [`io::ErrorKind::NotFound`] if the directory does not exist, or any other I/O error.
    fn used_bytes(&self, dir: &Path) -> io::Result<u64>;

    /// The free and total space of the disk that holds `dir`.
    ///
    /// # Errors
    ///
    /// Returns [`io::ErrorKind::NotFound`] if the directory does not exist, or any other I/O error.
    fn room(&self, dir: &Path) -> io::Result<DiskRoom>;

    /// Takes an exclusive lock on a file without waiting. Creates the file if it is missing.
    ///
    /// # Errors
    ///
    /// Returns [`io::ErrorKind::WouldBlock`] if the lock is already held, or any other I/O error.
    fn lock(&self, path: &Path) -> io::Result<DiskLock>;
}

/// An open file, readable and writable at any offset, by several threads at once.
pub trait DiskFile: Debug + Send + Sync {
    /// Fills `buffer` with the file's bytes, starting at `offset`.
    ///
    /// # Errors
    ///
    /// Returns [`io::ErrorKind::UnexpectedEof`] if the file is too short, or any other I/O error.
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()>;

    /// Writes all of `bytes` at `offset`. Not durable before a sync.
    ///
    /// # Errors
    ///
    /// Returns [`io::ErrorKind::StorageFull`] if the disk is full. Some of the bytes may still have
    /// been written.
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;

    /// Returns the file's length in bytes.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
    fn length(&self) -> io::Result<u64>;

    /// Whether `path` still names this open file. A file that was deleted, moved or unmounted
    /// accepts writes and syncs without an error, but the data is gone after a restart. Always true
    /// on a disk that no other program changes.
    ///
    /// # Errors
    ///
    /// Fails on any I/O error other than a missing file.
    fn is_at(&self, _path: &Path) -> io::Result<bool> {
        Ok(true)
    }

    /// Cuts the file to `length` bytes, or extends it with zeros.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
    fn set_length(&self, length: u64) -> io::Result<()>;

    /// Makes the written bytes durable, and the file's length if needed to read them (`fdatasync`).
    ///
    /// # Errors
    ///
    /// Fails on an I/O error. It is then unknown which data is durable, even if a retry succeeds.
    fn sync_data(&self) -> io::Result<()>;

    /// Like [`DiskFile::sync_data`], but also syncs all file metadata (`fsync`).
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`DiskFile::sync_data`].
    fn sync_all(&self) -> io::Result<()>;
}
