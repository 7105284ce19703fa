//! The role [`DatabaseErasures`].

use crate::database::{BackupCopies, DatabaseFuture, EraseError, ErasureReceipt, SubmitError};
use api_types::admin::{ErasureOrder, FileCopies, SubjectErasure, SubjectErasureOrder};
use model::RecordId;

/// Erases records from stores, files and backups.
pub trait DatabaseErasures: Send + Sync {
    /// Removes the body of a record for ever; its id and stamp remain.
    fn erase(&self, id: RecordId) -> DatabaseFuture<'_, Result<ErasureReceipt, EraseError>>;

    /// Erases the records of learned models that hold the predicate or the value of a record, if no
    /// other claim does. Returns how many. Call it before the record is erased.
    fn erase_in_models(&self, _id: RecordId) -> DatabaseFuture<'_, Result<usize, EraseError>> {
        Box::pin(async { Ok(0) })
    }

    /// Has every node purge its files of what was erased, and tells which have yet to. Waits for a
    /// second or two; to ask again tells how far it is.
    fn erase_in_files(&self) -> DatabaseFuture<'_, FileCopies> {
        Box::pin(async { FileCopies::default() })
    }

    /// Erases some of the records about a subject, within some seconds; to ask again goes on.
    fn erase_subject(
        &self,
        _order: SubjectErasureOrder,
    ) -> DatabaseFuture<'_, Result<SubjectErasure, EraseError>> {
        let what = "erasure: no subject is erased here".to_owned();
        Box::pin(async { Err(SubmitError::NotReady { what }.into()) })
    }

    /// Which backups may still hold the body of an erased record. If they are to be rewritten,
    /// every node does so, and this waits some time; to ask again tells how far it is.
    fn erase_in_backups(
        &self,
        order: ErasureOrder,
    ) -> DatabaseFuture<'_, Result<BackupCopies, EraseError>>;
}
