//! Writing the index.

use crate::document::{ClaimText, SourceText};
use crate::find::ClaimFinder;
use crate::folder::UnsyncedFolder;
use crate::recent::RecentClaims;
use crate::removals::RemovalBatch;
use crate::schema::{Fields, VERSION, key, schema};
use crate::words;
use model::{RecordId, Stamp};
use std::fmt;
use std::path::{Path, PathBuf};
use tantivy::indexer::{IndexWriterOptions, LogMergePolicy};
use tantivy::{Directory as _, Index, IndexReader, IndexWriter, ReloadPolicy, Term};

/// Memory budget for new documents before they are flushed to a file, in bytes.
const MEMORY_BYTES: usize = 32 << 20;
/// Segments with more documents than this are no longer merged.
const MERGED_DOCUMENTS_MAX: usize = 5_000_000;
/// Segments with up to this many documents form the lowest merge level. A commit adds a small
/// segment every second, so with tantivy's default of 10,000 each merge would rewrite the result of
/// the previous one.
const SMALLEST_TIER_DOCUMENTS: u32 = 1_000;
/// Maximum number of segments rewritten for one commit.
const MERGES_MAX: usize = 256;

/// Why an operation on the search index failed.
#[derive(Debug, thiserror::Error)]
pub enum SearchError {
    /// The index cannot be read or written. Rebuild it.
    #[error("the text index cannot be read or written")]
    Broken(#[from] tantivy::TantivyError),
    /// The indexed vectors exceed their memory limit. Text search still works.
    #[error("a node holds more vectors than it can search; add nodes to spread them")]
    TooManyVectors,
}

impl From<std::io::Error> for SearchError {
    fn from(error: std::io::Error) -> Self {
        Self::Broken(error.into())
    }
}

/// The single writer of a search index.
pub struct ClaimIndex {
    writer: IndexWriter,
    reader: IndexReader,
    fields: Fields,
    /// The snapshot as of the last commit.
    finder: ClaimFinder,
    recent: RecentClaims,
    removals: RemovalBatch,
    /// Whether a record was erased since the last commit.
    has_erased: bool,
    /// Whether files may still hold words of records that were erased before the last commit.
    is_unswept: bool,
}

impl fmt::Debug for ClaimIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClaimIndex").finish_non_exhaustive()
    }
}

impl ClaimIndex {
    /// Creates an empty index in `folder`, deleting the folder's contents. Starts threads that
    /// inherit the caller's priority and end when the index is dropped.
    ///
    /// # Errors
    ///
    /// [`SearchError`] if the folder or the index cannot be created.
    pub fn create(folder: &Path) -> Result<Self, SearchError> {
        let builder = Index::builder().schema(schema().0);
        Self::of(&builder.open_or_create(UnsyncedFolder::create(folder)?)?)
    }

    /// Opens the index in `folder` as of its last commit, and returns it with that commit's note.
    /// Returns `None` if the index is missing, damaged or of another version. Reads every file to
    /// verify its checksum.
    pub fn open(folder: &Path) -> Option<(Self, String)> {
        let index = Index::open(UnsyncedFolder::open(folder).ok()?).ok()?;
        let committed = index.load_metas().ok()?;
        let note = committed
            .payload?
            .strip_prefix(VERSION)?
            .strip_prefix(' ')?
            .to_owned();
        let segments = committed.segments.iter();
        let segments: Vec<_> = segments.map(|segment| segment.id().uuid_string()).collect();
        for entry in std::fs::read_dir(folder).ok()? {
            let name = PathBuf::from(entry.ok()?.file_name());
            if is_stray(&name, &segments) {
                // Delete the stray file now, because a later erasure would miss it.
                index.directory().delete(&name).ok()?;
            } else if is_of_a_segment(&name) {
                let is_whole = index.directory().validate_checksum(&name);
                is_whole.ok().filter(|is_whole| *is_whole)?;
            }
        }
        Some((Self::of(&index).ok()?, note))
    }

    fn of(index: &Index) -> Result<Self, SearchError> {
        let (_, fields) = schema();
        index.tokenizers().register(words::NAME, words::analyzer());
        let options = IndexWriterOptions::builder()
            .memory_budget_per_thread(MEMORY_BYTES)
            .num_worker_threads(1)
            .num_merge_threads(1)
            .build();
        let writer: IndexWriter = index.writer_with_options(options)?;
        let mut merges = LogMergePolicy::default();
        merges.set_max_docs_before_merge(MERGED_DOCUMENTS_MAX);
        merges.set_min_layer_size(SMALLEST_TIER_DOCUMENTS);
        writer.set_merge_policy(Box::new(merges));
        let reader: IndexReader = index
            .reader_builder()
            .reload_policy(ReloadPolicy::Manual)
            .try_into()?;
        let finder = ClaimFinder::new(reader.searcher(), fields, None)?;
        Ok(Self {
            writer,
            reader,
            fields,
            recent: RecentClaims::after(finder.latest()),
            removals: RemovalBatch::default(),
            finder,
            has_erased: false,
            is_unswept: false,
        })
    }

