//! Batches store requests to one peer: while one message is in flight, further requests queue and
//! leave together.
//!
//! Only records that were routed by the same placement table share a message. The batcher knows no
//! connection: it is given a function that sends messages. Every request gets its own verdicts.

use crate::batching::let_batch_grow;
use crate::rpc::error::CallError;
use crate::world::NodeTasks;
use cluster::TableEpoch;
use model::StoreRole;
use proto::limits::{MESSAGE_BYTES_FULL, STORE_RECORDS_MAX};
use proto::{StoreReply, StoreRequest, WireRecord};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::{Instant, timeout_at};

/// The most requests in the queue; further callers wait for room.
const WAITING_MAX: usize = 1024;
/// The most bytes of records that are queued or in flight, in units of [`UNIT`].
const UNITS_MAX: u32 = 32 << 10;
/// The unit in which room for bytes is counted.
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
}

/// Records that are sent in one message, and the caller that waits for them.
#[derive(Debug)]
struct PendingStore {
    epoch: TableEpoch,
    records: Vec<WireRecord>,
    bytes: usize,
    until: Instant,
    answer: oneshot::Sender<Result<StoreReply, CallError>>,
    _room: OwnedSemaphorePermit,
}

impl StoreBatcher {
    /// Starts the batcher. `send` sends one message, which was routed by the table of an epoch,
    /// within a given time.
    pub(crate) fn start<S, F>(tasks: &NodeTasks, role: StoreRole, send: S) -> Self
    where
        S: Fn(TableEpoch, StoreRequest, Duration) -> F + Clone + Send + 'static,
        F: Future<Output = Result<StoreReply, CallError>> + Send + 'static,
    {
        let (waiting, queue) = mpsc::channel(WAITING_MAX);
        tokio::spawn(tasks.watch_part("stores", run(role, queue, send)));
        Self {
            waiting,
            room: Arc::new(Semaphore::new(UNITS_MAX as usize)),
        }
    }

    /// Has the peer sync records that were routed by the table of `epoch`. Waits for room if much
    /// is in flight.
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
                } = answer.await.or(Err(ended()))??;
                stored.verdicts.extend(verdicts);
                stored.takes_next = takes_next;
            }
            Ok(stored)
        };
        timeout_at(until, bring)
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
            .or(Err(ended()))?;
        let (answer, answered) = oneshot::channel();
        let pending = PendingStore {
            epoch,
            records,
            bytes,
            until,
            answer,
            _room: room,
        };
        self.waiting.send(pending).await.or(Err(ended()))?;
        Ok(answered)
    }
}

fn ended() -> CallError {
    CallError::Unreachable("this node is stopping, or its message was lost inside it".to_owned())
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

/// Sends requests until the queue is closed and all of them are answered.
async fn run<S, F>(role: StoreRole, mut queue: mpsc::Receiver<PendingStore>, send: S)
where
    S: Fn(TableEpoch, StoreRequest, Duration) -> F + Clone + Send + 'static,
    F: Future<Output = Result<StoreReply, CallError>> + Send + 'static,
{
    let mut left_over = None;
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
        // One message at a time: the requests that come meanwhile are sent, verified and synced
        // together. With four, hardly any message of a busy node held more than one write.
        deliver(role, load, send.clone()).await;
    }
}

