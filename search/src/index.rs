//! Writing the index.

use crate::document::{ClaimText, SourceText};
use crate::find::ClaimFinder;
use crate::folder::UnsyncedFolder;
use crate::recent::RecentClaims;
use crate::schema::{Fields, key, schema};
use crate::words;
use model::{RecordId, Stamp};
use std::fmt;
use std::path::Path;
use tantivy::indexer::{IndexWriterOptions, LogMergePolicy};
use tantivy::{Index, IndexReader, IndexWriter, ReloadPolicy, Term};

/// How much memory new documents take until they are written to a file, in bytes.
const MEMORY_BYTES: usize = 32 << 20;
/// Parts of the index with so many documents are not merged any more.
const MERGED_DOCUMENTS_MAX: usize = 5_000_000;
/// How many parts of the index are written anew at most for one commit.
const MERGES_MAX: usize = 256;

/// The index cannot be written or read. Make it anew.
#[derive(Debug, thiserror::Error)]
#[error("the text index does not work")]
pub struct SearchError(#[from] tantivy::TantivyError);

impl From<std::io::Error> for SearchError {
    fn from(error: std::io::Error) -> Self {
        Self(error.into())
    }
}

/// The one writer of an index.
pub struct ClaimIndex {
    writer: IndexWriter,
    reader: IndexReader,
    fields: Fields,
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
        let (schema, fields) = schema();
        let index = Index::builder()
            .schema(schema)
            .open_or_create(UnsyncedFolder::create(folder)?)?;
        index.tokenizers().register(words::NAME, words::analyzer());
        let options = IndexWriterOptions::builder()
            .memory_budget_per_thread(MEMORY_BYTES)
            .num_worker_threads(1)
            .num_merge_threads(1)
            .build();
        let writer: IndexWriter = index.writer_with_options(options)?;
        let mut merges = LogMergePolicy::default();
        merges.set_max_docs_before_merge(MERGED_DOCUMENTS_MAX);
        writer.set_merge_policy(Box::new(merges));
        let reader = index
            .reader_builder()
            .reload_policy(ReloadPolicy::Manual)
            .try_into()?;
        Ok(Self {
            writer,
            reader,
            fields,
            recent: RecentClaims::default(),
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

    /// Has everything found that was added, and nothing that was removed.
    ///
    /// # Errors
    ///
    /// [`SearchError`].
    pub fn commit(&mut self) -> Result<ClaimFinder, SearchError> {
        self.writer.commit()?;
        if std::mem::take(&mut self.has_erased) {
            self.write_anew()?;
            self.is_unswept = true;
        }
        self.reader.reload()?;
        ClaimFinder::new(self.reader.searcher(), self.fields)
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
            // Each file of a part is called after it.
            let parts: Vec<_> = parts.iter().map(|part| part.id().uuid_string()).collect();
            let is_old = |file: &Path| {
                let name = file.to_string_lossy();
                let of_a_part = name.bytes().take(32).all(|byte| byte.is_ascii_hexdigit());
                of_a_part && !parts.iter().any(|part| name.starts_with(part))
            };
            let files = index.directory().list_managed_files();
            self.is_unswept = files.iter().any(|file| is_old(file));
        }
        Ok(!self.is_unswept)
    }
}
