//! The tally: the store's record count per partition, kept in a file separate from the log.
//!
//! A log whose last blocks are zeros looks like a shorter one, and an index rebuilt from a damaged
//! log cannot tell what it lacks. Records are only ever added and their stamps only lowered, so a
//! store that has fewer records up to a stamp than it once had has lost some
//! ([`super::loss_watch`]).
//!
//! The writer overwrites the file after each commit, and maintenance syncs it once a second. So it
//! is never ahead of the log, and no acknowledgement waits for it. Its format is in
//! `docs/internals/formats.md`.

use crate::founding_file;
use host::lock;
use model::{Home, Stamp};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use storage::disk::{Disk, DiskFile, must_be_at};
use storage::log::LogPosition;
use storage::store::StoreReader;

/// The name of the tally file in the data folder.
pub(crate) const FILE: &str = "tally";
/// The length of an encoded tally: the stamp, and a count for each partition.
pub(super) const TALLY_BYTES: usize = 8 + 8 * Home::COUNT as usize;

/// How many records a store held at one time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RecordTally {
    /// An upper bound on the stamps of the counted records.
    pub(crate) until: Stamp,
    /// The record count of each non-empty partition.
    pub(crate) counts: BTreeMap<Home, u64>,
}

/// The open file of record counts, shared by the writer and maintenance.
#[derive(Debug)]
pub(crate) struct TallyFile {
    path: PathBuf,
    /// The file of record counts. `None` if it could not be opened or created: a node must start
    /// even on a full disk.
    file: Option<Box<dyn DiskFile>>,
    written: Mutex<WrittenTally>,
}

#[derive(Debug, Default)]
struct WrittenTally {
    /// The latest tally, kept encoded since it is written often and rarely read.
    bytes: Vec<u8>,
    /// A lower bound for the stamp that is saved with the next record counts.
    until: Stamp,
    /// Identifies the store index that was checked for lost records. Only that index may overwrite
    /// the saved record counts.
    index: Option<u64>,
    /// The log position that the index had applied at the last count.
    applied: Option<LogPosition>,
    is_unsynced: bool,
}

impl RecordTally {
    pub(super) fn encode(&self) -> Vec<u8> {
        let counts = self.counts.iter().map(|(home, count)| (*home, *count));
        encode(self.until, counts)
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let mut numbers = bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes);
        let until = Stamp::from_bits(numbers.next().filter(|_| bytes.len() == TALLY_BYTES)?);
        let counts = ::cluster::placement::homes().zip(numbers);
        let counts = counts.filter(|(_, count)| *count > 0).collect();
        Some(Self { until, counts })
    }
}

impl TallyFile {
    /// Opens or creates the tally file. A torn file is treated as empty.
    pub(crate) fn open(disk: &dyn Disk, data_dir: &Path) -> Self {
        let path = data_dir.join(FILE);
        let kept = founding_file::read(disk, data_dir, FILE).ok().flatten();
        let create = || {
            let file = disk.create_private(&path)?;
            disk.sync_dir(data_dir).map(|()| file)
        };
        let file = kept.as_ref().map_or_else(create, |_| disk.open(&path));
        let file = file.inspect_err(|error| {
            tracing::error!(%error, "cannot write the record count, so a loss of records may go \
                unnoticed")
        });
        let written = Mutex::new(WrittenTally {
            bytes: kept.unwrap_or_default(),
            ..WrittenTally::default()
        });
        Self {
            path,
            file: file.ok(),
            written,
        }
    }

    /// The last record counts, which are never ahead of the log. It may wait for the disk.
    pub(crate) fn last(&self) -> Option<RecordTally> {
        RecordTally::decode(&lock(&self.written).bytes)
    }

    /// Returns the last saved record counts, or `None` if the store index numbered `index` was
    /// already checked against them.
    pub(super) fn to_compare_with(&self, index: u64) -> Option<RecordTally> {
        let written = lock(&self.written);
        (written.index != Some(index))
            .then(|| RecordTally::decode(&written.bytes).unwrap_or_default())
    }

    /// Resumes saving record counts, now that the store index numbered `index` was checked for
    /// losses. They are saved with stamps of at least `until`.
    pub(super) fn resume(&self, index: u64, until: Stamp) {
        let mut written = lock(&self.written);
        (written.index, written.applied) = (Some(index), None);
        written.until = written.until.max(until);
    }

    /// Rewrites the tally if the store has changed. `newest` is the highest stamp in the log; only
    /// the writer calls this, so no higher one can arrive meanwhile.
    pub(super) fn note(&self, reader: &StoreReader, newest: Stamp) {
        let mut written = lock(&self.written);
        let applied = Some(reader.applied());
        if written.applied == applied {
            return;
        }
        let Ok(homes) = reader.homes() else { return };
        // Check this after counting, since the index may just have been rebuilt.
        if written.index != Some(reader.index_number()) {
            return;
        }
        written.until = written.until.max(newest);
        let counts = homes.into_iter().map(|(home, sum)| (home, sum.count));
        written.bytes = encode(written.until, counts);
        let sum = blake3::hash(&written.bytes);
        let sealed = [sum.as_bytes().as_slice(), &written.bytes].concat();
        // On failure, the next commit retries. The log reports disk errors itself.
        if let Some(file) = &self.file
            && file.write_all_at(&sealed, 0).is_ok()
        {
            (written.applied, written.is_unsynced) = (applied, true);
        }
    }

    /// Syncs the file of record counts to disk.
    pub(super) fn sync(&self) -> io::Result<()> {
        let is_due = std::mem::take(&mut lock(&self.written).is_unsynced);
        let file = self.file.as_ref().filter(|_| is_due);
        file.map_or(Ok(()), |file| file.sync_data())
    }

    /// Syncs the file, to learn how long the disk takes. One byte is rewritten first, since a sync
    /// of an unchanged file may not reach the disk. The log reports disk errors itself.
    pub(super) fn probe(&self) {
        let Some(file) = &self.file else { return };
        let written = lock(&self.written);
        let mut first = [0];
        if file.read_exact_at(&mut first, 0).is_ok() {
            file.write_all_at(&first, 0).ok();
        }
        drop(written);
        file.sync_data().ok();
    }

    /// Checks that the data folder is still the one that the node started with.
    pub(super) fn must_be_in_place(&self) -> io::Result<()> {
        let file = self.file.as_ref();
        file.map_or(Ok(()), |file| must_be_at(file.as_ref(), &self.path))
    }
}

fn encode(until: Stamp, counts: impl Iterator<Item = (Home, u64)>) -> Vec<u8> {
    let mut numbers = vec![[0; 8]; TALLY_BYTES / 8];
    let counts = counts.map(|(home, count)| (1 + usize::from(home.number()), count));
    for (place, number) in counts.chain([(0, until.to_bits())]) {
        if let Some(bytes) = numbers.get_mut(place) {
            *bytes = number.to_le_bytes();
        }
    }
    numbers.into_flattened()
}

#[test]
fn a_tally_reads_back_and_has_its_numbers_at_fixed_places() {
    let tally = RecordTally {
        until: Stamp::from_bits(0x0102),
        counts: [(Home::from_number(0).unwrap(), 3), (Home::GLOBAL, 4)].into(),
    };
    let bytes = tally.encode();
    assert_eq!(bytes[..10], [2, 1, 0, 0, 0, 0, 0, 0, 3, 0]);
    assert_eq!((bytes.len(), bytes[2_056]), (2_064, 4));
    assert_eq!(RecordTally::decode(&bytes[8..]), None);
    assert_eq!(RecordTally::decode(&bytes), Some(tally));
}
