//! Handles clients' writes.

use super::SharedDatabase;
use crate::erasure::embeddings::embedded_claims;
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
            let services = &self.0.services;
            let mut erased = match terms.refuses_erased {
                Some(matching) => {
                    Box::pin(services.erasures.refusals_of(&envelopes, matching)).await
                }
                None => Vec::new(),
            };
            let mut embedded = embedded_claims(&envelopes);
            if !embedded.is_empty() {
                erased.resize(envelopes.len(), None);
                for claim in Box::pin(services.erasures.erased_among(embedded.clone())).await {
                    embedded.retain(|other| other.place != claim.place);
                    if let Some(refusal) = erased.get_mut(claim.place) {
                        refusal.get_or_insert(SubmitError::Erased);
                    }
                }
            }
            let refused = take_refused(&services.node, &mut envelopes, erased);
            if envelopes.is_empty() {
                return refused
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
            if !embedded.is_empty() && !terms.dry_run {
                Box::pin(services.erasures.erase_late_embeddings(embedded)).await;
            }
            let mut results = submitted.unwrap_or_else(|_| vec![Err(late()); count]);
            for (place, refusal) in refused {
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

/// Removes the envelopes that have a refusal at their index in `refusals`, or need a newer format
/// version than the node uses. Returns their original indices in ascending order, each with its
/// error.
fn take_refused(
    node: &LocalNode,
    envelopes: &mut Vec<Envelope>,
    refusals: Vec<Option<SubmitError>>,
) -> Vec<(usize, SubmitError)> {
    let mut refused = Vec::new();
    let mut places = 0..;
    let mut refusals = refusals.into_iter();
    envelopes.retain(|envelope| {
        let refusal = refusals.next().flatten();
        let refusal = refusal.or_else(|| node.must_use_version_of(envelope.body()).err());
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
