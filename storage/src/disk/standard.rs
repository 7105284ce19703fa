//! The real file system, accessed through the standard library.
//!
//! Never maps a file into memory: an error while reading a mapped file ends the process.

use super::{Disk, DiskFile, DiskLock, DiskRoom};
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read as _};
use std::os::unix::fs::{FileExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

/// The file system that the process sees.
#[derive(Clone, Copy, Debug, Default)]
pub struct StdDisk;

impl Disk for StdDisk {
    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let file = OpenOptions::new().read(true).write(true).open(path)?;
        Ok(Box::new(StdFile(file)))
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .open(path)?;
        Ok(Box::new(StdFile(file)))
    }

    fn create_private(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let mut options = OpenOptions::new();
        let file = options
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(path)?;
        // An existing file would otherwise keep its old mode.
        file.set_permissions(fs::Permissions::from_mode(0o600))?;
        Ok(Box::new(StdFile(file)))
    }

    fn read_secret(&self, path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
        const MOUNTED: &str = "in Kubernetes give its volume `defaultMode: 0440`, and the pod an \
                               `fsGroup`";
        let file = File::open(path).map_err(|error| {
            if error.kind() != io::ErrorKind::PermissionDenied {
                return error;
            }
            let way_out = format!("{error}: let the node's user or group read the file; {MOUNTED}");
            io::Error::new(error.kind(), way_out)
        })?;
        let about = file.metadata()?;
        if about.permissions().mode() & 0o007 != 0 {
            let path = path.display();
            let way_out = format!("the file is world-readable: run `chmod o= {path}`; {MOUNTED}");
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, way_out));
        }
        read_up_to(file, bytes_max)
    }

    fn read_small(&self, path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
        read_up_to(File::open(path)?, bytes_max)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        File::open(dir)?.sync_all()
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            if entry.file_type()?.is_file() {
                names.extend(entry.file_name().into_string());
            }
        }
        names.sort_unstable();
        Ok(names)
    }

    fn make_dirs(&self, dir: &Path) -> io::Result<()> {
        if dir.is_dir() {
            return Ok(());
        }
        let parent = dir.parent().filter(|parent| !parent.as_os_str().is_empty());
        if let Some(parent) = parent {
            self.make_dirs(parent)?;
        }
        match fs::create_dir(dir) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
            Ok(()) | Err(_) => self.sync_dir(parent.unwrap_or(Path::new("."))),
        }
    }

    fn file_length(&self, path: &Path) -> io::Result<u64> {
        Ok(fs::metadata(path)?.len())
    }

    fn used_bytes(&self, dir: &Path) -> io::Result<u64> {
        let mut bytes: u64 = 0;
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            let counted = entry.metadata().and_then(|about| {
                if about.is_dir() {
                    self.used_bytes(&entry.path())
                } else {
                    Ok(about.len())
                }
            });
            match counted {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {} // removed meanwhile
                counted => bytes = bytes.saturating_add(counted?),
            }
        }
        Ok(bytes)
    }

    fn room(&self, dir: &Path) -> io::Result<DiskRoom> {
        let disk = rustix::fs::statvfs(dir)?;
        let [free_bytes, size_bytes] =
            [disk.f_bavail, disk.f_blocks].map(|blocks| blocks.saturating_mul(disk.f_frsize));
        Ok(DiskRoom {
            free_bytes,
            size_bytes,
        })
    }

    fn lock(&self, path: &Path) -> io::Result<DiskLock> {
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(path)?;
        match file.try_lock() {
            Ok(()) => Ok(Box::new(file)),
            Err(TryLockError::WouldBlock) => Err(io::ErrorKind::WouldBlock.into()),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }
}

/// An open file on the real file system.
#[derive(Debug)]
struct StdFile(File);

impl DiskFile for StdFile {
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.0.read_exact_at(buffer, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.0.write_all_at(bytes, offset)
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn is_at(&self, path: &Path) -> io::Result<bool> {
        use std::os::unix::fs::MetadataExt as _;
        let named = match fs::metadata(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            named => named?,
        };
        let open = self.0.metadata()?;
        Ok((named.dev(), named.ino()) == (open.dev(), open.ino()))
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.0.set_len(length)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn sync_all(&self) -> io::Result<()> {
        self.0.sync_all()
    }
}

/// Reads a whole file, or fails if it is longer than `bytes_max`.
fn read_up_to(file: File, bytes_max: u64) -> io::Result<Vec<u8>> {
    if file.metadata()?.len() > bytes_max {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    let mut bytes = Vec::new();
    file.take(bytes_max).read_to_end(&mut bytes)?;
    Ok(bytes)
}
