//! The disk of a simulated host: storage's in-memory disk, plus call latency, syncs that fail on
//! request, and a fuse that cuts the power.
//!
//! A call takes effect at once, and its caller waits out the latency afterwards ([`DiskPace`]). So
//! the effect is there a little early, and survives a power failure during that wait. Calls of
//! different tasks wait concurrently, as on a disk with a deep queue.
//!
//! On a hung disk a sync makes its data durable as usual, but returns only when the hang is over.

use super::journal::{DiskJournal, DroppedRecord, DurableSince};
use crate::chance::SimRng;
use model::{Home, RecordId};
use node_world::DiskPace;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use storage::disk::{Disk, DiskCrash, DiskFault, DiskFile, DiskLock, DiskRoom, MemoryDisk};

/// Resolution of simulated timers. Disk latency is waited out in multiples of this, and the
/// remainder carries over.
const GRAIN: Duration = Duration::from_millis(1);

/// The latencies of disk operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskTiming {
    /// Latency of any operation other than a sync.
    pub call: Duration,
    /// Minimum latency of syncing a file or directory.
    pub sync_min: Duration,
    /// Maximum latency of a sync. Latencies are uniformly distributed.
    pub sync_max: Duration,
}

impl DiskTiming {
    /// The latencies of an ordinary SSD.
    pub const ORDINARY: Self = Self {
        call: Duration::from_micros(10),
        sync_min: Duration::from_micros(400),
        sync_max: Duration::from_micros(1600),
    };

    /// The latencies of a disk on which every sync takes `sync`.
    pub const fn with_syncs_of(sync: Duration) -> Self {
        Self {
            sync_min: sync,
            sync_max: sync,
            ..Self::ORDINARY
        }
    }
}

/// The disk of one host. Clones are the same disk.
#[derive(Clone, Debug)]
pub struct HostDisk(Arc<Mutex<HostDiskState>>);

#[derive(Debug)]
struct HostDiskState {
    memory: MemoryDisk,
    timing: DiskTiming,
    chance: SimRng,
    owed: Duration,
    /// The simulated time before which no sync returns.
    hung_until: Duration,
    /// Whether `owed` includes a sync, so that its caller also waits out a hang.
    owes_sync: bool,
    /// Number of upcoming syncs that will fail.
    failing_syncs: u32,
    /// The number of the disk operation at which the power fails, if one is scheduled.
    fuse: Option<u64>,
    /// Whether syncs report success without making anything durable.
    lies: bool,
    /// Whether corruption has been injected.
    is_rotten: bool,
    /// Counters of possible changes to durable data: one per folder, and one for changes to the
    /// whole disk.
    changes: (BTreeMap<OsString, u64>, u64),
    journal: DiskJournal,
}

impl HostDisk {
    /// An empty disk.
    pub fn new(chance: SimRng) -> Self {
        Self(Arc::new(Mutex::new(HostDiskState {
            memory: MemoryDisk::new(),
            timing: DiskTiming::ORDINARY,
            chance,
            owed: Duration::ZERO,
            hung_until: Duration::ZERO,
            owes_sync: false,
            failing_syncs: 0,
            fuse: None,
            lies: false,
            is_rotten: false,
            changes: (BTreeMap::new(), 0),
            journal: DiskJournal::new(),
        })))
    }

    /// Atomically and durably creates or replaces a file, as an operator would.
    ///
    /// # Errors
    ///
    /// If a disk operation fails.
    pub fn install(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        let memory = self.state().memory.clone();
        let draft = path.with_extension("new");
        let folder = path.parent().unwrap_or(Path::new("/"));
        memory.make_dirs(folder)?;
        let file = memory.create_private(&draft)?;
        file.write_all_at(bytes, 0)?;
        file.sync_all()?;
        memory.rename(&draft, path)?;
        memory.sync_dir(folder)?;
        self.state().changed(folder);
        Ok(())
    }

    /// Sets the latencies of later operations.
    pub fn set_timing(&self, timing: DiskTiming) {
        self.state().timing = timing;
    }

    /// Lets no further sync return before the simulated time `end`, even after a crash.
    pub fn hang_until(&self, end: Duration) {
        let mut state = self.state();
        state.hung_until = state.hung_until.max(end);
    }

    /// The simulated time at which the latest hang ends; zero if the disk never hung.
    pub fn hung_until(&self) -> Duration {
        self.state().hung_until
    }

    /// Makes the next sync fail, losing everything written since the previous one.
    pub fn fail_next_sync(&self) {
        self.state().failing_syncs += 1;
    }

    /// Makes all later syncs report success without doing anything. This breaks durability, so that
    /// tests can check that the invariants notice.
    pub fn lie(&self) {
        self.state().lies = true;
    }

