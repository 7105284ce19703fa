//! Group commit for single writes: those of several clients are verified, stamped, sent and synced
//! as one batch, and each is answered as soon as the owners of its own record have it.
//!
//! On a busy node the next batch grows until the last one is acknowledged, and then lingers for the
//! clients that were just answered. A sync and a message cost as much as several records, so this
//! shortens the queue that all clients wait in. A full batch never waits, nor does a lone write.

use crate::batching::{BatchedRequest, OpenBatch, RequestBatcher};
use crate::store::local::WritePermit;
use crate::write::WriteCoordinator;
use api::database::{AckLevel, SubmitError, WriteReceipt};
use futures_util::StreamExt as _;
use model::Envelope;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex, MutexGuard, Notify, oneshot};
use tokio::time::{Instant, timeout, timeout_at};

/// The most writes in a batch.
pub(super) const BATCH_WRITES_MAX: usize = 32;
/// A smaller batch does not hold the next one back: the node has time to spare.
const BUSY_WRITES_MIN: usize = 3;
/// How long a batch waits for the last one at most, whose owners may be slow or far away.
const TURN_WAIT_MAX: Duration = Duration::from_millis(20);
/// A batch lingers for at most such a part of the time that the last one took.
const LINGER_PART: u32 = 3;

type SingleWrite = (Envelope, WritePermit);
type WriteResult = Result<WriteReceipt, SubmitError>;

/// The single writes of one acknowledgement level.
#[derive(Debug, Default)]
pub(super) struct GroupCommit {
    batcher: RequestBatcher<SingleWrite, WriteResult, BATCH_WRITES_MAX>,
    pace: BatchPace,
}

/// Decides when a batch closes.
#[derive(Debug, Default)]
struct BatchPace {
    /// Held by a batch until it is acknowledged. It has the time until which the next one lingers.
    turn: Mutex<Option<Instant>>,
    /// Each write in progress holds a clone.
    writers: Arc<()>,
    /// The most that were in progress since the last batch closed.
    writers_peak: AtomicUsize,
    arrivals: Notify,
}

/// The turn of a batch, which ends when this is dropped.
struct BatchTurn<'a> {
    linger_until: MutexGuard<'a, Option<Instant>>,
    began: Instant,
}

impl WriteCoordinator {
    /// Writes one record, with those that other clients send meanwhile.
    pub(super) async fn write_in_group(
        self: &Arc<Self>,
        write: SingleWrite,
        ack: AckLevel,
    ) -> WriteResult {
        let group = self.group_commit(ack);
        let serve = |batch| Arc::clone(self).commit_in_turn(batch, ack);
        let written = group.batcher.call(write, serve);
        let _in_progress = group.pace.note_arrival();
        written.await.unwrap_or(Err(SubmitError::Fault))
    }

    fn group_commit(&self, ack: AckLevel) -> &GroupCommit {
        let [default, one, all, zones, local] = &self.group_commits;
        match ack {
            AckLevel::Default => default,
            AckLevel::One => one,
            AckLevel::All => all,
            AckLevel::Zones => zones,
            AckLevel::Local => local,
        }
    }

    async fn commit_in_turn(
        self: Arc<Self>,
        batch: OpenBatch<SingleWrite, WriteResult>,
        ack: AckLevel,
    ) {
        let (batch, turn) = self.group_commit(ack).pace.close(batch).await;
        // A batch that waits for the network leaves the node free for the next one.
        let _turn = turn.filter(|_| !self.node.zones().topology.may_be_remote());
        let batch = batch.into_iter().map(|(write, reply)| (write, Some(reply)));
        let (writes, mut replies): (Vec<_>, Vec<_>) = batch.unzip();
        if let Err(error) = self.commit(writes, ack, &mut replies).await {
            for reply in replies.into_iter().flatten() {
                reply.send(Err(error.clone())).ok(); // the client may have left
            }
        }
    }

    /// Takes each of `replies` that it answers. An error applies to the others.
    async fn commit(
        self: &Arc<Self>,
        writes: Vec<SingleWrite>,
        ack: AckLevel,
        replies: &mut [Option<oneshot::Sender<WriteResult>>],
    ) -> Result<(), SubmitError> {
        let mut answer = |place: usize, result| {
            if let Some(reply) = replies.get_mut(place).and_then(Option::take) {
                reply.send(result).ok(); // the write stands, even if no client waits
            }
        };
        let (envelopes, permits): (Vec<_>, Vec<_>) = writes.into_iter().unzip();
        let verified = self.node.store.verify(envelopes).await?;
        let mut records = Vec::with_capacity(verified.len());
        for (place, verdict) in verified.into_iter().enumerate() {
            match verdict {
                Ok(record) => records.push((place, record)),
                Err(refusal) => answer(place, Err(refusal.into())),
            }
        }
        let mut groups = self.write_all(records, ack, permits.into()).await?;
        while let Some(results) = groups.next().await {
            results.for_each(|(place, result)| answer(place, result));
        }
        Ok(())
    }
}