    /// Adds a claim that is not yet in the index. It becomes searchable after the next commit.
    ///
    /// # Errors
    ///
    /// [`SearchError`] if the index writer has failed.
    pub fn add(&mut self, claim: &ClaimText<'_>) -> Result<(), SearchError> {
        self.recent.note(key(&claim.id), claim.accepted);
        let document = claim.document(&self.fields);
        Ok(self.removals.add(key(&claim.id), document, &self.writer)?)
    }

    /// Whether the claim may already have been added, with this stamp or a later one. This avoids
    /// removing every claim before adding it, which costs each commit a pass over all keys.
    pub fn may_have(&self, id: &RecordId, accepted: Stamp) -> bool {
        self.recent.may_have(key(id), accepted)
    }

    /// Adds a source, replacing any earlier copy.
    ///
    /// # Errors
    ///
    /// [`SearchError`] if the index writer has failed.
    pub fn add_source(&mut self, source: &SourceText<'_>) -> Result<(), SearchError> {
        let key = key(&source.id);
        self.writer
            .delete_term(Term::from_field_u64(self.fields.source_key, key));
        let document = source.document(&self.fields);
        Ok(self.removals.add(key, document, &self.writer)?)
    }

    /// Removes a record, without affecting a copy that is added later. The record's words may
    /// remain in the files.
    ///
    /// # Errors
    ///
    /// [`SearchError`] if the index writer has failed.
    pub fn remove(&mut self, id: &RecordId) -> Result<(), SearchError> {
        Ok(self.removals.remove(key(id), &self.writer)?)
    }

    /// Removes a record and marks its words for purging. After the next commit,
    /// [`ClaimIndex::sweep`] reports when they are gone from all files.
    ///
    /// # Errors
    ///
    /// [`SearchError`] if the index writer has failed.
    pub fn erase(&mut self, id: &RecordId) -> Result<(), SearchError> {
        self.has_erased = true;
        self.remove(id)
    }

    /// Treats every record removed so far as erased, so that its words are purged too.
    pub fn erase_removed(&mut self) {
        self.has_erased = true;
    }

    /// Returns a searchable snapshot as of the last commit.
    pub fn finder(&self) -> ClaimFinder {
        self.finder.clone()
    }

    /// Makes all additions and removals visible to searches. Stores `note` with the commit, for
    /// [`ClaimIndex::open`] to return.
    ///
    /// # Errors
    ///
    /// [`SearchError`] if the index cannot be written or reloaded.
    pub fn commit(&mut self, note: &str) -> Result<ClaimFinder, SearchError> {
        self.removals.apply(&self.writer)?;
        let mut commit = self.writer.prepare_commit()?;
        commit.set_payload(&format!("{VERSION} {note}"));
        commit.commit()?;
        if std::mem::take(&mut self.has_erased) {
            self.write_anew()?;
            self.is_unswept = true;
        }
        self.reader.reload()?;
        self.finder = ClaimFinder::new(self.reader.searcher(), self.fields, Some(&self.finder))?;
        Ok(self.finder())
    }

    /// Rewrites each segment that has removed documents, leaving them out.
    fn write_anew(&mut self) -> Result<(), SearchError> {
        let mut last = Ok(());
        for _ in 0..MERGES_MAX {
            let parts = self.writer.index().searchable_segment_metas()?;
            let Some(part) = parts.iter().find(|part| part.has_deletes()) else {
                return Ok(());
            };
            // This fails if the segment is already being merged; that merge then drops the removed
            // documents.
            last = self.writer.merge(&[part.id()]).wait().map(drop);
        }
        Ok(last?)
    }

    /// Deletes the files that hold words of erased records, and returns `true` once none is left. A
    /// file that is being merged stays until the merge ends.
    ///
    /// # Errors
    ///
    /// [`SearchError`] if garbage collection fails or the segment list cannot be read.
    pub fn sweep(&mut self) -> Result<bool, SearchError> {
        if self.is_unswept {
            self.writer.garbage_collect_files().wait()?;
            let index = self.writer.index();
            let parts = index.searchable_segment_metas()?;
            let parts: Vec<_> = parts.iter().map(|part| part.id().uuid_string()).collect();
            let files = index.directory().list_managed_files();
            self.is_unswept = files.iter().any(|file| is_stray(file, &parts));
        }
        Ok(!self.is_unswept)
    }
}

/// Whether a file belongs to a segment. Such a file's name starts with the segment's id, in hex.
fn is_of_a_segment(file: &Path) -> bool {
    file.to_string_lossy()
        .bytes()
        .take(32)
        .all(|byte| byte.is_ascii_hexdigit())
}

/// Whether a file belongs to a segment that is not in `segments`.
fn is_stray(file: &Path, segments: &[String]) -> bool {
    let name = file.to_string_lossy();
    is_of_a_segment(file) && !segments.iter().any(|segment| name.starts_with(segment))
}
