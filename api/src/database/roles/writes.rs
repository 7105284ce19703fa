//! The role [`DatabaseWrites`].

use crate::database::{DatabaseFuture, SubmitError, SubmitTerms, WriteReceipt};
use model::{Envelope, Home, RecordId, StorageProof};

/// Takes records.
pub trait DatabaseWrites: Send + Sync {
    /// Verifies, stamps and stores a batch of envelopes; one result each, in the same order.
    ///
    /// An `Ok` means that the record is durable on as many nodes as `terms.ack` asks for and
    /// visible to queries here (with `terms.dry_run`: that it would be taken). One envelope that
    /// fails never affects another. The same envelope twice, even in one batch, is one record.
    fn submit(
        &self,
        batch: Vec<Envelope>,
        terms: SubmitTerms,
    ) -> DatabaseFuture<'_, Vec<Result<WriteReceipt, SubmitError>>>;

    /// What nodes sign for a record that they have synced. It is empty while none of them answers.
    fn proofs(&self, id: RecordId, home: Home) -> DatabaseFuture<'_, Vec<StorageProof>>;

    /// Keeps a write that is to run on a task of its own in the trace of the present request.
    fn in_this_trace(
        &self,
        write: DatabaseFuture<'static, Vec<Result<WriteReceipt, SubmitError>>>,
    ) -> DatabaseFuture<'static, Vec<Result<WriteReceipt, SubmitError>>> {
        write
    }
}
