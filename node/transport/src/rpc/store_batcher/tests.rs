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

/// A fake peer that responds when the test permits, echoes the stamps it receives, and records
/// message sizes.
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
            Arc::default(),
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

/// Yields until all other tasks are blocked on the test.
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
        Arc::default(),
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
        Arc::default(),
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
    let stored = StoreBatcher::start(
        &NodeTasks::default(),
        Arc::default(),
        StoreRole::Hint,
        short,
    )
    .store(EPOCH, vec![record(1, 1)], SOON)
    .await;
    assert_eq!(
        stored,
        Err(CallError::Malformed(
            "got 0 verdicts for 1 records".to_owned()
        ))
    );
}
