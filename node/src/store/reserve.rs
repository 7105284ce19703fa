//! Keeps some room free on the disks of log and index, by refusing writes before a disk is full. An
//! index engine that runs out of room in the middle of a batch could not go on. This module never
//! frees anything.

use std::path::PathBuf;
use std::sync::Arc;
use storage::disk::Disk;

/// With less free, an index may not get its next write onto the disk.
const LAST_BYTES: u64 = 16 << 20;

/// How much must be free, and where.
#[derive(Debug)]
pub(crate) struct DiskReserve {
    disk: Arc<dyn Disk>,
    folders: Vec<PathBuf>,
    free_bytes_min: u64,
}

impl DiskReserve {
    /// At least `free_bytes_min` bytes for each of the folders on `disk`.
    pub(crate) fn new(disk: Arc<dyn Disk>, folders: Vec<PathBuf>, free_bytes_min: u64) -> Self {
        Self {
            disk,
            folders,
            free_bytes_min,
        }
    }

    /// Whether less is free. If the system does not answer, it counts as enough: the write itself
    /// will fail. Cost: a system call for each folder.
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
