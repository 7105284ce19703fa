//! The index on sled 0.34, which holds the entries in pages, and new ones in a journal.
//!
//! sled copies a tree node for each change, and has an overhead of about a hundred bytes or more
//! per key, so this index gives it few, large values. A batch goes to the [`journal`] and into a
//! memtable, which reads consult first. Once the memtable is full, each write also moves some
//! buffered changes into their [`page`]s. This sweep cycles through the keys in order, so a page is
//! written once for all changes since the last round. The memtable grows with the number of pages,
//! to keep the number of changes per page write constant.
//!
//! sled writes to disk on [`Index::flush`] and `sled_flush_ms` after a change, never on each
//! batch: entries lost in a crash are replayed from the log.

mod block;
mod cleaner;
mod compression;
mod flusher;
mod journal;
mod page;
mod page_cache;

#[cfg(test)]
mod tests;

use super::guard::guarded;
use super::{EntryVisitor, Index, IndexBatch, IndexEngine, IndexError, IndexSettings, scan_start};
use cleaner::SegmentCleaner;
use flusher::DelayedFlusher;
use journal::IndexJournal;
use page::{IndexPage, PageWrites};
use page_cache::PageCache;
use std::fs::File;
use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::Duration;

/// Name of sled's data file, which sled locks.
const FILE: &str = "db";
/// Name of the sled tree. Older releases use other trees for their layouts, so each
/// layout sees the other's index as empty and rebuilds it.
const TREE: &str = "shared-prefixes";
/// Number of pages that fit in one sled segment. A sled tree node has up to 17 values, and is moved
/// to a separate file if it exceeds a quarter of a segment.
const PAGES_PER_SEGMENT: usize = 256;
/// Maximum pages rewritten per sweep step. A step delays a write by about a millisecond.
const STEP_PAGES_MAX: usize = 48;
/// Maximum changes moved from the memtable into pages per sweep step.
const STEP_CHANGES_MAX: usize = 2_048;
/// Target number of memtable entries for each page written in a sweep round. The memtable grows to
/// reach it.
const ENTRIES_PER_PAGE: usize = 16;
/// Maximum size of the memtable, as a multiple of its initial size.
const MEMTABLE_GROWTH_MAX: usize = 4;
/// Limits the journal to one record per this many entries of memtable capacity. Repeated changes to
/// the same keys grow the journal without filling the memtable.
const ENTRIES_PER_RECORD: u64 = 4;
/// Number of entries that a copy adds to its last page at once. sled only cleans a segment that is
/// more than half garbage, and with so few, all are: the file takes 1.25 times its contents,
/// instead of 1.75 times.
const COPIED_ENTRIES_AT_ONCE: usize = 48;
/// Number of entries that a scan visits before it releases the lock for writers.
const VISITS_PER_LOCK: usize = 256;

/// An index stored in a sled database. Once it is dropped, nothing writes to the folder, which can
/// then be reopened.
#[derive(Debug)]
pub(super) struct SledIndex {
    /// Declared first: this, `tree`, `_database` and `writer` must be dropped before `_quiet`.
    flusher: Option<DelayedFlusher>,
    tree: ::sled::Tree,
    _database: ::sled::Db,
    page_bytes_max: usize,
    memtable_entries_max: usize,
    /// Changes that may not be in the pages yet. A reader holds this lock while it reads a page.
    memtable: RwLock<IndexBatch>,
    scanned_pages: PageCache,
    writer: Mutex<SledWriter>,
    _quiet: QuietWhenDropped,
}

#[derive(Debug)]
struct SledWriter {
    journal: IndexJournal,
    cleaner: SegmentCleaner,
    /// The next key whose buffered changes are to be moved from the memtable into pages.
    sweep_from: Vec<u8>,
    /// Number of index pages rewritten in the current pass over the memtable.
    swept_pages: usize,
    /// Number of entries above which the memtable is swept. It never shrinks, because that would
    /// stall a write.
    memtable_capacity: usize,
}

