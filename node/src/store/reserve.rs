//! Keeps space free on the disks of the log and index, by refusing writes before a disk is full. An
//! index engine cannot continue after running out of space in the middle of a batch. This module
//! never frees anything.

use std::path::PathBuf;
use std::sync::Arc;
use storage::disk::Disk;

/// With less free space than this, an index's next write may fail.
const LAST_BYTES: u64 = 16 << 20;

/// The minimum free disk space required for a set of folders.
#[derive(Debug)]
pub(crate) struct DiskReserve {
    disk: Arc<dyn Disk>,
    folders: Vec<PathBuf>,
    free_bytes_min: u64,
}

impl DiskReserve {
    /// Requires at least `free_bytes_min` free bytes for each of `folders`.
    pub(crate) fn new(disk: Arc<dyn Disk>, folders: Vec<PathBuf>, free_bytes_min: u64) -> Self {
        Self {
            disk,
            folders,
            free_bytes_min,
        }
    }

    /// Whether any folder has less free space than required. A failed check counts as enough,
    /// leaving the write itself to fail. Makes one system call per folder.
    pub(crate) fn is_short(&self) -> bool {
        self.has_less_than(self.free_bytes_min)
    }

    /// Whether the reserve itself is nearly gone, so that work which may draw on it has to wait.
    pub(crate) fn is_used_up(&self) -> bool {
        self.has_less_than(self.free_bytes_min.min(LAST_BYTES))
    }

    fn has_less_than(&self, bytes: u64) -> bool {
        self.folders.iter().any(|folder| {
            self.disk
                .room(folder)
                .is_ok_and(|room| room.free_bytes < bytes)
        })
    }
}

#[test]
fn a_disk_is_short_when_less_is_free_than_must_be() {
    let disk = storage::disk::MemoryDisk::new();
    disk.make_dirs("/wal".as_ref()).unwrap();
    disk.set_capacity(Some(100));
    let reserve =
        |folder: &str, bytes| DiskReserve::new(Arc::new(disk.clone()), vec![folder.into()], bytes);
    assert!(!reserve("/wal", 100).is_short());
    assert!(reserve("/wal", 101).is_short());
    assert!(!reserve("/nowhere/at/all", u64::MAX).is_short());
}
