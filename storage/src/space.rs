//! Decides whether a disk has space for a write, or for work that creates large files.
//!
//! A reserve stays free on every disk, because an index engine cannot continue after running out of
//! space in the middle of a batch. Writes are refused below it, and other work starts only if it
//! fits above it. The exception is work that frees space or completes an erasure, since a full disk
//! would otherwise stay full. Such work [borrows](DiskReserve::borrow) from the reserve.

use crate::disk::Disk;
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// With less free space than this, an index's next write may fail.
pub(crate) const LAST_BYTES: u64 = 16 << 20;
/// The index's size for each record, apart from subjects. Measured with sled, on a table's cells.
pub(crate) const INDEX_BYTES_PER_RECORD: u64 = 200;
/// The index's size for each byte of a subject, which is a part of several keys.
pub(crate) const INDEX_BYTES_PER_SUBJECT_BYTE: u64 = 7;
/// The length of a subject, for estimates that do not read the records.
const USUAL_SUBJECT_BYTES: u64 = 16;

/// Estimates the size of the index of so many records, if their subjects are short.
pub fn estimate_index_bytes(records: u64) -> u64 {
    records.saturating_mul(index_bytes_of_record(USUAL_SUBJECT_BYTES))
}

/// Estimates what a record whose subject has this length adds to the index.
pub fn index_bytes_of_record(subject_bytes: u64) -> u64 {
    INDEX_BYTES_PER_RECORD + INDEX_BYTES_PER_SUBJECT_BYTE * subject_bytes
}

/// The space that must stay free on a node's disks. Clones know of each other's loans.
///
/// Each check makes one system call on a folder, which must exist. A failed call counts as enough
/// space, and leaves it to the write itself to fail.
#[derive(Clone, Debug)]
pub struct DiskReserve {
    disk: Arc<dyn Disk>,
    reserve_bytes: u64,
    lent_bytes: Arc<AtomicU64>,
}

/// Work that needs much disk space.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskWork {
    /// Building the index from the log.
    IndexRebuild,
    /// Building the text index from the log.
    TextIndexRebuild,
    /// Rewriting a segment of the log without its garbage or damage.
    Compaction,
    /// Rewriting a segment of the log in the active format.
    Conversion,
    /// Copying the index without the keys of erased records.
    Purge,
    /// Creating a store from backups.
    Restore,
}

/// Work cannot start or continue, because its disk has too little free space.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub struct SpaceShortage {
    /// The work that waits.
    pub work: DiskWork,
    /// An estimate of the bytes that the work will write.
    pub needed_bytes: u64,
    /// The bytes that must stay free besides.
    pub reserve_bytes: u64,
    /// The bytes that are free.
    pub free_bytes: u64,
}

/// Space that temporary files may take from the reserve, until this is dropped.
#[derive(Debug)]
#[must_use = "the loan ends when this is dropped"]
pub struct ReserveLoan {
    bytes: u64,
    lent_bytes: Arc<AtomicU64>,
}

impl DiskReserve {
    /// Keeps `reserve_bytes` free on each file system of `disk`.
    pub fn new(disk: Arc<dyn Disk>, reserve_bytes: u64) -> Self {
        Self {
            disk,
            reserve_bytes,
            lent_bytes: Arc::default(),
        }
    }

    /// Whether writes to `folder` must be refused. Borrowed space counts as free.
    pub fn is_short(&self, folder: &Path) -> bool {
        let lent_bytes = self.lent_bytes.load(Ordering::Relaxed);
        let left_bytes = self.reserve_bytes.saturating_sub(lent_bytes);
        self.free_bytes(folder) < left_bytes.max(self.last_bytes())
    }

    /// Whether the reserve itself is nearly gone, so that even small writes have to wait.
    pub fn is_used_up(&self, folder: &Path) -> bool {
        self.free_bytes(folder) < self.last_bytes()
    }

    /// Checks that `work` can write `needed_bytes` to `folder`, and leave the reserve free.
    ///
    /// # Errors
    ///
    /// Returns the [`SpaceShortage`] otherwise. Work that needs no space never fails.
    pub fn check(
        &self,
        work: DiskWork,
        folder: &Path,
        needed_bytes: u64,
    ) -> Result<(), SpaceShortage> {
        let demand = SpaceShortage {
            work,
            needed_bytes,
            reserve_bytes: self.reserve_bytes,
            free_bytes: self.free_bytes(folder),
        };
        demand.unless_met()
    }

    /// Like [`DiskReserve::check`], for work that replaces files by smaller ones. It may use the
    /// reserve for its copy, and a disk that takes writes keeps taking them meanwhile.
    ///
    /// # Errors
    ///
    /// Returns the [`SpaceShortage`] if the copy does not fit even so.
    pub fn borrow(
        &self,
        work: DiskWork,
        folder: &Path,
        needed_bytes: u64,
    ) -> Result<ReserveLoan, SpaceShortage> {
        let free_bytes = self.free_bytes(folder);
        let takes_writes = free_bytes >= self.reserve_bytes;
        let demand = SpaceShortage {
            work,
            needed_bytes,
            reserve_bytes: if takes_writes { self.last_bytes() } else { 0 },
            free_bytes,
        };
        demand.unless_met()?;
        let bytes = if takes_writes { needed_bytes } else { 0 };
        self.lent_bytes.fetch_add(bytes, Ordering::Relaxed);
        Ok(ReserveLoan {
            bytes,
            lent_bytes: Arc::clone(&self.lent_bytes),
        })
    }