impl BatchPace {
    /// Notes that a write was added to a batch. It is in progress until the result is dropped.
    fn note_arrival(&self) -> Arc<()> {
        let writers = Arc::strong_count(&self.writers);
        self.writers_peak.fetch_max(writers, Ordering::Relaxed);
        self.arrivals.notify_waiters();
        Arc::clone(&self.writers)
    }

    /// Closes a batch once it is due. If the node is busy, the batch also gets the turn.
    async fn close<Write, Reply>(
        &self,
        batch: OpenBatch<Write, Reply>,
    ) -> (Vec<BatchedRequest<Write, Reply>>, Option<BatchTurn<'_>>) {
        let mut turn = None;
        let due = timeout(TURN_WAIT_MAX, async {
            if let Some(until) = turn.insert(self.turn.lock().await).take() {
                let writers = self.writers_peak.load(Ordering::Relaxed);
                timeout_at(until, self.grown(&batch, writers)).await.ok(); // some may not return
            }
        });
        tokio::select! {
            biased;
            _ = due => {}
            () = self.grown(&batch, BATCH_WRITES_MAX) => {}
        }
        let writes = batch.close().await;
        self.writers_peak.store(writes.len(), Ordering::Relaxed);
        let turn = turn.filter(|_| writes.len() >= BUSY_WRITES_MIN);
        let turn = turn.map(|linger_until| BatchTurn {
            linger_until,
            began: Instant::now(),
        });
        (writes, turn)
    }

    async fn grown<Write, Reply>(&self, batch: &OpenBatch<Write, Reply>, writes: usize) {
        loop {
            let arrival = self.arrivals.notified();
            if batch.len() >= writes {
                return;
            }
            arrival.await;
        }
    }
}

impl Drop for BatchTurn<'_> {
    fn drop(&mut self) {
        *self.linger_until = Some(Instant::now() + self.began.elapsed() / LINGER_PART);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::future::join_all;
    use tokio::time::sleep;

    /// Clients that start at these times and write twenty times, a millisecond after each answer.
    /// Returns the size of the batch and the milliseconds of each write.
    async fn writes(starts_ms: &[u64], commit_ms: u64) -> Vec<Vec<(usize, u128)>> {
        let pause = |ms| sleep(Duration::from_millis(ms));
        let batcher = RequestBatcher::<(), usize, BATCH_WRITES_MAX>::default();
        let pace = Arc::new(BatchPace::default());
        let commit = async move |pace: Arc<BatchPace>, batch| {
            let (writes, _turn) = pace.close::<(), usize>(batch).await;
            pause(commit_ms).await;
            let size = writes.len();
            for ((), reply) in writes {
                reply.send(size).unwrap();
            }
        };
        let client = async |start_ms: &u64| {
            pause(*start_ms).await;
            let mut seen = Vec::new();
            for _ in 0..20 {
                pause(1).await;
                let began = Instant::now();
                let shared = Arc::clone(&pace);
                let written = batcher.call((), |batch| async move { commit(shared, batch).await });
                let _in_progress = pace.note_arrival();
                seen.push((written.await.unwrap(), began.elapsed().as_millis()));
            }
            seen
        };
        join_all(starts_ms.iter().map(client)).await
    }

    #[tokio::test(start_paused = true)]
    async fn writes_of_few_clients_wait_for_nothing() {
        assert_eq!(writes(&[0, 4], 9).await.concat(), [(1, 9); 40]);
    }

    #[tokio::test(start_paused = true)]
    async fn busy_clients_fall_into_step_and_share_each_batch() {
        for client in writes(&[0, 0, 0, 2, 4, 6], 9).await {
            assert_eq!(client[10], (6, 9));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_batch_holds_back_no_full_one_and_others_only_briefly() {
        let starts_ms = [&[0; 3][..], &[5; BATCH_WRITES_MAX], &[10]].concat();
        let clients = writes(&starts_ms, 1_000).await;
        assert_eq!(clients[3][0], (BATCH_WRITES_MAX, 1_000));
        assert_eq!(clients.last().unwrap()[0], (1, 1_020));
    }
}
