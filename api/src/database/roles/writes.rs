//! The role [`DatabaseWrites`].

use crate::database::{DatabaseFuture, SubmitError, SubmitTerms, WriteReceipt};
use model::{Envelope, Home, RecordId, StorageProof};

/// Accepts and stores records.
pub trait DatabaseWrites: Send + Sync {
    /// Verifies, stamps and stores a batch of envelopes; one result each, in the same order.
    ///
    /// `Ok` means that the record is durable on as many nodes as `terms.ack` requires, and visible
    /// to queries here; with `terms.dry_run`, that it would be accepted. A failing envelope never
    /// affects another. The same envelope sent twice, even in one batch, is one record.
    fn submit(
        &self,
        batch: Vec<Envelope>,
        terms: SubmitTerms,
    ) -> DatabaseFuture<'_, Vec<Result<WriteReceipt, SubmitError>>>;

    /// Collects signed storage proofs from the nodes that have synced a record. Empty if none
    /// responds.
    fn proofs(&self, id: RecordId, home: Home) -> DatabaseFuture<'_, Vec<StorageProof>>;

    /// Attaches the current request's trace to a write that will run on its own task.
    fn in_this_trace(
        &self,
        write: DatabaseFuture<'static, Vec<Result<WriteReceipt, SubmitError>>>,
    ) -> DatabaseFuture<'static, Vec<Result<WriteReceipt, SubmitError>>> {
        write
    }
}
