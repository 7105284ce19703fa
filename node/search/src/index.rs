//! Writing the index.

use crate::document::{ClaimText, SourceText};
use crate::find::ClaimFinder;
use crate::folder::UnsyncedFolder;
use crate::recent::RecentClaims;
use crate::schema::{Fields, VERSION, key, schema};
use crate::words;
use model::{RecordId, Stamp};
use std::fmt;
use std::path::{Path, PathBuf};
use tantivy::indexer::{IndexWriterOptions, LogMergePolicy};
use tantivy::{Directory as _, Index, IndexReader, IndexWriter, ReloadPolicy, Term};

/// How much memory new documents take until they are written to a file, in bytes.
const MEMORY_BYTES: usize = 32 << 20;
/// Parts of the index with so many documents are not merged any more.
const MERGED_DOCUMENTS_MAX: usize = 5_000_000;
/// Parts with up to so many documents are merged as equals. At tantivy's 10,000 the result of one
/// merge is written again by each of the next, since a commit adds a small part every second.
const SMALLEST_TIER_DOCUMENTS: u32 = 1_000;
/// How many parts of the index are written anew at most for one commit.
const MERGES_MAX: usize = 256;

/// Why the index gives no answer.
#[derive(Debug, thiserror::Error)]
pub enum SearchError {
    /// It cannot be written or read. Make it anew.
    #[error("the text index does not work")]
    Broken(#[from] tantivy::TantivyError),
    /// Its vectors take more memory than it has for them. Words are still found.
    #[error("the claims of a node have more vectors than it can search; add nodes to spread them")]
    TooManyVectors,
}

impl From<std::io::Error> for SearchError {
    fn from(error: std::io::Error) -> Self {
        Self::Broken(error.into())
    }
}

/// The one writer of an index.
pub struct ClaimIndex {
    writer: IndexWriter,
    reader: IndexReader,
    fields: Fields,
    /// As of the last commit.
    finder: ClaimFinder,
    recent: RecentClaims,
    /// Whether something was erased since the last commit.
    has_erased: bool,
    /// Whether files may hold words of what was erased before that.
    is_unswept: bool,
}

impl fmt::Debug for ClaimIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClaimIndex").finish_non_exhaustive()
    }
}

impl ClaimIndex {
    /// Begins an index in this folder; its contents are deleted. It starts threads, which end with
    /// it and have the priority of the caller's.
    ///
    /// # Errors
    ///
    /// [`SearchError`].
    pub fn create(folder: &Path) -> Result<Self, SearchError> {
        let builder = Index::builder().schema(schema().0);
        Self::of(&builder.open_or_create(UnsyncedFolder::create(folder)?)?)
    }

    /// Opens the index in a folder as of its last commit, with the note of that. Nothing if there
    /// is none, or one of another version, or if a file is damaged. Cost: a read of all its files.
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
                // A later erasure would not find it.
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
            finder,
            has_erased: false,
            is_unswept: false,
        })
    }

    /// Adds a claim that the index does not have. It is found after the next commit.
    ///
    /// # Errors
    ///
    /// [`SearchError`].
    pub fn add(&mut self, claim: &ClaimText<'_>) -> Result<(), SearchError> {
        self.recent.note(key(&claim.id), claim.accepted);
        self.writer.add_document(claim.document(&self.fields))?;
        Ok(())
    }

    /// Whether a claim may have been added before, under this stamp or a later one. To remove each
    /// claim before it is added would cost a look-up in every segment.
    pub fn may_have(&self, id: &RecordId, accepted: Stamp) -> bool {
        self.recent.may_have(key(id), accepted)
    }

    /// Adds a source that the index does not have.
    ///
    /// # Errors
    ///
    /// [`SearchError`].
    pub fn add_source(&mut self, source: &SourceText<'_>) -> Result<(), SearchError> {
        self.writer.add_document(source.document(&self.fields))?;
        Ok(())
    }

    /// Removes a record; a record that is added later stays. Its words may stay in a file.
    pub fn remove(&mut self, id: &RecordId) {
        self.writer
            .delete_term(Term::from_field_u64(self.fields.key, key(id)));
    }

    /// Removes a record for good: from the next commit on [`ClaimIndex::sweep`] says when none of
    /// its words is in any file.
    pub fn erase(&mut self, id: &RecordId) {
        self.remove(id);
        self.has_erased = true;
    }

    /// Treats all that was ever removed as erased.
    pub fn erase_removed(&mut self) {
        self.has_erased = true;
    }

    /// What was committed last.
    pub fn finder(&self) -> ClaimFinder {
        self.finder.clone()
    }

    /// Has everything found that was added, and nothing that was removed. [`ClaimIndex::open`]
    /// gives the note back.
    ///
    /// # Errors
    ///
    /// [`SearchError`].
    pub fn commit(&mut self, note: &str) -> Result<ClaimFinder, SearchError> {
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

    /// Writes each part of the index that has removed documents without them.
    fn write_anew(&mut self) -> Result<(), SearchError> {
        let mut last = Ok(());
        for _ in 0..MERGES_MAX {
            let parts = self.writer.index().searchable_segment_metas()?;
            let Some(part) = parts.iter().find(|part| part.has_deletes()) else {
                return Ok(());
            };
            // This fails if the part is being merged with others just now: then that does it.
            last = self.writer.merge(&[part.id()]).wait().map(drop);
        }
        Ok(last?)
    }

    /// Deletes the files that hold words of erased records. Returns whether none is left: one that
    /// is being merged stays until that is done.
    ///
    /// # Errors
    ///
    /// [`SearchError`].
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

/// Each file of a segment is called after it.
fn is_of_a_segment(file: &Path) -> bool {
    file.to_string_lossy()
        .bytes()
        .take(32)
        .all(|byte| byte.is_ascii_hexdigit())
}

/// Whether a file is of another segment than these.
fn is_stray(file: &Path, segments: &[String]) -> bool {
    let name = file.to_string_lossy();
    is_of_a_segment(file) && !segments.iter().any(|segment| name.starts_with(segment))
}