    /// Silently corrupts the byte at `offset` in a file. Returns false if there is no such byte.
    pub fn rot(&self, path: &Path, offset: usize) -> bool {
        let mut state = self.state();
        let is_changed = state.memory.flip(path, offset, 1);
        state.is_rotten |= is_changed;
        state.changes.1 += 1;
        is_changed
    }

    /// Puts zeros over a file from `offset` on, as a disk does that loses blocks.
    ///
    /// # Errors
    ///
    /// If the file cannot be opened, written or synced.
    pub fn zero_from(&self, path: &Path, offset: usize) -> io::Result<()> {
        let mut state = self.state();
        let file = state.memory.open(path)?;
        let length = usize::try_from(file.length()?).map_err(io::Error::other)?;
        file.write_all_at(&vec![0; length.saturating_sub(offset)], offset as u64)?;
        state.is_rotten = true;
        state.changes.1 += 1;
        file.sync_all()
    }

    /// Whether corruption has been injected, so that log frames may be damaged.
    pub fn is_rotten(&self) -> bool {
        self.state().is_rotten
    }

    /// Schedules a power loss at the `call`-th operation from now, counting from 1. That operation
    /// and all later ones fail. The cluster polls [`HostDisk::is_blown`] and ends the process.
    pub fn arm_fuse(&self, call: u64) {
        let mut state = self.state();
        state.memory.fail_at(call, DiskFault::ForEver);
        state.fuse = Some(state.memory.calls() + call);
    }

    /// Whether the power loss scheduled by `arm_fuse` has happened.
    pub fn is_blown(&self) -> bool {
        let state = self.state();
        state.fuse.is_some_and(|fuse| state.memory.calls() >= fuse)
    }

    /// Simulates a process or machine crash; `crash` decides which unsynced data survives. Clears
    /// pending faults, but keeps the latencies.
    pub fn crash(&self, crash: DiskCrash) {
        let mut state = self.state();
        state.memory.crash(crash);
        state.journal.crashed();
        state.changes.1 += 1;
        state.fuse = None;
        state.failing_syncs = 0;
        state.owed = Duration::ZERO;
        state.owes_sync = false;
    }

    /// Replaces the disk with an empty one.
    pub fn replace(&self) {
        self.crash(DiskCrash::KeepAll);
        let mut state = self.state();
        state.memory = MemoryDisk::new();
        state.is_rotten = false;
        state.journal.replaced();
    }

    /// Replaces the disk with a copy from [`HostDisk::fork`], as when a virtual machine is rolled
    /// back or a folder is restored.
    pub fn put_back(&self, copy: MemoryDisk) {
        self.replace();
        copy.crash(DiskCrash::DropUnsynced);
        let mut state = self.state();
        state.memory = copy;
        state.changes.1 += 1;
    }

    /// When a record became durable on this disk, including the latency of its sync.
    pub fn durable(&self, id: &RecordId) -> DurableSince {
        self.state().journal.durable(id)
    }

    /// Every record that this disk stored as an owner, even if dropped since, with its partition
    /// and the time at which it first became durable.
    pub fn taken(&self) -> Vec<(RecordId, Home, Duration)> {
        self.state().journal.taken().collect()
    }

    /// The records that were dropped from this disk together with their partition.
    pub fn given_up(&self) -> Vec<DroppedRecord> {
        self.state().journal.given_up().to_vec()
    }

    /// Whether a record had become durable as an owner's copy by `time`, on this disk or one that
    /// it replaced.
    pub fn was_owned_at(&self, id: &RecordId, time: Duration) -> bool {
        self.state()
            .journal
            .ever_durable(id)
            .filter_map(|durable| durable.owned)
            .any(|since| since <= time)
    }

    /// Whether a record had become durable by `time`, even as a hint, on this disk or one that it
    /// replaced.
    pub fn was_durable_at(&self, id: &RecordId, time: Duration) -> bool {
        self.state()
            .journal
            .ever_durable(id)
            .filter_map(|durable| durable.since())
            .any(|since| since <= time)
    }

    /// Returns an independent copy of the disk's contents.
    pub fn fork(&self) -> MemoryDisk {
        self.state().memory.fork()
    }

    /// Returns an independent copy of one folder, like [`HostDisk::fork`].
    pub fn fork_folder(&self, folder: &Path) -> MemoryDisk {
        self.state().memory.fork_folder(folder)
    }

    /// A counter that increases whenever the durable data in `folder` may have changed.
    pub fn changes(&self, folder: &Path) -> u64 {
        let state = self.state();
        state
            .changes
            .0
            .get(folder.as_os_str())
            .copied()
            .unwrap_or_default()
            + state.changes.1
    }

    /// Number of disk operations so far.
    pub fn calls(&self) -> u64 {
        self.state().memory.calls()
    }

