//! Erasing records in the backups of a node.
//!
//! Every snapshot stays, with the same segments as before. First, pieces that hold an erased body
//! are rewritten; then the snapshots are updated; finally the old pieces are deleted. So a crash at
//! any step leaves every backup intact, and a second run finishes the work. Each snapshot keeps its
//! format and its key. A snapshot with a missing object can be neither rewritten nor restored, and
//! is removed.

use super::key::BackupKey;
use super::repository::ReadLists;
use super::retention::discard;
use super::{BackupRepository, RepositoryError, SnapshotFile, SnapshotPiece};
use crate::store::blocking_pool::BlockingPool;
use model::{ErasedRecord, RecordId};
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::sync::Arc;
use storage::log::{CopiedErasures, Frame, RecordFrame, erase_in_copy};
use storage::store::{IdLookup, ReadError, StoreReader};

/// Knows the tombstone of each record that is to leave the backups.
#[derive(Debug, Default)]
pub(crate) struct ErasedFrames {
    /// Tombstones from orders, which the store lacks if it does not own their partitions.
    pub(crate) ordered: BTreeMap<RecordId, Frame<'static>>,
    /// The store whose tombstones and rules apply too.
    pub(crate) store: Option<StoreReader>,
}

/// A segment is damaged, or the store cannot tell which of its records are erased.
type RewriteFailure = Box<dyn Error + Send + Sync>;

/// Looks up tombstones for one segment, and remembers whether the store failed.
struct TombstoneLookup<'a> {
    erased: &'a ErasedFrames,
    failure: OnceCell<ReadError>,
}

impl TombstoneLookup<'_> {
    fn find(
        &self,
        id: &RecordId,
        in_store: impl FnOnce(&StoreReader) -> Result<Option<ErasedRecord>, ReadError>,
    ) -> Option<Frame<'static>> {
        self.erased.ordered.get(id).copied().or_else(|| {
            let found = in_store(self.erased.store.as_ref()?);
            let found = found.map_err(|error| self.failure.set(error)).ok()?;
            found.as_ref().map(Frame::from)
        })
    }
}

impl CopiedErasures for TombstoneLookup<'_> {
    fn of_id(&self, id: &RecordId) -> Option<Frame<'static>> {
        self.find(id, |store| match store.get(id)? {
            IdLookup::Erased(tombstone) => Ok(Some(tombstone)),
            IdLookup::Found(_) | IdLookup::Absent | IdLookup::Damaged(_) => Ok(None),
        })
    }

    fn of_record(&self, record: &RecordFrame<'_>) -> Option<Frame<'static>> {
        self.find(&record.id, |store| store.tombstone_of(record))
    }
}

/// Erases records from one node's backups.
#[derive(Debug)]
pub(super) struct BackupErasure<'r> {
    repository: &'r BackupRepository,
    node: &'r str,
    erased: Arc<ErasedFrames>,
    /// The pool that rewrites and hashes the bytes.
    pool: &'r BlockingPool,
    /// Maps the name of each inspected piece to its replacement, or to itself if it is clean.
    known: BTreeMap<String, SnapshotPiece>,
    lists: ReadLists,
    /// The names of lists that are known to be in the repository.
    stored: BTreeSet<String>,
}

impl<'r> BackupErasure<'r> {
    /// Prepares an erasure. The pieces in `clean` hold no erased record, and are not read.
    pub(super) fn new(
        (repository, node): (&'r BackupRepository, &'r str),
        erased: Arc<ErasedFrames>,
        clean: &[SnapshotFile],
        pool: &'r BlockingPool,
    ) -> Self {
        let clean = clean.iter().flat_map(|file| &file.pieces);
        Self {
            repository,
            node,
            erased,
            pool,
            lists: ReadLists::default(),
            stored: BTreeSet::new(),
            known: clean
                .map(|piece| (piece.name.clone(), piece.clone()))
                .collect(),
        }
    }

