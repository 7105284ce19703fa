//! Erasing records in the backups of a node.
//!
//! Every snapshot stays, and holds the same segments as before. First new pieces replace those that
//! hold an erased body, then the snapshots name them, and at last the old pieces are deleted. So a
//! crash at any step leaves every backup whole, and a second run finishes the work.

use super::repository::snapshots;
use super::{BackupRepository, RepositoryError, SnapshotFile, SnapshotPiece};
use crate::store::blocking_pool::BlockingPool;
use model::RecordId;
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::log::{CopyError, Frame, erase_in_copy};

/// What is left of each erased record.
pub(crate) type ErasedFrames = BTreeMap<RecordId, Frame<'static>>;

/// Backups of a node in which records are erased.
#[derive(Debug)]
pub(super) struct BackupErasure<'r> {
    repository: &'r BackupRepository,
    node: &'r str,
    erased: Arc<ErasedFrames>,
    /// Where the work on the bytes is done.
    pool: &'r BlockingPool,
    /// The pieces that were looked at, by name, with what takes their place.
    known: BTreeMap<String, SnapshotPiece>,
}

impl<'r> BackupErasure<'r> {
    /// Pieces of `clean` hold no erased record, and are not read.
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
            known: clean
                .map(|piece| (piece.name.clone(), piece.clone()))
                .collect(),
        }
    }

    /// Rewrites the snapshots of these names as far as they hold one of the records. The old pieces
    /// are left for [`super::archive::sweep`].
    ///
    /// # Errors
    ///
    /// [`RepositoryError`], for one if a snapshot or a piece is damaged: its contents are then
    /// unknown.
    pub(super) async fn rewrite(&mut self, names: &[String]) -> Result<(), RepositoryError> {
        // The newest has most of each segment, so the others bring few pieces that are not known.
        for name in names.iter().rev() {
            let mut snapshot = self.repository.snapshot(self.node, name).await?;
            let before = snapshot.files.clone();
            for file in &mut snapshot.files {
                if !file
                    .pieces
                    .iter()
                    .all(|piece| self.known.contains_key(&piece.name))
                {
                    self.look_at(file).await?;
                }
                for piece in &mut file.pieces {
                    if let Some(new) = self.known.get(&piece.name) {
                        piece.clone_from(new);
                    }
                }
            }
            if snapshot.files != before {
                snapshot.root = snapshot.computed_root();
                let name = format!("{}/{name}", snapshots(self.node));
                self.repository.put(&name, snapshot.written()).await?;
            }
        }
        Ok(())
    }

    /// Reads a segment, and writes anew the pieces of it that hold one of the records.
    async fn look_at(&mut self, file: &SnapshotFile) -> Result<(), RepositoryError> {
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
        let rewritten = self.pool.run(move |_| rewritten(&copy, bytes, &erased));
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

/// The pieces of a segment without the bodies of erased records, each as long as before, with the
/// bytes of those that are new.
fn rewritten(
    file: &SnapshotFile,
    mut bytes: Vec<u8>,
    erased: &ErasedFrames,
) -> Result<Vec<(SnapshotPiece, Vec<u8>)>, CopyError> {
    if !erase_in_copy(&mut bytes, erased)? {
        let same = file.pieces.iter().map(|piece| (piece.clone(), Vec::new()));
        return Ok(same.collect());
    }
    let mut rest = bytes.as_slice();
    let mut from = 0;
    let pieces = file.pieces.iter().map(|piece| {
        let length = usize::try_from(piece.bytes).unwrap_or(usize::MAX);
        let (own, after) = rest.split_at_checked(length).unwrap_or((rest, &[]));
        let new = SnapshotPiece::of(&file.name, from, own);
        (rest, from) = (after, from.saturating_add(piece.bytes));
        let own = if new == *piece { &[] } else { own };
        (new, own.to_vec())
    });
    Ok(pieces.collect())
}
