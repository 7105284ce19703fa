//! The role [`DatabaseErasures`].

use crate::database::{BackupCopies, DatabaseFuture, EraseError, ErasureReceipt, SubmitError};
use api_types::admin::{
    ErasureOrder, FileCopies, RelatedClaims, SubjectErasure, SubjectErasureOrder,
};
use model::RecordId;

/// Erases records from stores, files and backups.
pub trait DatabaseErasures: Send + Sync {
    /// Removes the body of a record for ever; its id and stamp remain.
    fn erase(&self, id: RecordId) -> DatabaseFuture<'_, Result<ErasureReceipt, EraseError>>;

    /// Keeps ended what a record has replaced, pruned or undone, and erases the copies that imports
    /// have made of a claim. Call this before erasing the record.
    fn erase_related(
        &self,
        _id: RecordId,
    ) -> DatabaseFuture<'_, Result<RelatedClaims, EraseError>> {
        Box::pin(async { Ok(RelatedClaims::default()) })
    }

    /// Erases the records of learned models that contain a record's predicate or value, unless
    /// another claim has it too. Returns the number erased. Call this before erasing the record.
    fn erase_in_models(&self, _id: RecordId) -> DatabaseFuture<'_, Result<usize, EraseError>> {
        Box::pin(async { Ok(0) })
    }

    /// Asks every node to purge erased records from its files, and returns the nodes that have not
    /// finished. Waits a second or two; call again to poll.
    fn erase_in_files(&self) -> DatabaseFuture<'_, FileCopies> {
        Box::pin(async { FileCopies::default() })
    }

    /// Erases the records about subjects, under a prefix or of an import, or reports the progress.
    fn erase_subject(
        &self,
        _order: SubjectErasureOrder,
    ) -> DatabaseFuture<'_, Result<SubjectErasure, EraseError>> {
        let what = "erasure: this node cannot erase subjects".to_owned();
        Box::pin(async { Err(SubmitError::NotReady { what }.into()) })
    }

    /// Returns the backups that may still hold an erased record's body. If `order` asks for it,
    /// every node rewrites its backups and this waits a while; call again to poll.
    fn erase_in_backups(
        &self,
        order: ErasureOrder,
    ) -> DatabaseFuture<'_, Result<BackupCopies, EraseError>>;
}
