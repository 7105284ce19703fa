//! Batches store requests to one peer: while a message is in flight, further requests queue up and
//! are then sent together. Messages to a distant peer are pipelined.
//!
//! Only records that were routed by the same placement table share a message. The batcher knows no
//! connection: it is given a function that sends messages. Every request gets its own verdicts.

use crate::batching::let_batch_grow;
use crate::rpc::error::CallError;
use crate::rpc::link::PeerLink;
use crate::traces::TraceParents;
use cluster::TableEpoch;
use cluster::timing::call_allowance;
use model::StoreRole;
use node_world::NodeTasks;
use proto::limits::{MESSAGE_BYTES_FULL, STORE_RECORDS_MAX};
use proto::{StoreReply, StoreRequest, WireRecord};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

/// Maximum number of queued requests; further callers wait.
const WAITING_MAX: usize = 1024;
/// Maximum size of the records that are queued or in flight, in multiples of [`UNIT`].
const UNITS_MAX: u32 = 32 << 10;
/// Maximum number of messages in flight to a distant peer. They are spaced evenly, so a request
/// waits at most the round-trip time divided by this.
const PIPELINED_MAX: u8 = 16;
/// Number of bytes that one permit of the size limit stands for.
const UNIT: usize = 1 << 10;
const _: () = assert!(
    UNITS_MAX as usize * UNIT > proto::limits::MESSAGE_BYTES_MAX,
    "there must be room for any message"
);

/// The queue for store requests to one peer in one role. When it is dropped, the queued requests
/// are still sent.
#[derive(Debug)]
pub(crate) struct StoreBatcher {
    waiting: mpsc::Sender<PendingStore>,
    room: Arc<Semaphore>,
    link: Arc<PeerLink>,
}

/// Records that are sent in one message, and the caller that waits for them.
#[derive(Debug)]
struct PendingStore {
    epoch: TableEpoch,
    records: Vec<WireRecord>,
    bytes: usize,
    until: Instant,
    traces: TraceParents,
    answer: oneshot::Sender<Result<StoreReply, CallError>>,
    _room: OwnedSemaphorePermit,
}

impl StoreBatcher {
    /// Starts the batcher's task. `send` sends one message, given the placement epoch that routed
    /// it and a timeout.
    pub(crate) fn start<S, F>(
        tasks: &NodeTasks,
        link: Arc<PeerLink>,
        role: StoreRole,
        send: S,
    ) -> Self
    where
        S: Fn(TableEpoch, StoreRequest, Duration) -> F + Clone + Send + 'static,
        F: Future<Output = Result<StoreReply, CallError>> + Send + 'static,
    {
        let (waiting, queue) = mpsc::channel(WAITING_MAX);
        tokio::spawn(tasks.watch_part("stores", run(role, queue, Arc::clone(&link), send)));
        Self {
            waiting,
            link,
            room: Arc::new(Semaphore::new(UNITS_MAX as usize)),
        }
    }

    /// Asks the peer to durably store records that were routed by the placement table of `epoch`.
    /// Waits if too much data is already queued or in flight.
    pub(crate) async fn store(
        &self,
        epoch: TableEpoch,
        records: Vec<WireRecord>,
        deadline: Duration,
    ) -> Result<StoreReply, CallError> {
        let until = Instant::now() + deadline;
        let bring = async {
            let mut answers = Vec::new();
            for records in split(records) {
                answers.push(self.bring(epoch, records, until).await?);
            }
            let mut stored = StoreReply {
                verdicts: Vec::new(),
                takes_next: 0,
            };
            for answer in answers {
                let StoreReply {
                    verdicts,
                    takes_next,
                } = answer.await.ok().ok_or_else(ended)??;
                stored.verdicts.extend(verdicts);
                stored.takes_next = takes_next;
            }
            Ok(stored)
        };
        timeout_at(until + call_allowance(self.link.distance()).into(), bring)
            .await
            .unwrap_or(Err(CallError::Deadline))
    }

    async fn bring(
        &self,
        epoch: TableEpoch,
        records: Vec<WireRecord>,
        until: Instant,
    ) -> Result<oneshot::Receiver<Result<StoreReply, CallError>>, CallError> {
        let bytes = records.iter().map(WireRecord::weight).sum::<usize>();
        let units = u32::try_from(bytes.div_ceil(UNIT))
            .unwrap_or(UNITS_MAX)
            .min(UNITS_MAX);
        let room = Arc::clone(&self.room)
            .acquire_many_owned(units)
            .await
            .ok()
            .ok_or_else(ended)?;
        let (answer, answered) = oneshot::channel();
        let pending = PendingStore {
            epoch,
            records,
            bytes,
            until,
            traces: TraceParents::current(),
            answer,
            _room: room,
        };
        self.waiting.send(pending).await.ok().ok_or_else(ended)?;
        Ok(answered)
    }
}