/// Waits on drop for sled's background jobs, which keep the file locked and may still write to it.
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
            .flush_every_ms(None);
        guarded(IndexEngine::Sled, "open", || {
            let database = config.open().map_err(plain)?;
            let tree = database.open_tree(TREE).map_err(plain)?;
            let (journal, memtable) = IndexJournal::replay(&tree)?;
            let cleaner = SegmentCleaner::open(&database)?;
            let delay = settings.sled_flush_ms.map(Duration::from_millis);
            let flusher = delay.map(|delay| start_flusher(tree.clone(), folder, delay));
            Ok::<_, io::Error>(Self {
                flusher: flusher.transpose()?,
                tree,
                _database: database,
                page_bytes_max: (settings.sled_segment_bytes / PAGES_PER_SEGMENT).max(1),
                memtable_entries_max: settings.sled_memtable_entries * MEMTABLE_GROWTH_MAX,
                writer: Mutex::new(SledWriter {
                    journal,
                    cleaner,
                    sweep_from: Vec::new(),
                    swept_pages: 0,
                    memtable_capacity: settings.sled_memtable_entries.max(memtable.len()),
                }),
                memtable: RwLock::new(memtable),
                scanned_pages: PageCache::default(),
                _quiet: QuietWhenDropped(folder.join(FILE)),
            })
        })
    }

    fn write(&self, batch: IndexBatch) -> io::Result<()> {
        let mut writer = self.writer.lock().unwrap_or_else(PoisonError::into_inner);
        let records = (writer.journal).append(&self.tree, &batch, 2 * self.page_bytes_max)?;
        self.memtable_mut().absorb(batch);
        writer.cleaner.note_written(records)?;
        if writer.journal.needed_records() * ENTRIES_PER_RECORD > writer.memtable_capacity as u64 {
            self.sweep(&mut writer)?;
        }
        while self.memtable().len() > writer.memtable_capacity {
            self.sweep(&mut writer)?;
        }
        if let Some(flusher) = &self.flusher {
            flusher.note_change();
        }
        Ok(())
    }

    /// Writes entries that follow all others straight into pages. By way of the journal, a copy of
    /// an index would take more than twice the space and the memory.
    fn write_last_pages(&self, batch: &IndexBatch) -> io::Result<()> {
        let mut writer = self.writer.lock().unwrap_or_else(PoisonError::into_inner);
        let entries = Vec::from_iter(batch.changes_from(&[]));
        for entries in entries.chunks(COPIED_ENTRIES_AT_ONCE) {
            let mut writes = PageWrites::default();
            let page = IndexPage::of(&self.tree, entries.first().map_or(&[], |(key, _)| key))?;
            assert_eq!(page.bound(), None, "the keys must follow all others");
            page.rewrite(entries.iter().copied(), self.page_bytes_max, &mut writes)?;
            let memtable = self.memtable_mut();
            self.tree.apply_batch(writes.batch).map_err(plain)?;
            self.scanned_pages.forget(&writes.outdated);
            drop(memtable);
            writer.cleaner.note_copied(writes.pages)?;
        }
        if let Some(flusher) = &self.flusher {
            flusher.note_change();
        }
        Ok(())
    }

    /// Moves the next changes from the memtable into their pages, or ends the round.
    fn sweep(&self, writer: &mut SledWriter) -> io::Result<()> {
        let mut writes = PageWrites::default();
        let Some(last) = self.rewrite_pages(writer, &mut writes)? else {
            let wanted = std::mem::take(&mut writer.swept_pages) * ENTRIES_PER_PAGE;
            let capacity = writer.memtable_capacity.max(wanted);
            writer.memtable_capacity = capacity.min(self.memtable_entries_max);
            writer.journal.end_sweep();
            writer.sweep_from.clear();
            return Ok(());
        };
        (writer.journal).note_swept(&writer.sweep_from, &last, &mut writes.batch);
        self.tree.apply_batch(writes.batch).map_err(plain)?;
        let mut memtable = self.memtable_mut();
        memtable.forget(&writer.sweep_from, &last);
        self.scanned_pages.forget(&writes.outdated);
        drop(memtable);
        writer.sweep_from = after(&last);
        writer.cleaner.note_written(writes.pages)
    }

    /// Merges the sweep's next changes into their pages, and adds the pages to `writes`. Returns
    /// the last merged key, or `None` at the end of a round.
    fn rewrite_pages(
        &self,
        writer: &mut SledWriter,
        writes: &mut PageWrites,
    ) -> io::Result<Option<Vec<u8>>> {
        let memtable = self.memtable();
        let mut changes = memtable
            .changes_from(&writer.sweep_from)
            .take(STEP_CHANGES_MAX)
            .peekable();
        let mut last = None;
        for _ in 0..STEP_PAGES_MAX {
            let Some((key, _)) = changes.peek() else {
                break;
            };
            let page = IndexPage::of(&self.tree, key)?;
            let in_page = std::iter::from_fn(|| changes.next_if(|(key, _)| page.reaches(key)));
            let in_page = in_page.inspect(|(key, _)| last = Some(*key));
            page.rewrite(in_page, self.page_bytes_max, writes)?;
            writer.swept_pages += 1;
        }
        Ok(last.map(<[u8]>::to_vec))
    }

    /// Visits some entries of one page. Returns the key at which to resume, or `None` if the scan
    /// is done.
    fn scan_page(
        &self,
        prefix: &[u8],
        from: &[u8],
        visit: &mut EntryVisitor<'_>,
    ) -> io::Result<Option<Vec<u8>>> {
        let memtable = self.memtable();
        let page = self.scanned_pages.page_of(&self.tree, from)?;
        let changes = memtable.changes_from(from);
        let changes = changes.take_while(|(key, _)| key.starts_with(prefix) && page.reaches(key));
        let mut visits = 0;
        let mut paused_at = None;
        let flow = page.scan(from, changes, &mut |key, value| {
            visits += 1;
            if !key.starts_with(prefix) {
                return ControlFlow::Break(());
            }
            if visits > VISITS_PER_LOCK {
                paused_at = Some(key.to_vec());
                return ControlFlow::Break(());
            }
            visit(key, value)
        })?;
        let goes_on = |bound: &&[u8]| flow.is_continue() && bound.starts_with(prefix);
        Ok(paused_at.or_else(|| page.bound().filter(goes_on).map(after)))
    }

    fn memtable(&self) -> RwLockReadGuard<'_, IndexBatch> {
        self.memtable.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn memtable_mut(&self) -> RwLockWriteGuard<'_, IndexBatch> {
        (self.memtable.write()).unwrap_or_else(PoisonError::into_inner)
    }
}

