//! The index on sled 0.34, which holds the entries in pages, and new ones in a journal.
//!
//! sled copies a node of its tree for each change, and needs some hundred bytes for each key. So it
//! gets few, large values. A batch goes to the [`journal`] and into a memtable, which reads consult
//! first. Once the memtable is full, each batch also moves some of its changes into their
//! [`page`]s. This sweep goes round in key order, so a page is written once for all changes that
//! came since the last round. The memtable grows with the number of pages, so that as many changes
//! still share a write.
//!
//! sled writes to disk on [`Index::flush`] and `sled_flush_ms` after a change, never on each
//! batch: entries lost in a crash are replayed from the log.

mod block;
mod flusher;
mod journal;
mod page;

#[cfg(test)]
mod tests;

use super::guard::guarded;
use super::{EntryVisitor, Index, IndexBatch, IndexEngine, IndexError, IndexSettings, scan_start};
use flusher::DelayedFlusher;
use journal::IndexJournal;
use page::IndexPage;
use std::fs::File;
use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::Duration;

/// The file in sled's folder that it locks.
const FILE: &str = "db";
/// The name of the tree. The unnamed one is that of releases that stored each entry by itself:
/// each layout finds the other one's index empty, and rebuilds it.
const TREE: &str = "pages";
/// How many pages fit in a segment of sled's. A node of its tree has up to 17 values, and becomes
/// a file of its own beyond a quarter of a segment.
const PAGES_PER_SEGMENT: usize = 256;
/// The most pages that a step of the sweep rewrites: about a millisecond, for which a write waits.
const STEP_PAGES_MAX: usize = 48;
/// The most changes that it moves.
const STEP_CHANGES_MAX: usize = 2_048;
/// The memtable grows until it has so many entries for each page that a round of the sweep writes.
const ENTRIES_PER_PAGE: usize = 16;
/// It grows to at most so many times its first size.
const MEMTABLE_GROWTH_MAX: usize = 4;
/// For how many entries of a full memtable the journal may have a record. Changes to the same keys
/// make it grow without filling the memtable.
const ENTRIES_PER_RECORD: u64 = 4;
/// How many entries a scan visits before it lets a write go ahead.
const VISITS_PER_LOCK: usize = 256;

/// An index in a folder of sled's. When it has been dropped nothing writes there any more, and it
/// can be opened again.
#[derive(Debug)]
pub(super) struct SledIndex {
    /// Dropped first, as are `tree` and `_database`.
    flusher: Option<DelayedFlusher>,
    tree: ::sled::Tree,
    _database: ::sled::Db,
    page_bytes_max: usize,
    memtable_entries_max: usize,
    /// The changes that the pages may lack. A reader holds it while it reads a page.
    memtable: RwLock<IndexBatch>,
    writer: Mutex<SledWriter>,
    _quiet: QuietWhenDropped,
}

#[derive(Debug)]
struct SledWriter {
    journal: IndexJournal,
    /// The key at which the sweep goes on.
    sweep_from: Vec<u8>,
    /// How many pages it has written in this round.
    swept_pages: usize,
    /// With more entries the memtable is full. It never shrinks: a write would wait for that.
    memtable_capacity: usize,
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
            .flush_every_ms(None);
        guarded(IndexEngine::Sled, "open", || {
            let database = config.open().map_err(plain)?;
            let tree = database.open_tree(TREE).map_err(plain)?;
            let (journal, memtable) = IndexJournal::replay(&tree)?;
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
                    sweep_from: Vec::new(),
                    swept_pages: 0,
                    memtable_capacity: settings.sled_memtable_entries.max(memtable.len()),
                }),
                memtable: RwLock::new(memtable),
                _quiet: QuietWhenDropped(folder.join(FILE)),
            })
        })
    }

    fn write(&self, batch: IndexBatch) -> io::Result<()> {
        let mut writer = self.writer.lock().unwrap_or_else(PoisonError::into_inner);
        (writer.journal).append(&self.tree, &batch, 2 * self.page_bytes_max)?;
        self.memtable_mut().absorb(batch);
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

    /// Moves the next changes from the memtable into their pages, or ends the round.
    fn sweep(&self, writer: &mut SledWriter) -> io::Result<()> {
        let mut writes = ::sled::Batch::default();
        let Some(last) = self.rewrite_pages(writer, &mut writes)? else {
            let wanted = std::mem::take(&mut writer.swept_pages) * ENTRIES_PER_PAGE;
            let capacity = writer.memtable_capacity.max(wanted);
            writer.memtable_capacity = capacity.min(self.memtable_entries_max);
            writer.journal.end_sweep();
            writer.sweep_from.clear();
            return Ok(());
        };
        (writer.journal).note_swept(&writer.sweep_from, &last, &mut writes);
        self.tree.apply_batch(writes).map_err(plain)?;
        self.memtable_mut().forget(&writer.sweep_from, &last);
        writer.sweep_from = after(&last);
        Ok(())
    }

    /// Adds to `writes` the pages of the next changes of the sweep. Returns the last one's key.
    fn rewrite_pages(
        &self,
        writer: &mut SledWriter,
        writes: &mut ::sled::Batch,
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

    /// Visits some entries of one page. Returns where the scan goes on, if it does.
    fn scan_page(
        &self,
        prefix: &[u8],
        from: &[u8],
        visit: &mut EntryVisitor<'_>,
    ) -> io::Result<Option<Vec<u8>>> {
        let memtable = self.memtable();
        let page = IndexPage::of(&self.tree, from)?;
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

/// sled's errors do not name their source, so an error of the disk is taken out of them.
fn plain(error: ::sled::Error) -> io::Error {
    if let ::sled::Error::Io(error) = error {
        error
    } else {
        io::Error::other(error)
    }
}
