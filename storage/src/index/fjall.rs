//! The index on fjall 3: one keyspace.
//!
//! Its memory stays within the cache setting. It writes to the operating system when its buffer is
//! full, and syncs on [`Index::flush`]: entries lost in a crash are replayed from the log.

use super::guard::guarded;
use super::{EntryVisitor, Index, IndexBatch, IndexEngine, IndexError, IndexSettings, scan_start};
use ::fjall::compaction::Leveled;
use ::fjall::config::PartitioningPolicy;
use ::fjall::{Database, Keyspace, KeyspaceCreateOptions, PersistMode, Readable as _};
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Minimum size of a fjall memtable, in bytes.
const MEMTABLE_BYTES_MIN: u64 = 1 << 20;
/// Maximum size of a fjall memtable, in bytes. This is fjall's default.
const MEMTABLE_BYTES_MAX: u64 = 64 << 20;
/// Journal size at which fjall flushes to tables, in bytes. This is the lowest value that fjall
/// accepts.
const JOURNAL_BYTES_MAX: u64 = 64 << 20;
/// Number of fjall's flush and compaction threads. With more than one, fjall 3.1 reserves the first
/// for flushes, and that thread requeues pending compactions in a busy loop, wasting a core.
const WORKERS: usize = 1;
/// Number of level-0 tables that triggers a compaction. With fjall's default of 4, compaction takes
/// a quarter of a busy node's time.
const NEW_TABLES_MAX: u8 = 8;
/// The name of the only keyspace.
const KEYSPACE: &str = "entries";

/// An index stored in a fjall database.
///
/// A panic in fjall may poison a lock, so that fjall's destructor panics too, and a double panic
/// aborts the process. Therefore no handle is dropped during or after a panic: the engine is
/// leaked.
pub(super) struct FjallIndex {
    /// The keyspace; `None` before it is opened and after it is closed.
    entries: Option<Keyspace>,
    /// The database; `None` after it is closed.
    database: Option<Database>,
    has_panicked: AtomicBool,
}

impl FjallIndex {
    /// Opens or makes the index in `folder`.
    pub(super) fn open(folder: &Path, settings: &IndexSettings) -> Result<Self, IndexError> {
        // Up to three memtables live at a time: one being filled, the others being written out.
        let memtable = (settings.cache_bytes / 8).clamp(MEMTABLE_BYTES_MIN, MEMTABLE_BYTES_MAX);
        let cache = settings
            .cache_bytes
            .saturating_sub(memtable * 3)
            .max(MEMTABLE_BYTES_MIN);
        let database = guarded(IndexEngine::Fjall, "open", || {
            Database::builder(folder)
                .cache_size(cache)
                .max_journaling_size(JOURNAL_BYTES_MAX)
                .worker_threads(WORKERS)
                .open()
        })?;
        let mut index = Self {
            entries: None,
            database: Some(database),
            has_panicked: AtomicBool::new(false),
        };
        let options = || {
            let merging = Leveled::default().with_l0_threshold(NEW_TABLES_MAX);
            // A large table's filter and block index take hundreds of KiB each. Once they outgrow
            // the cache, every lookup reloads some of them, so only the newest tables store them
            // unsplit.
            let in_parts = || PartitioningPolicy::new([false, true]);
            KeyspaceCreateOptions::default()
                .max_memtable_size(memtable)
                .compaction_strategy(Arc::new(merging))
                .filter_block_partitioning_policy(in_parts())
                .index_block_partitioning_policy(in_parts())
        };
        index.entries = Some(index.call("open", || index.database()?.keyspace(KEYSPACE, options))?);
        Ok(index)
    }

    /// Runs `call`, converts a panic into an error, and records that the engine panicked.
    fn call<T>(
        &self,
        doing: &'static str,
        call: impl FnOnce() -> ::fjall::Result<T>,
    ) -> Result<T, IndexError> {
        let result = guarded(IndexEngine::Fjall, doing, call);
        if matches!(result, Err(IndexError::Panicked { .. })) {
            self.has_panicked.store(true, Ordering::Relaxed);
        }
        result
    }

    fn entries(&self) -> ::fjall::Result<&Keyspace> {
        self.entries.as_ref().ok_or(::fjall::Error::Poisoned)
    }

    fn database(&self) -> ::fjall::Result<&Database> {
        self.database.as_ref().ok_or(::fjall::Error::Poisoned)
    }
}

impl Drop for FjallIndex {
    /// Drops the keyspace first, and then the database, which stops fjall's threads and unlocks the
    /// folder.
    fn drop(&mut self) {
        let entries = self.entries.take();
        let database = self.database.take();
        if self.has_panicked.load(Ordering::Relaxed) {
            std::mem::forget((entries, database));
            return;
        }
        let closed = guarded(IndexEngine::Fjall, "close", || {
            drop(entries);
            drop(database);
            Ok::<_, ::fjall::Error>(())
        });
        if let Err(error) = closed {
            tracing::warn!(
                error = &error as &dyn std::error::Error,
                "the index was not closed cleanly"
            );
        }
    }
}

impl fmt::Debug for FjallIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FjallIndex").finish_non_exhaustive()
    }
}

impl Index for FjallIndex {
    fn apply(&self, batch: IndexBatch) -> Result<(), IndexError> {
        self.call("write", || {
            let database = self.database()?;
            let entries = self.entries()?;
            // Changes lost in a crash are replayed from the log: fjall writes when its buffer is
            // full, and not for each batch.
            let mut changes = database.batch().durability(None);
            for (key, value) in batch.changes_from(&[]) {
                match value {
                    Some(value) => changes.insert(entries, key, value),
                    None => changes.remove(entries, key),
                }
            }
            changes.commit()
        })
    }

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        // Without a snapshot, fjall shows the keys of a batch one by one.
        let value = self.call("read", || {
            self.database()?.snapshot().get(self.entries()?, key)
        })?;
        Ok(value.map(|value| value.to_vec()))
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: &[u8],
        visit: &mut EntryVisitor<'_>,
    ) -> Result<(), IndexError> {
        self.call("scan", || {
            for entry in self.entries()?.range(scan_start(prefix, from)..) {
                let (key, value) = entry.into_inner()?;
                if !key.starts_with(prefix) || visit(&key, &value).is_break() {
                    break;
                }
            }
            Ok::<_, ::fjall::Error>(())
        })
    }

    fn flush(&self) -> Result<(), IndexError> {
        self.call("flush", || self.database()?.persist(PersistMode::SyncAll))
    }
}
