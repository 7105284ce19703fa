//! The index on sled 0.34: a tree of entries, and a tree with the last batch of changes.
//!
//! sled keeps every key in memory, so a store of many millions of records wants fjall instead. It
//! writes to disk on [`Index::flush`] and each `sled_flush_ms`, never on each batch: entries lost
//! in a crash are replayed from the log.
//!
//! sled has atomic batches, but each makes it write its buffer out, twice, and wakes all of its
//! threads for it. So a small batch is first stored whole, as one value, which is atomic, and then
//! change by change. After a crash sled is as it was at some moment, so the changes of the last
//! batch are made again on opening: they are all there then, and none comes too late, since the
//! next batch takes the place of that value before it changes anything.

use super::guard::guarded;
use super::{EntryVisitor, Index, IndexBatch, IndexEngine, IndexError, IndexSettings, scan_start};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{PoisonError, RwLock};

/// The file in sled's folder that it locks.
const FILE: &str = "db";
/// The name of the tree that holds the last batch, and its only key.
const LAST: &str = "last batch";
/// A batch that takes more than such a part of a segment is left to sled: of a value of a quarter
/// of one it makes a file of its own.
const SHARE_OF_SEGMENT: usize = 8;

/// What a batch changes, in the order in which it is done.
type SledChanges = Vec<(Vec<u8>, Option<Vec<u8>>)>;

/// An index in a folder of sled's. When it has been dropped nothing writes there any more, and it
/// can be opened again.
#[derive(Debug)]
pub(super) struct SledIndex {
    /// Dropped first, as is `last`.
    tree: ::sled::Db,
    /// The last batch, until one is left to sled.
    last: ::sled::Tree,
    /// The longest batch that `last` takes: bytes.
    last_bytes_max: usize,
    /// Held to write while a batch is applied, and to read for each entry: no reader sees half a
    /// batch.
    whole: RwLock<()>,
    _quiet: QuietWhenDropped,
}

/// Dropping this waits for the jobs that sled has under way when it is dropped: each keeps the file
/// locked, and may write.
#[derive(Debug)]
struct QuietWhenDropped(PathBuf);

impl Drop for QuietWhenDropped {
    fn drop(&mut self) {
        // Without the file, or without locks, there is no lock holder to wait for.
        File::open(&self.0).and_then(|file| file.lock()).ok();
    }
}

impl SledIndex {
    /// Opens or makes the index in `folder`.
    pub(super) fn open(folder: &Path, settings: &IndexSettings) -> Result<Self, IndexError> {
        let config = ::sled::Config::new()
            .path(folder)
            .cache_capacity(settings.cache_bytes)
            .segment_size(settings.sled_segment_bytes)
            .flush_every_ms(settings.sled_flush_ms);
        let (tree, last) = guarded(IndexEngine::Sled, "open", || {
            let tree = config.open().map_err(plain)?;
            let last = tree.open_tree(LAST).map_err(plain)?;
            if let Some(batch) = last.get(LAST).map_err(plain)? {
                let changes = rkyv::from_bytes::<SledChanges, rkyv::rancor::Error>(&batch)
                    .map_err(io::Error::other)?;
                make(&tree, changes)?;
            }
            Ok::<_, io::Error>((tree, last))
        })?;
        let last_bytes_max = settings.sled_segment_bytes / SHARE_OF_SEGMENT;
        Ok(Self {
            tree,
            last,
            last_bytes_max,
            whole: RwLock::default(),
            _quiet: QuietWhenDropped(folder.join(FILE)),
        })
    }
}

/// Makes one change after the other.
fn make(tree: &::sled::Tree, changes: SledChanges) -> io::Result<()> {
    for (key, value) in changes {
        match value {
            Some(value) => tree.insert(key, value),
            None => tree.remove(key),
        }
        .map_err(plain)?;
    }
    Ok(())
}

/// sled's errors do not name their source, so an error of the disk is taken out of them.
fn plain(error: ::sled::Error) -> io::Error {
    if let ::sled::Error::Io(error) = error {
        error
    } else {
        io::Error::other(error)
    }
}

