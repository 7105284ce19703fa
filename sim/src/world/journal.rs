//! A journal of the time at which each record became durable. The disk updates it at each sync of a
//! log file.
//!
//! The journal keeps the bytes written to a log file since its last sync, and parses their records
//! at the next. A failed sync or a crash makes nothing durable: recovery writes and syncs again the
//! records that it keeps. The journal survives the replacement of its disk.

use model::{Home, RecordId};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use storage::log::{Frame, frames_written};

/// The simulated times at which a record became durable on a disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DurableSince {
    /// When the record became durable as an owner's copy; `None` if it never did, or its partition
    /// was dropped since.
    pub owned: Option<Duration>,
    /// When the record became durable as a hint; `None` if it never did.
    pub hinted: Option<Duration>,
}

impl DurableSince {
    /// The earlier of `owned` and `hinted`; `None` if neither is set.
    pub fn since(&self) -> Option<Duration> {
        self.owned.into_iter().chain(self.hinted).min()
    }
}

/// A record that a node dropped together with its partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DroppedRecord {
    /// The record's id.
    pub id: RecordId,
    /// The record's partition.
    pub home: Home,
    /// The epoch of the placement table under which the partition was dropped.
    pub epoch: u64,
    /// When the drop became durable.
    pub at: Duration,
}

/// Tracks when records became durable on a host's current disk and on its earlier ones.
#[derive(Debug)]
pub(super) struct DiskJournal {
    /// For each log file, the offset and bytes of each write since its last sync, in order.
    unsynced: BTreeMap<PathBuf, Vec<(u32, Vec<u8>)>>,
    present: BTreeMap<RecordId, DurableSince>,
    /// For each record stored as an owner on the current disk, its partition and when it first
    /// became durable.
    taken: BTreeMap<RecordId, (Home, Duration)>,
    /// Records dropped from the current disk together with their partition.
    given_up: Vec<DroppedRecord>,
    /// Durability times of the records on replaced disks and in dropped partitions.
    earlier: Vec<BTreeMap<RecordId, DurableSince>>,
}

impl DiskJournal {
    /// Creates an empty journal.
    pub(super) fn new() -> Self {
        let unsynced = BTreeMap::new();
        let present = BTreeMap::new();
        Self {
            unsynced,
            present,
            taken: BTreeMap::new(),
            given_up: Vec::new(),
            earlier: Vec::new(),
        }
    }

    /// Remembers a successful write to a log file until that file is synced. Ignores other files.
    pub(super) fn wrote(&mut self, path: &Path, offset: u64, bytes: &[u8]) {
        let is_log = path.extension().is_some_and(|extension| extension == "log");
        if let Some(offset) = u32::try_from(offset).ok().filter(|_| is_log) {
            self.unsynced
                .entry(path.to_owned())
                .or_default()
                .push((offset, bytes.to_vec()));
        }
    }

    /// Notes that a sync of a file completed successfully at `now`.
    pub(super) fn synced(&mut self, path: &Path, now: Duration) {
        for (offset, bytes) in self.unsynced.remove(path).unwrap_or_default() {
            frames_written(&bytes, offset, &mut |frame| {
                if let Frame::Record(record) = frame {
                    self.present
                        .entry(record.id)
                        .or_default()
                        .owned
                        .get_or_insert(now);
                    self.taken.entry(record.id).or_insert((record.home, now));
                } else if let Frame::Hint(record) = frame {
                    self.present
                        .entry(record.id)
                        .or_default()
                        .hinted
                        .get_or_insert(now);
                } else if let Frame::Erased { id, .. } = frame {
                    self.present.remove(&id);
                    self.taken.remove(&id);
                } else if let Frame::HomeDropped { home, epoch, .. } = frame {
                    self.dropped(home, epoch, now);
                }
            });
        }
    }

    /// Notes that the node no longer holds the partition's earlier records as an owner.
    fn dropped(&mut self, home: Home, epoch: u64, at: Duration) {
        let of_home = |id: &RecordId| self.taken.get(id).is_some_and(|(at, _)| *at == home);
        let owned = self.present.iter_mut().filter(|(id, _)| of_home(id));
        let gone = owned.filter_map(|(id, durable)| {
            let owned = durable.owned.take()?;
            Some((
                *id,
                DurableSince {
                    owned: Some(owned),
                    hinted: None,
                },
            ))
        });
        let gone: BTreeMap<_, _> = gone.collect();
        self.given_up.extend(gone.keys().map(|id| DroppedRecord {
            id: *id,
            home,
            epoch,
            at,
        }));
        self.earlier.push(gone);
    }

    /// Notes that a sync of a file failed.
    pub(super) fn failed(&mut self, path: &Path) {
        self.unsynced.remove(path);
    }

    /// Notes that unsynced data is not to be relied on any more.
    pub(super) fn crashed(&mut self) {
        self.unsynced.clear();
    }

    /// Notes that an empty disk was put in the place of this one.
    pub(super) fn replaced(&mut self) {
        self.crashed();
        self.earlier.push(std::mem::take(&mut self.present));
        self.taken.clear();
        self.given_up.clear();
    }

    /// Every record that the current disk stored as an owner, even if dropped since, with its
    /// partition and the time at which it first became durable.
    pub(super) fn taken(&self) -> impl Iterator<Item = (RecordId, Home, Duration)> {
        self.taken
            .iter()
            .map(|(id, (home, since))| (*id, *home, *since))
    }

    /// Records dropped from the current disk together with their partition.
    pub(super) fn given_up(&self) -> &[DroppedRecord] {
        &self.given_up
    }

    /// When a record became durable on the current disk.
    pub(super) fn durable(&self, id: &RecordId) -> DurableSince {
        self.present.get(id).copied().unwrap_or_default()
    }

    /// All durability times of a record: on replaced disks and in dropped partitions, then on the
    /// current disk.
    pub(super) fn ever_durable(&self, id: &RecordId) -> impl Iterator<Item = DurableSince> {
        let disks = self.earlier.iter().chain([&self.present]);
        disks.filter_map(|disk| disk.get(id).copied())
    }
}