    /// Describes work that failed for lack of space, whatever the file system reports as free.
    pub(crate) fn after_failure(
        &self,
        work: DiskWork,
        folder: &Path,
        needed_bytes: u64,
    ) -> SpaceShortage {
        SpaceShortage {
            work,
            needed_bytes,
            reserve_bytes: 0,
            free_bytes: self.free_bytes(folder),
        }
    }

    /// The part of the reserve that is not lent while writes are taken.
    fn last_bytes(&self) -> u64 {
        self.reserve_bytes.div_ceil(4).min(LAST_BYTES)
    }

    fn free_bytes(&self, folder: &Path) -> u64 {
        let room = self.disk.room(folder);
        room.map_or(u64::MAX, |room| room.free_bytes)
    }
}

impl Drop for ReserveLoan {
    fn drop(&mut self) {
        self.lent_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

impl SpaceShortage {
    /// The bytes that must be freed before the work can go on.
    pub fn lacking_bytes(&self) -> u64 {
        let wanted_bytes = self.needed_bytes.saturating_add(self.reserve_bytes);
        wanted_bytes.saturating_sub(self.free_bytes)
    }

    fn unless_met(self) -> Result<(), Self> {
        if self.needed_bytes == 0 || self.lacking_bytes() == 0 {
            Ok(())
        } else {
            Err(self)
        }
    }
}

impl fmt::Display for SpaceShortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (work, disk) = match self.work {
            DiskWork::IndexRebuild => ("building the index", "the index's disk"),
            DiskWork::TextIndexRebuild => ("building the text index", "the data folder's disk"),
            DiskWork::Compaction => ("compacting the log", "the log's disk"),
            DiskWork::Conversion => ("converting the log", "the log's disk"),
            DiskWork::Purge => ("purging erased records from the index", "the index's disk"),
            DiskWork::Restore => ("the restore", "its disk"),
        };
        let needed = RoundedBytes(self.needed_bytes);
        write!(f, "no disk space: {work} needs about {needed}")?;
        if self.reserve_bytes > 0 {
            write!(
                f,
                " beside a reserve of {}",
                RoundedBytes(self.reserve_bytes)
            )?;
        }
        match self.lacking_bytes() {
            0 => write!(f, ", which a quota or a limit on file sizes denies"),
            lacking => write!(
                f,
                ", and {} are free; free at least {} more on {disk}",
                RoundedBytes(self.free_bytes),
                RoundedBytes(lacking)
            ),
        }
    }
}

/// Prints a size in the largest binary unit that it reaches.
struct RoundedBytes(u64);

impl fmt::Display for RoundedBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let units = [("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10)];
        let Some((unit, bits)) = units.into_iter().find(|(_, bits)| self.0 >> bits > 0) else {
            return write!(f, "{} bytes", self.0);
        };
        let tenths = (u128::from(self.0) * 10).div_ceil(1 << bits);
        write!(f, "{}.{} {unit}", tenths / 10, tenths % 10)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::MemoryDisk;

    const MIB: u64 = 1 << 20;

    /// Returns a disk with `free_mib` free, and its reserve of 256 MiB.
    fn disk_with(free_mib: u64) -> (MemoryDisk, DiskReserve) {
        let disk = MemoryDisk::new();
        disk.make_dirs(folder()).unwrap();
        disk.set_capacity(Some(free_mib * MIB));
        (disk.clone(), DiskReserve::new(Arc::new(disk), 256 * MIB))
    }

    fn folder() -> &'static Path {
        Path::new("/wal")
    }

    #[test]
    fn a_disk_is_short_when_less_is_free_than_must_be() {
        assert!(!disk_with(256).1.is_short(folder()));
        assert!(disk_with(255).1.is_short(folder()));
        assert!(!disk_with(0).1.is_short(Path::new("/nowhere")));
    }

    #[test]
    fn work_must_fit_above_the_reserve_and_names_what_it_lacks() {
        let check = |free_mib, needed_bytes| {
            let (_, reserve) = disk_with(free_mib);
            reserve.check(DiskWork::IndexRebuild, folder(), needed_bytes)
        };
        assert_eq!((check(300, 44 * MIB), check(1, 0)), (Ok(()), Ok(())));
        assert_eq!(
            check(300, 1536 * MIB).unwrap_err().to_string(),
            "no disk space: building the index needs about 1.5 GiB beside a reserve of 256.0 \
             MiB, and 300.0 MiB are free; free at least 1.5 GiB more on the index's disk"
        );
        assert_eq!(check(300, 45 * MIB).unwrap_err().lacking_bytes(), MIB);
    }

    #[test]
    fn a_loan_neither_stops_writes_nor_lets_a_full_disk_take_them() {
        let (disk, reserve) = disk_with(260);
        let borrow = |mib| reserve.borrow(DiskWork::Compaction, folder(), mib * MIB);
        assert_eq!(borrow(245).unwrap_err().lacking_bytes(), MIB);
        let loan = borrow(60).unwrap();
        disk.set_capacity(Some(200 * MIB));
        assert!(!reserve.clone().is_short(folder()));
        drop(loan);
        assert!(reserve.is_short(folder()));

        assert_eq!(borrow(201).unwrap_err().lacking_bytes(), MIB);
        let _loan = borrow(200).unwrap();
        assert!(reserve.is_short(folder()));
    }
}