/// The requests for one message: the first one, and as many of those in the queue as fit. The
/// second part is the one that did not fit.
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
    let reply = send(
        epoch,
        StoreRequest { role, records },
        until.saturating_duration_since(Instant::now()),
    )
    .await;
    let reply = reply.and_then(|reply| match reply.verdicts.len() {
        found if found == count => Ok(reply),
        found => Err(CallError::Malformed(format!(
            "{found} verdicts on {count} records"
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
        // A caller that has gone meanwhile does not need it.
        pending.answer.send(answer).ok();
    }
}

#[cfg(test)]
mod tests {
    use crate::rpc::store_batcher::*;
    use model::{Home, RecordId, Stamp};
    use proto::StoreVerdict;
    use std::sync::Mutex;
    use tokio::sync::Semaphore;
    use tokio::task::JoinSet;

    fn record(number: u8, bytes: usize) -> WireRecord {
        WireRecord {
            format: 1,
            kind: 1,
            id: RecordId([number; 32]),
            home: Home::GLOBAL,
            stamp: Stamp::from_bits(u64::from(number)),
            archive: vec![number; bytes].into(),
        }
    }

    /// A peer that answers when the test lets it, with the stamps it got, and notes the sizes of
    /// the messages.
    #[derive(Clone, Debug)]
    struct FakePeer {
        lets: Arc<Semaphore>,
        sizes: Arc<Mutex<Vec<usize>>>,
    }

    impl FakePeer {
        fn new(lets: usize) -> Self {
            Self {
                lets: Arc::new(Semaphore::new(lets)),
                sizes: Arc::default(),
            }
        }

        fn gather(&self) -> Arc<StoreBatcher> {
            let peer = self.clone();
            Arc::new(StoreBatcher::start(
                &NodeTasks::default(),
                StoreRole::Owned,
                move |_, request, _| peer.clone().answer(request),
            ))
        }

        async fn answer(self, request: StoreRequest) -> Result<StoreReply, CallError> {
            self.sizes.lock().unwrap().push(request.records.len());
            self.lets.acquire().await.unwrap().forget();
            let verdicts = request
                .records
                .iter()
                .map(|record| StoreVerdict::Created(record.stamp))
                .collect();
            Ok(StoreReply {
                verdicts,
                takes_next: 7,
            })
        }

        fn sizes(&self) -> Vec<usize> {
            self.sizes.lock().unwrap().clone()
        }
    }

    const EPOCH: TableEpoch = TableEpoch(1);
    const SOON: Duration = Duration::from_secs(60);

    /// Starts a store request for each record, all at once, and returns their tasks.
    async fn stores(
        gather: &Arc<StoreBatcher>,
        numbers: std::ops::Range<u8>,
    ) -> JoinSet<Result<StoreReply, CallError>> {
        let mut tasks = JoinSet::new();
        for number in numbers {
            let gather = Arc::clone(gather);
            tasks.spawn(async move { gather.store(EPOCH, vec![record(number, 10)], SOON).await });
            tokio::task::yield_now().await;
        }
        until_all_wait().await;
        tasks
    }

    /// Lets every other task run until it waits for something that only the test can give.
    async fn until_all_wait() {
        for _ in 0..1000 {
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn queued_stores_share_a_message_and_get_their_own_verdicts() {
        let peer = FakePeer::new(0);
        let gather = peer.gather();
        let tasks = stores(&gather, 0..100).await;
        peer.lets.add_permits(100);
        let mut stamps: Vec<StoreVerdict> = Vec::new();
        for stored in tasks.join_all().await {
            let StoreReply {
                mut verdicts,
                takes_next,
            } = stored.unwrap();
            assert_eq!((verdicts.len(), takes_next), (1, 7));
            stamps.append(&mut verdicts);
        }
        stamps.sort_by_key(|verdict| format!("{verdict:?}"));
        let mut expected: Vec<_> = (0..100)
            .map(|number| StoreVerdict::Created(Stamp::from_bits(number)))
            .collect();
        expected.sort_by_key(|verdict| format!("{verdict:?}"));
        assert_eq!(stamps, expected);
        let sizes = peer.sizes();
        assert_eq!((sizes.len(), sizes.iter().sum()), (2, 100), "{sizes:?}");
    }

    #[tokio::test]
    async fn long_store_is_sent_in_parts_and_answered_as_a_whole() {
        let peer = FakePeer::new(100);
        let records: Vec<WireRecord> = (0..9)
            .map(|number| record(number, MESSAGE_BYTES_FULL / 3))
            .collect();
        let stored = peer.gather().store(EPOCH, records, SOON).await.unwrap();
        let expected: Vec<_> = (0..9)
            .map(|number| StoreVerdict::Created(Stamp::from_bits(number)))
            .collect();
        assert_eq!(
            (stored.verdicts, peer.sizes()),
            (expected, vec![2, 2, 2, 2, 1])
        );
        let peer = FakePeer::new(100);
        let many = vec![record(1, 1); STORE_RECORDS_MAX + 1];
        assert_eq!(
            peer.gather()
                .store(EPOCH, many, SOON)
                .await
                .unwrap()
                .verdicts
                .len(),
            STORE_RECORDS_MAX + 1
        );
        assert_eq!(peer.sizes(), [STORE_RECORDS_MAX, 1]);
    }

    #[tokio::test]
    async fn records_routed_by_different_tables_are_sent_in_different_messages() {
        let sent = Arc::new(Mutex::new(Vec::new()));
        let log = Arc::clone(&sent);
        let gather = Arc::new(StoreBatcher::start(
            &NodeTasks::default(),
            StoreRole::Owned,
            move |epoch: TableEpoch, request: StoreRequest, _| {
                log.lock().unwrap().push((epoch.0, request.records.len()));
                let verdicts = request
                    .records
                    .iter()
                    .map(|record| StoreVerdict::Created(record.stamp))
                    .collect();
                std::future::ready(Ok(StoreReply {
                    verdicts,
                    takes_next: 1,
                }))
            },
        ));
        let store = |epoch| gather.store(TableEpoch(epoch), vec![record(1, 10)], SOON);
        let (one, two, three) = tokio::join!(biased; store(1), store(1), store(2));
        assert!(one.is_ok() && two.is_ok() && three.is_ok());
        let mut sent = sent.lock().unwrap().clone();
        sent.sort_unstable();
        assert_eq!(sent, [(1, 2), (2, 1)]);
    }

    #[tokio::test]
    async fn store_that_times_out_does_not_delay_others() {
        let peer = FakePeer::new(0);
        let gather = peer.gather();
        let hasty = gather
            .store(EPOCH, vec![record(1, 10)], Duration::from_millis(1))
            .await;
        assert_eq!(hasty, Err(CallError::Deadline));
        peer.lets.add_permits(10);
        assert!(gather.store(EPOCH, vec![record(2, 10)], SOON).await.is_ok());
    }

    #[tokio::test]
    async fn full_queue_makes_further_stores_wait() {
        let peer = FakePeer::new(0);
        let gather = peer.gather();
        let large = MESSAGE_BYTES_FULL - UNIT;
        let fitting = UNITS_MAX as usize * UNIT / (large + UNIT);
        let mut tasks = JoinSet::new();
        for _ in 0..fitting + 5 {
            let gather = Arc::clone(&gather);
            tasks.spawn(async move { gather.store(EPOCH, vec![record(1, large)], SOON).await });
        }
        until_all_wait().await;
        assert!(gather.room.available_permits() < large / UNIT);
        peer.lets.add_permits(1000);
        assert!(tasks.join_all().await.iter().all(Result::is_ok));
        assert_eq!(gather.room.available_permits(), UNITS_MAX as usize);
    }

    #[tokio::test]
    async fn failed_message_fails_every_store_in_it() {
        let refused = CallError::Refused("no room".to_owned());
        let answer = refused.clone();
        let gather = Arc::new(StoreBatcher::start(
            &NodeTasks::default(),
            StoreRole::Hint,
            move |_, _, _| std::future::ready(Err(answer.clone())),
        ));
        for stored in stores(&gather, 0..9).await.join_all().await {
            assert_eq!(stored, Err(refused.clone()));
        }
        let short = |_, _, _| {
            std::future::ready(Ok(StoreReply {
                verdicts: Vec::new(),
                takes_next: 1,
            }))
        };
        let stored = StoreBatcher::start(&NodeTasks::default(), StoreRole::Hint, short)
            .store(EPOCH, vec![record(1, 1)], SOON)
            .await;
        assert_eq!(
            stored,
            Err(CallError::Malformed("0 verdicts on 1 records".to_owned()))
        );
    }
}