    fn state(&self) -> MutexGuard<'_, HostDiskState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Charges the latency of an ordinary operation, and returns the underlying disk.
    fn call(&self) -> MemoryDisk {
        let mut state = self.state();
        let time = state.timing.call;
        state.owed += time;
        state.memory.clone()
    }

    /// Charges the latency of a sync, and returns the underlying disk; `None` if syncs are faked.
    fn sync(&self) -> Option<MemoryDisk> {
        let mut state = self.state();
        let DiskTiming {
            sync_min, sync_max, ..
        } = state.timing;
        let time = state.chance.between(sync_min, sync_max);
        state.owed += time;
        state.owes_sync = true;
        if state.failing_syncs > 0 && state.fuse.is_none() {
            state.failing_syncs -= 1;
            state.memory.fail_at(1, DiskFault::Once);
        }
        (!state.lies).then(|| state.memory.clone())
    }

    fn file(&self, path: &Path, file: Box<dyn DiskFile>) -> Box<dyn DiskFile> {
        Box::new(HostFile {
            disk: self.clone(),
            path: path.to_owned(),
            file,
        })
    }
}

impl HostDiskState {
    fn changed(&mut self, folder: &Path) {
        *self.changes.0.entry(folder.into()).or_default() += 1;
    }

    /// The accumulated latency, rounded down to a multiple of [`GRAIN`].
    fn due(&self) -> Duration {
        GRAIN * u32::try_from(self.owed.as_nanos() / GRAIN.as_nanos()).unwrap_or(u32::MAX)
    }
}

impl DiskPace for HostDisk {
    fn owed(&self) -> Duration {
        let mut state = self.state();
        let paid = state.due();
        state.owed = state.owed.saturating_sub(paid);
        if !std::mem::take(&mut state.owes_sync) {
            return paid;
        }
        let now = turmoil::sim_elapsed().unwrap_or_default();
        paid + state.hung_until.saturating_sub(now)
    }
}