    /// Rewrites the named snapshots that hold an erased record. The old pieces are left for
    /// [`super::retention::sweep`].
    ///
    /// # Errors
    ///
    /// [`RepositoryError`] if the repository fails, or if a snapshot or piece is damaged, since its
    /// contents are then unknown.
    pub(super) async fn rewrite(&mut self, names: &[String]) -> Result<(), RepositoryError> {
        // Newest first: it has the most of each segment, so older snapshots add few new pieces.
        for name in names.iter().rev() {
            match self.rewrite_one(name).await {
                Err(error @ RepositoryError::Missing(_)) => {
                    discard(self.repository, self.node, name, &error).await?;
                }
                rewritten => rewritten?,
            }
        }
        Ok(())
    }

    async fn rewrite_one(&mut self, name: &str) -> Result<(), RepositoryError> {
        let repository = self.repository;
        let mut snapshot = repository
            .snapshot_with(self.node, name, &mut self.lists)
            .await?;
        let key = repository.key(snapshot.head.key.as_deref(), name)?;
        let before = snapshot.files.clone();
        for file in &mut snapshot.files {
            if !file
                .pieces
                .iter()
                .all(|piece| self.known.contains_key(&piece.name))
            {
                self.look_at(file, key).await?;
            }
            for piece in &mut file.pieces {
                if let Some(new) = self.known.get(&piece.name) {
                    piece.clone_from(new);
                }
            }
        }
        if snapshot.files == before {
            return Ok(());
        }
        self.stored
            .extend(snapshot.lists.iter().map(|list| list.name.clone()));
        repository
            .put_snapshot(self.node, &mut snapshot, &mut self.stored)
            .await
    }

    /// Reads a segment, and rewrites the pieces that hold an erased record.
    async fn look_at(
        &mut self,
        file: &SnapshotFile,
        key: Option<&BackupKey>,
    ) -> Result<(), RepositoryError> {
        let mut bytes = Vec::with_capacity(usize::try_from(file.bytes()).unwrap_or(0));
        for piece in &file.pieces {
            bytes.extend(self.repository.piece(self.node, piece).await?);
        }
        let unusable = |what: String| RepositoryError::Damaged {
            name: format!("{} in the backup of {}", file.name, self.node),
            what,
        };
        let erased = Arc::clone(&self.erased);
        let copy = file.clone();
        let key = key.cloned();
        let rewritten = self
            .pool
            .run(move |_| rewritten(&copy, bytes, &erased, key.as_ref()));
        let rewritten = rewritten
            .await
            .map_err(|error| unusable(error.to_string()))?;
        let rewritten = rewritten.map_err(|error| unusable(error.to_string()))?;
        for (old, (new, bytes)) in file.pieces.iter().zip(rewritten) {
            if new != *old {
                self.repository.put_piece(self.node, &new, bytes).await?;
            }
            self.known.insert(old.name.clone(), new);
        }
        Ok(())
    }
}

/// Removes erased bodies from a segment. Returns its pieces, each as long as before, with the new
/// bytes of those that changed.
fn rewritten(
    file: &SnapshotFile,
    mut bytes: Vec<u8>,
    erased: &ErasedFrames,
    key: Option<&BackupKey>,
) -> Result<Vec<(SnapshotPiece, Vec<u8>)>, RewriteFailure> {
    let failure = OnceCell::new();
    let lookup = TombstoneLookup { erased, failure };
    let is_changed = erase_in_copy(&mut bytes, &lookup)?;
    if let Some(failure) = lookup.failure.into_inner() {
        return Err(failure.into());
    }
    if !is_changed {
        let same = file.pieces.iter().map(|piece| (piece.clone(), Vec::new()));
        return Ok(same.collect());
    }
    let mut rest = bytes.as_slice();
    let mut from = 0;
    let pieces = file.pieces.iter().map(|piece| {
        let length = usize::try_from(piece.bytes).unwrap_or(usize::MAX);
        let (own, after) = rest.split_at_checked(length).unwrap_or((rest, &[]));
        let new = SnapshotPiece::of(&file.name, from, own, key);
        (rest, from) = (after, from.saturating_add(piece.bytes));
        let own = if new == *piece { &[] } else { own };
        (new, own.to_vec())
    });
    Ok(pieces.collect())
}
