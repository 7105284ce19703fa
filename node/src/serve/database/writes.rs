//! Handles clients' writes.

use super::SharedDatabase;
use crate::membership::LocalNode;
use api::database::{
    DatabaseFuture, DatabaseHealth as _, DatabaseWrites, SubmitError, SubmitTerms, WriteReceipt,
};
use model::{Envelope, Home, RecordId, StorageProof};
use node_transport::traces::TraceParents;

#[deny(clippy::missing_trait_methods)]
impl DatabaseWrites for SharedDatabase {
    fn submit(
        &self,
        mut envelopes: Vec<Envelope>,
        terms: SubmitTerms,
    ) -> DatabaseFuture<'_, Vec<Result<WriteReceipt, SubmitError>>> {
        Box::pin(async move {
            let too_new = take_too_new(&self.0.services.node, &mut envelopes);
            if envelopes.is_empty() {
                return too_new
                    .into_iter()
                    .map(|(_, refusal)| Err(refusal))
                    .collect();
            }
            let count = envelopes.len();
            if count == 1 {
                self.0.state.note_single_request();
            }
            let begun = self.monotonic();
            // A write answers by its deadline; if it cannot, for example on a stuck disk, it times
            // out here.
            let deadline = self.0.write_deadline + self.0.services.node.settings.owner_deadline;
            let submitted =
                tokio::time::timeout(deadline, self.0.services.writes.submit(envelopes, terms))
                    .await;
            self.0
                .state
                .metrics
                .write(terms.ack, self.monotonic().saturating_sub(begun));
            let mut results = submitted.unwrap_or_else(|_| vec![Err(late()); count]);
            for (place, refusal) in too_new {
                results.insert(place, Err(refusal));
            }
            results
        })
    }

    fn proofs(&self, id: RecordId, home: Home) -> DatabaseFuture<'_, Vec<StorageProof>> {
        Box::pin(self.0.services.writes.proofs(id, home))
    }

    fn in_this_trace(
        &self,
        write: DatabaseFuture<'static, Vec<Result<WriteReceipt, SubmitError>>>,
    ) -> DatabaseFuture<'static, Vec<Result<WriteReceipt, SubmitError>>> {
        match TraceParents::current() {
            parents if parents.is_empty() => write,
            parents => Box::pin(parents.scope(write)),
        }
    }
}

/// Removes the envelopes that need a newer format version than the node uses. Returns their
/// original indices in ascending order, each with its error.
fn take_too_new(node: &LocalNode, envelopes: &mut Vec<Envelope>) -> Vec<(usize, SubmitError)> {
    let mut refused = Vec::new();
    let mut places = 0..;
    envelopes.retain(|envelope| {
        let refusal = node.must_use_version_of(envelope.body()).err();
        let is_kept = refusal.is_none();
        refused.extend(places.next().zip(refusal));
        is_kept
    });
    refused
}

/// The error for a write that was not synced in time. Some of its records may still be durable.
fn late() -> SubmitError {
    SubmitError::Unavailable {
        durable: 0,
        wanted: 1,
        who: "the disk of this node".to_owned(),
        retry_after_s: 1,
        is_new: false,
    }
}