impl Disk for HostDisk {
    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        self.call().open(path).map(|file| self.file(path, file))
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        self.call().create(path).map(|file| self.file(path, file))
    }

    fn create_private(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        self.call()
            .create_private(path)
            .map(|file| self.file(path, file))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.call().rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.call().remove(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let Some(disk) = self.sync() else {
            return Ok(());
        };
        self.state().changed(dir);
        disk.sync_dir(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        self.call().list(dir)
    }

    fn make_dirs(&self, dir: &Path) -> io::Result<()> {
        self.call().make_dirs(dir)
    }

    fn file_length(&self, path: &Path) -> io::Result<u64> {
        self.call().file_length(path)
    }

    fn used_bytes(&self, dir: &Path) -> io::Result<u64> {
        self.call().used_bytes(dir)
    }

    fn room(&self, dir: &Path) -> io::Result<DiskRoom> {
        self.call().room(dir)
    }

    fn lock(&self, path: &Path) -> io::Result<DiskLock> {
        self.call().lock(path)
    }
}

#[derive(Debug)]
struct HostFile {
    disk: HostDisk,
    /// The path by which the file was opened.
    path: PathBuf,
    file: Box<dyn DiskFile>,
}

impl HostFile {
    /// Runs `sync` on the file, and notes in the journal which records became durable.
    fn sync(&self, sync: impl FnOnce(&dyn DiskFile) -> io::Result<()>) -> io::Result<()> {
        let Some(_) = self.disk.sync() else {
            return Ok(());
        };
        let synced = sync(self.file.as_ref());
        let mut state = self.disk.state();
        state.changed(self.path.parent().unwrap_or(Path::new("/")));
        let now = turmoil::sim_elapsed().unwrap_or_default() + state.due();
        match &synced {
            Ok(()) => state.journal.synced(&self.path, now),
            Err(_) => state.journal.failed(&self.path),
        }
        synced
    }
}

impl DiskFile for HostFile {
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.disk.call();
        self.file.read_exact_at(buffer, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.disk.call();
        self.file.write_all_at(bytes, offset)?;
        self.disk.state().journal.wrote(&self.path, offset, bytes);
        Ok(())
    }

    fn length(&self) -> io::Result<u64> {
        self.file.length()
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.disk.call();
        self.file.set_length(length)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.sync(|file| file.sync_data())
    }

    fn sync_all(&self) -> io::Result<()> {
        self.sync(|file| file.sync_all())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Home, Stamp};
    use storage::log::{self, Frame, LogWriter};

    fn disk() -> (HostDisk, Box<dyn DiskFile>) {
        let disk = HostDisk::new(SimRng::of(1));
        disk.make_dirs("/d".as_ref()).unwrap();
        let file = disk.create("/d/f".as_ref()).unwrap();
        file.write_all_at(b"old", 0).unwrap();
        file.sync_all().unwrap();
        disk.sync_dir("/d".as_ref()).unwrap();
        (disk, file)
    }

    fn content(disk: &HostDisk) -> Vec<u8> {
        let mut bytes = vec![0; 3];
        disk.open("/d/f".as_ref())
            .unwrap()
            .read_exact_at(&mut bytes, 0)
            .unwrap();
        bytes
    }

    #[test]
    fn latency_is_charged_in_whole_grains_and_the_remainder_carries_over() {
        let (disk, file) = disk();
        let call = Duration::from_micros(300);
        disk.owed();
        disk.crash(DiskCrash::KeepAll);
        assert_eq!(disk.owed(), Duration::ZERO);
        disk.set_timing(DiskTiming {
            call,
            sync_min: GRAIN * 7,
            sync_max: GRAIN * 7,
        });
        let mut paid = Duration::ZERO;
        for _ in 0..100 {
            // The handle is from before the crash, so the call fails. It still takes time.
            file.write_all_at(b"x", 0).unwrap_err();
            paid += disk.owed();
        }
        assert_eq!(paid, call * 100);
        disk.sync_dir("/d".as_ref()).unwrap();
        assert_eq!(disk.owed(), GRAIN * 7);
    }

    #[test]
    fn a_hung_disk_holds_up_each_sync_and_no_read() {
        let (disk, file) = disk();
        let end = Duration::from_secs(60);
        disk.owed();
        disk.hang_until(end);
        for _ in 0..2 {
            content(&disk);
            assert!(disk.owed() <= GRAIN);
            file.sync_data().unwrap();
            assert!(disk.owed() >= end);
        }
    }

    #[test]
    fn power_fails_at_the_call_that_was_asked_for() {
        let (disk, file) = disk();
        disk.arm_fuse(2);
        file.write_all_at(b"new", 0).unwrap();
        assert!(!disk.is_blown());
        file.sync_data().unwrap_err();
        assert!(disk.is_blown());
        disk.list("/d".as_ref()).unwrap_err();
        disk.crash(DiskCrash::DropUnsynced);
        assert!(!disk.is_blown());
        assert_eq!(content(&disk), b"old");
    }

    #[test]
    fn a_sync_that_fails_loses_what_was_written() {
        let (disk, file) = disk();
        file.write_all_at(b"new", 0).unwrap();
        disk.fail_next_sync();
        file.sync_data().unwrap_err();
        file.sync_data().unwrap();
        disk.crash(DiskCrash::DropUnsynced);
        assert_eq!(content(&disk), b"old");
    }

    #[test]
    fn a_replaced_disk_is_empty_and_a_fork_is_independent() {
        let (disk, _) = disk();
        let fork = disk.fork();
        disk.replace();
        assert!(disk.list("/d".as_ref()).is_err());
        assert_eq!(fork.list("/d".as_ref()).unwrap(), ["f"]);
    }

    #[test]
    fn a_synced_record_stays_in_the_journal_when_the_disk_is_replaced() {
        let disk = HostDisk::new(SimRng::of(1));
        let settings = log::LogSettings {
            segment_bytes_max: 1 << 20,
            ..log::LogSettings::default()
        };
        disk.make_dirs("/wal".as_ref()).unwrap();
        let id = |byte| RecordId([byte; 32]);
        let put =
            |log: &mut LogWriter, frame: fn(log::RecordFrame<'static>) -> Frame<'static>, byte| {
                let home = Home::of_bytes(b"x");
                let kind = log::ArchiveKind::Assertion;
                let record = log::RecordFrame {
                    home,
                    stamp: Stamp::MAX,
                    kind,
                    id: id(byte),
                    archive: b"not looked at",
                };
                log.append(&[frame(record)])
            };
        let open = || {
            LogWriter::open(Arc::new(disk.clone()), "/wal".as_ref(), settings, [7; 16])
                .unwrap()
                .0
        };
        let mut log = open();
        put(&mut log, Frame::Record, 1).unwrap();
        put(&mut log, Frame::Hint, 2).unwrap();
        disk.fail_next_sync();
        put(&mut log, Frame::Record, 3).unwrap_err();
        assert_eq!(
            disk.durable(&id(1)),
            DurableSince {
                owned: disk.durable(&id(1)).since(),
                hinted: None
            }
        );
        assert!(disk.durable(&id(1)).owned.is_some() && disk.durable(&id(2)).hinted.is_some());
        assert_eq!(disk.durable(&id(3)), DurableSince::default());
        drop(log);
        disk.crash(DiskCrash::DropUnsynced);
        put(&mut open(), Frame::Record, 2).unwrap(); // overwrites the unsynced record
        assert!(disk.durable(&id(2)).owned.is_some() && disk.durable(&id(3)).since().is_none());
        disk.replace();
        assert_eq!(disk.durable(&id(1)), DurableSince::default());
        assert!(
            disk.was_durable_at(&id(1), Duration::MAX)
                && !disk.was_durable_at(&id(3), Duration::MAX)
        );
    }
}