impl Index for SledIndex {
    fn apply(&self, batch: IndexBatch) -> Result<(), IndexError> {
        guarded(IndexEngine::Sled, "write", || self.write(batch))
    }

    fn extend(&self, batch: IndexBatch) -> Result<(), IndexError> {
        guarded(IndexEngine::Sled, "write", || self.write_last_pages(&batch))
    }

    fn free_memory(&self) -> Result<bool, IndexError> {
        guarded(IndexEngine::Sled, "write", || {
            let mut writer = self.writer.lock().unwrap_or_else(PoisonError::into_inner);
            if self.memtable().len() <= STEP_CHANGES_MAX {
                return Ok(false);
            }
            self.sweep(&mut writer).map(|()| true)
        })
    }

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        guarded(IndexEngine::Sled, "read", || {
            match self.memtable().change(key) {
                Some(value) => Ok(value.map(<[u8]>::to_vec)),
                None => IndexPage::of(&self.tree, key)?.get(key),
            }
        })
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: &[u8],
        visit: &mut EntryVisitor<'_>,
    ) -> Result<(), IndexError> {
        guarded(IndexEngine::Sled, "scan", || {
            let mut next = self.scan_page(prefix, scan_start(prefix, from), visit)?;
            while let Some(from) = next {
                next = self.scan_page(prefix, &from, visit)?;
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

fn start_flusher(tree: ::sled::Tree, folder: &Path, delay: Duration) -> io::Result<DelayedFlusher> {
    let file = File::open(folder.join(FILE))?;
    DelayedFlusher::start(delay, move || {
        // sled's flush alone syncs ranges of the file, and not its length.
        let flush = || tree.flush().map_err(plain).and_then(|_| file.sync_all());
        if let Err(error) = guarded(IndexEngine::Sled, "flush", flush) {
            let error = &error as &dyn std::error::Error;
            tracing::warn!(error, "the latest changes of the index are not on its disk");
        }
    })
}

/// The least key after `key`.
fn after(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

/// Converts a sled error to an `io::Error`. I/O errors are unwrapped, because sled does not expose
/// them through `source`.
fn plain(error: ::sled::Error) -> io::Error {
    if let ::sled::Error::Io(error) = error {
        error
    } else {
        io::Error::other(error)
    }
}
