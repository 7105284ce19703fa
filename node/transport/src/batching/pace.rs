//! Runs the batches of a busy node one at a time, so that they grow larger.
//!
//! The next batch grows until the previous one completes, and then lingers so that the previous
//! batch's clients can join it. A sync or a message costs as much as several requests, so this
//! shortens the queue for all clients. A full batch never waits, nor does a lone request.

use super::{BatchedRequest, OpenBatch};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex, MutexGuard, Notify};
use tokio::time::{Instant, timeout, timeout_at};

/// Minimum size at which a batch makes the next one wait. Smaller batches mean that the node is not
/// busy.
const BUSY_REQUESTS_MIN: usize = 3;
/// Limits how long a batch waits for more requests: at most the previous batch's duration divided
/// by this.
const LINGER_PART: u32 = 3;

/// Decides when a batch stops collecting requests and runs.
#[derive(Debug)]
pub struct BatchPace {
    /// Maximum time that a batch waits for the previous one.
    turn_wait_max: Duration,
    /// Locked by the running batch until it completes. The value is the time until which the next
    /// batch may wait for more requests.
    turn: Mutex<Option<Instant>>,
    /// Counts the requests in flight: each holds a clone.
    callers: Arc<()>,
    /// Peak number of requests in flight since the last batch closed.
    callers_peak: AtomicUsize,
    arrivals: Notify,
}

/// A guard for the running batch. The next batch waits for it to be dropped.
#[derive(Debug)]
pub struct BatchTurn<'a> {
    linger_until: MutexGuard<'a, Option<Instant>>,
    began: Instant,
}

impl BatchPace {
    /// Creates a pace at which no batch waits longer than `turn_wait_max` for its turn.
    pub fn new(turn_wait_max: Duration) -> Self {
        Self {
            turn_wait_max,
            turn: Mutex::default(),
            callers: Arc::default(),
            callers_peak: AtomicUsize::new(0),
            arrivals: Notify::new(),
        }
    }

    /// Records that a request was added to a batch. It counts as in flight until the returned guard
    /// is dropped.
    pub fn note_arrival(&self) -> Arc<()> {
        let callers = Arc::strong_count(&self.callers);
        self.callers_peak.fetch_max(callers, Ordering::Relaxed);
        self.arrivals.notify_waiters();
        Arc::clone(&self.callers)
    }

    /// Waits until the batch is full or its turn has come, then closes it and returns its requests.
    /// If the node is busy, also returns a guard that holds back the next batch.
    pub async fn close<Request, Reply>(
        &self,
        batch: OpenBatch<Request, Reply>,
    ) -> (Vec<BatchedRequest<Request, Reply>>, Option<BatchTurn<'_>>) {
        let mut turn = None;
        let due = timeout(self.turn_wait_max, async {
            if let Some(until) = turn.insert(self.turn.lock().await).take() {
                let callers = self.callers_peak.load(Ordering::Relaxed);
                timeout_at(until, self.grown(&batch, callers)).await.ok(); // clients may be done
            }
        });
        tokio::select! {
            biased;
            _ = due => {}
            () = self.grown(&batch, batch.0.max_capacity()) => {}
        }
        let requests = batch.close().await;
        self.callers_peak.store(requests.len(), Ordering::Relaxed);
        let turn = turn.filter(|_| requests.len() >= BUSY_REQUESTS_MIN);
        let turn = turn.map(|linger_until| BatchTurn {
            linger_until,
            began: Instant::now(),
        });
        (requests, turn)
    }

    async fn grown<Request, Reply>(&self, batch: &OpenBatch<Request, Reply>, requests: usize) {
        loop {
            let arrival = self.arrivals.notified();
            if batch.len() >= requests {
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
    use crate::batching::RequestBatcher;
    use futures_util::future::join_all;
    use tokio::time::sleep;

    const FULL: usize = 32;

    /// Simulates clients that start at `starts_ms` and write twenty times, pausing 1 ms after each
    /// response. Returns the batch size and the latency in milliseconds of each write.
    async fn writes(starts_ms: &[u64], commit_ms: u64) -> Vec<Vec<(usize, u128)>> {
        let pause = |ms| sleep(Duration::from_millis(ms));
        let batcher = RequestBatcher::<(), usize, FULL>::default();
        let pace = Arc::new(BatchPace::new(Duration::from_millis(20)));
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
        let starts_ms = [&[0; 3][..], &[5; FULL], &[10]].concat();
        let clients = writes(&starts_ms, 1_000).await;
        assert_eq!(clients[3][0], (FULL, 1_000));
        assert_eq!(clients.last().unwrap()[0], (1, 1_020));
    }
}
