//! Verifies signatures in batches, before a write reaches the log.
//!
//! Writes that arrive together are verified together: a worker takes all that are waiting, up to
//! [`VERIFY_RECORDS_MAX`], and each record gets the verdict that it would get alone. The verifier
//! never touches the disk.
//!
//! Small submissions are verified on the calling task: see [`verify_inline`].

use crate::store::writer::{VerifiedSubmission, WriterJob, WriterQueue};
use api::database::{SubmitError, SubmitTerms};
use model::acceptance::{self, KeyCache};
use model::{Envelope, InputRefusal, Record};
use std::cell::RefCell;
use std::sync::Arc;
use tokio::sync::{Mutex, MutexGuard, mpsc, oneshot};

/// A worker takes no more submissions once it has this many records: more is hardly faster.
pub(crate) const VERIFY_RECORDS_MAX: usize = 512;

/// While one worker verifies a batch smaller than this, the others take no work, so that larger
/// batches form. A batch of this size costs hardly more than one record.
const VERIFY_RECORDS_MIN: usize = 16;

/// Maximum number of signatures verified on the calling task: less than a millisecond of work.
const INLINE_SIGNATURES_MAX: usize = 32;

/// Number of decoded public keys that a worker caches, about 200 bytes each.
const KEYS_MAX: usize = 16_384;

/// The result of writing each envelope of a submission, in its order.
pub(crate) type SubmitResults = Vec<Result<api::database::WriteReceipt, SubmitError>>;

/// The verified record of each envelope, or its refusal, in the order of the envelopes.
pub(crate) type VerifiedRecords = Vec<Result<Record, InputRefusal>>;

/// Envelopes to verify, and where they go afterwards.
#[derive(Debug)]
pub(crate) struct Submission {
    pub(crate) envelopes: Vec<Envelope>,
    pub(crate) then: Continuation,
}

/// Where submitted records go once their signatures have been checked.
#[derive(Debug)]
pub(crate) enum Continuation {
    /// Stamp and append the records to the local log: the whole write path of a single node.
    Write {
        /// The write's options, such as `dry_run`.
        terms: SubmitTerms,
        /// Receives the result for each envelope.
        reply: oneshot::Sender<SubmitResults>,
    },
    /// Return the verified records to the caller without storing them.
    Return(oneshot::Sender<VerifiedRecords>),
}

/// The queue of submissions, shared by the verifier workers.
#[derive(Debug, Clone)]
pub(crate) struct WaitingSubmissions(Arc<Mutex<mpsc::Receiver<Submission>>>);

impl WaitingSubmissions {
    pub(crate) fn new(receiver: mpsc::Receiver<Submission>) -> Self {
        Self(Arc::new(Mutex::new(receiver)))
    }

    /// Waits for a submission, and batches it with the others that are queued. Returns `None` once
    /// the queue is closed. After a small batch the worker keeps its `turn`, so that no other
    /// worker is woken for the next one.
    async fn take<'a>(&'a self, turn: &mut Option<VerifierTurn<'a>>) -> Option<Vec<Submission>> {
        let mut receiver = match turn.take() {
            Some(receiver) => receiver,
            None => self.0.lock().await,
        };
        let first = receiver.recv().await?;
        let mut records = first.envelopes.len();
        let mut taken = vec![first];
        while records < VERIFY_RECORDS_MAX {
            let Ok(next) = receiver.try_recv() else { break };
            records += next.envelopes.len();
            taken.push(next);
        }
        *turn = (records < VERIFY_RECORDS_MIN).then_some(receiver);
        Some(taken)
    }
}

/// Exclusive access to the queue of submissions.
type VerifierTurn<'a> = MutexGuard<'a, mpsc::Receiver<Submission>>;

/// Verifies a few envelopes on the calling task, since a round trip to a worker costs as much as a
/// signature. Returns the envelopes as `Err` if there are too many.
pub(crate) fn verify_inline(envelopes: Vec<Envelope>) -> Result<VerifiedRecords, Vec<Envelope>> {
    thread_local! {
        static KEYS: RefCell<KeyCache> = RefCell::new(KeyCache::new(KEYS_MAX));
    }
    let signatures = envelopes.iter().map(|it| it.signatures().len());
    if signatures.sum::<usize>() > INLINE_SIGNATURES_MAX {
        return Err(envelopes);
    }
    Ok(KEYS.with_borrow_mut(|keys| acceptance::accept_batch_with(envelopes, keys)))
}

/// Verifies submissions until all senders are dropped.
pub(crate) async fn work(waiting: WaitingSubmissions, writer: WriterQueue) {
    let mut keys = KeyCache::new(KEYS_MAX);
    let mut turn = None;
    while let Some(submissions) = waiting.take(&mut turn).await {
        let verified = verify(submissions, &mut keys);
        for (records, then) in verified {
            match then {
                Continuation::Write { terms, reply } => {
                    if writer
                        .send(WriterJob::Write(VerifiedSubmission {
                            records,
                            terms,
                            reply,
                        }))
                        .await
                        .is_err()
                    {
                        return; // the log has stopped; the caller sees its reply dropped
                    }
                }
                Continuation::Return(reply) => drop(reply.send(records)), // the caller may be gone
            }
        }
    }
}

/// Verifies several submissions as one batch.
fn verify(
    submissions: Vec<Submission>,
    keys: &mut KeyCache,
) -> Vec<(VerifiedRecords, Continuation)> {
    let mut envelopes = Vec::with_capacity(
        submissions
            .iter()
            .map(|submission| submission.envelopes.len())
            .sum(),
    );
    let mut rest = Vec::with_capacity(submissions.len());
    for submission in submissions {
        rest.push((submission.envelopes.len(), submission.then));
        envelopes.extend(submission.envelopes);
    }
    let mut verdicts = acceptance::accept_batch_with(envelopes, keys).into_iter();
    rest.into_iter()
        .map(|(count, then)| (verdicts.by_ref().take(count).collect(), then))
        .collect()
}
