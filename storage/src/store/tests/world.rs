//! The fixture of the scenarios: a store on a disk in memory. [`super::records`] has the records to
//! write, and [`super::expected`] the expected contents.

pub(super) use super::expected::{ExpectedStore, check_sets};
pub(super) use super::records::{CLAIMS, RECORDS, agent, key, question, record, records};

use super::super::{
    OpenReport, Store, StoreError, StoreMaintenance, StoreReader, StoreSettings, StoreSetup,
    StoreWriter,
};
use crate::disk::MemoryDisk;
use crate::index::{Index, IndexBatch, IndexEngine};
use crate::log;
use model::set::SetKey;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// When the scenarios begin, in milliseconds since the Unix epoch.
pub(super) const START_MS: u64 = 1_785_000_000_000;
/// Segments so short that a handful of records fill one.
const LOG: log::LogSettings = log::LogSettings {
    segment_bytes_max: 8 << 10,
    batch_bytes_max: 4 << 10,
    version_max: log::ROWS_SINCE as u16,
};

/// The set key of the test stores.
pub(super) const SET_KEY: SetKey = SetKey::new([3; 32]);

/// The disk, folders and settings of a test store.
#[derive(Clone)]
pub(super) struct TestStore {
    pub(super) disk: MemoryDisk,
    pub(super) db_dir: PathBuf,
    pub(super) engine: IndexEngine,
    pub(super) settings: StoreSettings,
    pub(super) set_key: SetKey,
    pub(super) wall_ms: u64,
    /// The value to pass as `StoreSetup::had_log`.
    pub(super) had_log: bool,
}

impl TestStore {
    /// Creates a test store with an in-memory index.
    pub(super) fn new() -> Self {
        let mut settings = StoreSettings::with_log(LOG);
        settings.index = crate::index::conformance::SMALL;
        settings.open_frames_max = u64::MAX;
        Self {
            disk: MemoryDisk::new(),
            db_dir: PathBuf::from("unused"),
            engine: IndexEngine::Memory,
            settings,
            set_key: SET_KEY,
            wall_ms: START_MS,
            had_log: false,
        }
    }

    /// Creates a test store with an `engine` index in `dir`.
    pub(super) fn on(engine: IndexEngine, dir: &Path) -> Self {
        Self {
            engine,
            db_dir: dir.to_path_buf(),
            ..Self::new()
        }
    }

    pub(super) fn try_open(&self) -> Result<(StoreWriter, StoreReader, OpenReport), StoreError> {
        Store::open(StoreSetup {
            disk: Arc::new(self.disk.clone()),
            wal_dir: "/wal".into(),
            db_dir: self.db_dir.clone(),
            engine: self.engine,
            settings: self.settings,
            store_id_seed: [7; 16],
            had_log: self.had_log,
            set_key: self.set_key,
            wall_ms: self.wall_ms,
        })
    }

    pub(super) fn open(&self) -> (StoreWriter, StoreReader, OpenReport) {
        self.try_open().unwrap()
    }

    /// Appends the records in `range`, and closes the store cleanly.
    pub(super) fn filled(self, range: std::ops::Range<usize>) -> Self {
        let (mut appender, _, _) = self.open();
        for n in range {
            appender.append(vec![record(n)], self.wall_ms).unwrap();
        }
        appender.seal().unwrap();
        self
    }
}

/// Runs index maintenance until no work remains.
pub(super) fn settle(maintenance: &mut StoreMaintenance) {
    while maintenance.step().unwrap() {}
}

/// Copies the store's index into memory, so that a test can wrap it and swap it in.
pub(super) fn copy_of_index(reader: &StoreReader) -> Box<dyn Index> {
    let mut all = IndexBatch::default();
    let copied = reader.shared.with_index(|index| {
        index.scan(&[], &[], &mut |key, value| {
            all.put(key.to_vec(), value.to_vec());
            ControlFlow::Continue(())
        })?;
        Ok(())
    });
    copied.unwrap();
    let copy = IndexEngine::Memory
        .open(Path::new("unused"), &crate::index::IndexSettings::default())
        .unwrap();
    copy.apply(all).unwrap();
    copy
}
