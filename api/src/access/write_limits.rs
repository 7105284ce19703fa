//! Limits on a client's writes: how much each of its agents may send, and how much its key may
//! store in total.

use super::guard::GuardedDatabase;
use super::ring::KeyGrant;
use super::storage::retraction_account;
use crate::database::{SubmitError, SubmitOutcome, SubmitTerms, WriteReceipt};
use model::canonical::canonical_bytes;
use model::{Envelope, RecordBody};
use std::sync::Arc;

/// The result of submitting one envelope.
type SubmitResult = Result<WriteReceipt, SubmitError>;

impl GuardedDatabase<'_> {
    /// Calls [`crate::database::DatabaseWrites::submit`], refusing records that exceed the key's
    /// limits.
    pub(super) async fn submit_within_limits(
        self,
        grant: &KeyGrant,
        batch: Vec<Envelope>,
        terms: SubmitTerms,
    ) -> Vec<SubmitResult> {
        let limits = &grant.limits;
        if limits.agent_records.is_none() && limits.agent_bytes.is_none() {
            return self.submit_if_room(grant, batch, terms).await;
        }
        let meter = self.database.meter();
        let now = self.database.monotonic();
        let refusal = |envelope: &Envelope| {
            let author = envelope.body().authors().as_slice().first();
            let bytes = limits.agent_bytes.map_or(0, |_| size(envelope));
            let admitted = meter.admit_record(grant.family, (author, bytes), limits, now);
            admitted.err().map(SubmitError::Quota)
        };
        let refusals: Vec<_> = batch.iter().map(refusal).collect();
        let batch = unrefused(batch, &refusals);
        in_order(refusals, self.submit_if_room(grant, batch, terms).await)
    }

    /// Submits a batch subject to the key's storage limit. At its limit, a key may still retract.
    async fn submit_if_room(
        self,
        grant: &KeyGrant,
        batch: Vec<Envelope>,
        terms: SubmitTerms,
    ) -> Vec<SubmitResult> {
        let limit = grant.limits.storage_bytes;
        let Some(max) = limit.filter(|max| self.stored(grant) >= *max) else {
            return self.store(grant, batch, terms, false).await;
        };
        // A record that is already stored costs nothing, and a client that resends it wants its
        // receipt.
        let look_up = SubmitTerms {
            dry_run: true,
            ..terms
        };
        let known = self.store(grant, batch.clone(), look_up, true).await;
        let meter = self.database.meter();
        let mut room = meter.storage.room_for_retractions(grant.family);
        let mut fits = |envelope: &Envelope| {
            let is_retraction = matches!(envelope.body(), RecordBody::Retraction(_));
            let left = room.checked_sub(size(envelope)).filter(|_| is_retraction);
            room = left.unwrap_or(room);
            left.is_some()
        };
        let refusal = |(answer, envelope): (SubmitResult, &Envelope)| match answer {
            Ok(receipt) if receipt.outcome == SubmitOutcome::WouldCreate && !fits(envelope) => {
                Some(SubmitError::StorageExceeded { max })
            }
            Ok(_) => None,
            Err(error) => Some(error),
        };
        let refusals: Vec<_> = known.into_iter().zip(&batch).map(refusal).collect();
        let batch = unrefused(batch, &refusals);
        in_order(refusals, self.store(grant, batch, terms, true).await)
    }

    fn stored(self, grant: &KeyGrant) -> u64 {
        self.database.meter().storage.stored(grant.family)
    }

    /// Submits a batch. If the key has a storage limit, charges it for the new records.
    async fn store(
        self,
        grant: &KeyGrant,
        batch: Vec<Envelope>,
        terms: SubmitTerms,
        is_beyond_limit: bool,
    ) -> Vec<SubmitResult> {
        if batch.is_empty() {
            return Vec::new();
        }
        if grant.limits.storage_bytes.is_none() {
            return self.database.submit(batch, terms).await;
        }
        let database = Arc::clone(self.database);
        let family = grant.family;
        let sizes: Vec<_> = batch.iter().map(size).collect();
        let count = batch.len();
        // Use a separate task, so that stored records are charged even if the client disconnects.
        let store = Box::pin(async move {
            let answers = database.submit(batch, terms).await;
            let new = answers.iter().zip(sizes);
            let new = new.filter(|(answer, _)| is_new(answer));
            let bytes = new.map(|(_, bytes)| bytes).sum();
            let meter = database.meter();
            if is_beyond_limit {
                meter.storage.add(retraction_account(family), bytes);
            }
            meter.storage.add(family, bytes);
            answers
        });
        let stored = tokio::spawn(self.database.in_this_trace(store)).await;
        stored.unwrap_or_else(|_panic| vec![Err(SubmitError::Fault); count])
    }
}

/// The bytes charged for a record: its canonical form and signatures, regardless of replication.
fn size(envelope: &Envelope) -> u64 {
    let signatures = size_of_val(envelope.signatures());
    (canonical_bytes(envelope.body()).len() + signatures) as u64
}

/// Whether a write stored a new record, even with too few copies.
fn is_new(answer: &SubmitResult) -> bool {
    match answer {
        Ok(receipt) => matches!(receipt.outcome, SubmitOutcome::Created(_)),
        Err(error) => matches!(error, SubmitError::Unavailable { is_new: true, .. }),
    }
}

/// Removes the refused envelopes from a batch.
pub(super) fn unrefused(batch: Vec<Envelope>, refusals: &[Option<SubmitError>]) -> Vec<Envelope> {
    let all = batch.into_iter().zip(refusals);
    let left = all.filter_map(|(envelope, refusal)| refusal.is_none().then_some(envelope));
    left.collect()
}

/// Merges the refusals with the results of the submitted envelopes, in the batch's original order.
pub(super) fn in_order(
    refusals: Vec<Option<SubmitError>>,
    answers: Vec<SubmitResult>,
) -> Vec<SubmitResult> {
    let mut answers = answers.into_iter();
    let answer = |refusal| match refusal {
        Some(refusal) => Err(refusal),
        None => answers.next().unwrap_or(Err(SubmitError::Fault)),
    };
    refusals.into_iter().map(answer).collect()
}