impl Index for SledIndex {
    fn apply(&self, batch: IndexBatch) -> Result<(), IndexError> {
        let changes: SledChanges = batch.into_iter().collect();
        guarded(IndexEngine::Sled, "write", || {
            let whole =
                rkyv::to_bytes::<rkyv::rancor::Error>(&changes).map_err(io::Error::other)?;
            let _nobody_reads = self.whole.write().unwrap_or_else(PoisonError::into_inner);
            if whole.len() <= self.last_bytes_max {
                self.last.insert(LAST, whole.as_slice()).map_err(plain)?;
                return make(&self.tree, changes);
            }
            self.last.remove(LAST).map_err(plain)?;
            let mut batch = ::sled::Batch::default();
            for (key, value) in changes {
                match value {
                    Some(value) => batch.insert(key, value),
                    None => batch.remove(key),
                }
            }
            self.tree.apply_batch(batch).map_err(plain)
        })
    }

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        let value = guarded(IndexEngine::Sled, "read", || {
            let _nobody_writes = self.whole.read().unwrap_or_else(PoisonError::into_inner);
            self.tree.get(key).map_err(plain)
        })?;
        Ok(value.map(|value| value.to_vec()))
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: &[u8],
        visit: &mut EntryVisitor<'_>,
    ) -> Result<(), IndexError> {
        guarded(IndexEngine::Sled, "scan", || {
            let mut entries = self.tree.range(scan_start(prefix, from)..);
            let next = || {
                let _nobody_writes = self.whole.read().unwrap_or_else(PoisonError::into_inner);
                entries.next()
            };
            for entry in std::iter::from_fn(next) {
                let (key, value) = entry.map_err(plain)?;
                if !key.starts_with(prefix) || visit(&key, &value).is_break() {
                    break;
                }
            }
            Ok::<_, io::Error>(())
        })
    }

    fn flush(&self) -> Result<(), IndexError> {
        guarded(IndexEngine::Sled, "flush", || {
            self.tree.flush().map_err(plain)
        })
        .map(|_bytes| ())
    }
}

#[test]
fn a_closed_index_can_be_opened_again_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let settings = IndexSettings {
        sled_flush_ms: Some(1),
        ..super::conformance::SMALL
    };
    for n in 0..60_u8 {
        let index = SledIndex::open(dir.path(), &settings).unwrap();
        let mut batch = IndexBatch::default();
        (0..50_u8).for_each(|key| batch.put(vec![n, key], vec![key; 200]));
        index.apply(batch).unwrap();
    }
}

#[test]
fn a_kill_leaves_only_whole_batches_small_and_large() {
    let dir = tempfile::tempdir().unwrap();
    let live = dir.path().join("live");
    let index = SledIndex::open(&live, &super::conformance::SMALL).unwrap();
    let first_bytes = |tree: &::sled::Tree| {
        tree.iter()
            .map(|entry| entry.unwrap().1.first().copied())
            .collect::<Vec<_>>()
    };
    let left_by_a_kill = |name: String| {
        let copy = dir.path().join(name);
        super::conformance::copy_folder(&live, &copy);
        first_bytes(
            &SledIndex::open(&copy, &super::conformance::SMALL)
                .unwrap()
                .tree,
        )
    };
    for n in 0..100_u8 {
        // Every seventh is more than `last` takes. The others differ in length, so sled's own
        // flushes end anywhere.
        let short = usize::from(n % 5);
        let length = if n % 7 == 0 { 60 } else { short };
        let value = |first, length| [&[first][..], &vec![0; length]].concat();
        let mut batch = IndexBatch::default();
        (0..30_u8).for_each(|key| batch.put(vec![key], value(n, length)));
        index.apply(batch).unwrap();
        let found = left_by_a_kill(format!("{n}"));
        let is_whole = found.windows(2).all(|pair| pair.first() == pair.last());
        assert!(
            (found.is_empty() || found.len() == 30) && is_whole,
            "{n}: {found:?}"
        );

        // sled writes by itself when it likes. Here it does so in the middle of a batch that `last`
        // has.
        let next = 100 + n;
        let changes: SledChanges = (0..30_u8)
            .map(|key| (vec![key], Some(value(next, short))))
            .collect();
        let (made, to_make) = changes.split_at(usize::from(n % 30));
        index
            .last
            .insert(
                LAST,
                &*rkyv::to_bytes::<rkyv::rancor::Error>(&changes).unwrap(),
            )
            .unwrap();
        make(&index.tree, made.to_vec()).unwrap();
        index.tree.flush().unwrap();
        assert_eq!(
            left_by_a_kill(format!("{n}, half of the next")),
            [Some(next); 30]
        );
        make(&index.tree, to_make.to_vec()).unwrap();
    }
}