fn ended() -> CallError {
    CallError::Unreachable("this node is stopping, or its sending task has failed".to_owned())
}

/// Splits records so that each part fits in a message.
fn split(records: Vec<WireRecord>) -> Vec<Vec<WireRecord>> {
    let mut batches: Vec<Vec<WireRecord>> = Vec::new();
    let mut bytes = 0;
    for record in records {
        let weight = record.weight();
        match batches.last_mut() {
            Some(batch) if fits(batch.len() + 1, bytes + weight) => batch.push(record),
            _ => {
                batches.push(vec![record]);
                bytes = 0;
            }
        }
        bytes += weight;
    }
    batches
}

fn fits(records: usize, bytes: usize) -> bool {
    records <= STORE_RECORDS_MAX && bytes <= MESSAGE_BYTES_FULL
}

/// Sends queued requests in batches until the queue is closed and empty.
async fn run<S, F>(
    role: StoreRole,
    mut queue: mpsc::Receiver<PendingStore>,
    link: Arc<PeerLink>,
    send: S,
) where
    S: Fn(TableEpoch, StoreRequest, Duration) -> F + Clone + Send + 'static,
    F: Future<Output = Result<StoreReply, CallError>> + Send + 'static,
{
    let mut left_over = None;
    let mut pipelined = JoinSet::new();
    loop {
        let first = match left_over.take() {
            Some(pending) => pending,
            None => match queue.recv().await {
                Some(pending) => pending,
                None => break,
            },
        };
        let_batch_grow(|| queue.len()).await;
        let (load, rest) = fill(first, &mut queue);
        left_over = rest;
        let delivery = deliver(role, load, send.clone());
        let distance = Duration::from(link.distance());
        if distance.is_zero() {
            // Send one message at a time, so that requests arriving meanwhile are sent, verified
            // and synced together. With four in flight, a message rarely holds more than one write,
            // even on a busy node.
            delivery.await;
            continue;
        }
        pipelined.spawn(delivery);
        tokio::time::sleep(distance / u32::from(PIPELINED_MAX)).await;
        if pipelined.len() >= PIPELINED_MAX.into() {
            pipelined.join_next().await;
        }
    }
    pipelined.detach_all();
}

/// Collects `first` and as many queued requests of the same epoch as fit in one message. Also
/// returns the request that was dequeued but did not fit, if any.
fn fill(
    first: PendingStore,
    queue: &mut mpsc::Receiver<PendingStore>,
) -> (Vec<PendingStore>, Option<PendingStore>) {
    let epoch = first.epoch;
    let mut records = first.records.len();
    let mut bytes = first.bytes;
    let mut load = vec![first];
    while let Ok(pending) = queue.try_recv() {
        (records, bytes) = (records + pending.records.len(), bytes + pending.bytes);
        if !fits(records, bytes) || pending.epoch != epoch {
            return (load, Some(pending));
        }
        load.push(pending);
    }
    (load, None)
}

/// Sends one message, and gives every request its verdicts. Requests whose callers have gone are
/// not sent.
async fn deliver<S, F>(role: StoreRole, load: Vec<PendingStore>, send: S)
where
    S: Fn(TableEpoch, StoreRequest, Duration) -> F,
    F: Future<Output = Result<StoreReply, CallError>>,
{
    let mut load: Vec<PendingStore> = load
        .into_iter()
        .filter(|pending| !pending.answer.is_closed())
        .collect();
    let Some((epoch, until)) = load
        .iter()
        .map(|pending| (pending.epoch, pending.until))
        .max_by_key(|(_, until)| *until)
    else {
        return;
    };
    let counts: Vec<usize> = load.iter().map(|pending| pending.records.len()).collect();
    let records: Vec<WireRecord> = load
        .iter_mut()
        .flat_map(|pending| pending.records.drain(..))
        .collect();
    let count = records.len();
    let traces = TraceParents::merged(load.iter().map(|pending| &pending.traces));
    let left = until.saturating_duration_since(Instant::now());
    let request = StoreRequest { role, records };
    let reply = traces.scope(send(epoch, request, left)).await;
    let reply = reply.and_then(|reply| match reply.verdicts.len() {
        found if found == count => Ok(reply),
        found => Err(CallError::Malformed(format!(
            "got {found} verdicts for {count} records"
        ))),
    });
    let mut verdicts = reply
        .as_ref()
        .map(|reply| reply.verdicts.clone())
        .unwrap_or_default()
        .into_iter();
    for (pending, count) in load.into_iter().zip(counts) {
        let answer = match &reply {
            Ok(StoreReply { takes_next, .. }) => Ok(StoreReply {
                verdicts: verdicts.by_ref().take(count).collect(),
                takes_next: *takes_next,
            }),
            Err(error) => Err(error.clone()),
        };
        // Sending fails only if the caller has stopped waiting.
        pending.answer.send(answer).ok();
    }
}

#[cfg(test)]
mod tests;
