//! Streams: a slow reader makes only its own sender wait, and a stream that breaks off is an error.

use super::node::{AWHILE, FakeService, RpcNode, SOON};
use crate::rpc::channels::STREAMS_MAX;
use crate::rpc::sink::PAGES_WAITING_MAX;
use crate::rpc::{CallError, ScanItem, ScanStream};
use model::{QuestionSelector, Stamp};
use proto::limits::SCAN_QUESTIONS_MAX;
use proto::{FetchRequest, FollowRequest, HomeMark, HomeSet, ScanRequest, ScanSelector, VoteForm};
use std::sync::atomic::Ordering;
use tokio::time::timeout;

/// The size limit per question in these tests.
const ALL: usize = 1 << 20;

/// A scan of more questions than the transport can buffer, each with one record of 1 KB.
const MANY: ScanRequest = ScanRequest {
    selector: ScanSelector::Indexed(QuestionSelector::All),
    after: None,
    limit: SCAN_QUESTIONS_MAX,
    homes: HomeSet::NONE,
    as_of: Stamp::MAX,
    hints: true,
    votes: VoteForm::None,
    abridge: false,
    is_large: false,
    only_differing: false,
    embeddings: false,
    recent_statements: u32::MAX,
    agent: None,
    valid: proto::ValidMoments::Unknown,
};

async fn questions(from: &RpcNode, to: &RpcNode) -> ScanStream {
    from.peers.scan(to.id, MANY, SOON).await.unwrap()
}

fn pushed(fake: &FakeService) -> usize {
    fake.pushed.load(Ordering::SeqCst)
}

fn streaming(fake: &FakeService) -> usize {
    fake.streaming.load(Ordering::SeqCst)
}

#[tokio::test]
async fn sender_waits_for_an_idle_reader_until_it_disconnects() {
    let nodes = RpcNode::cluster(2).await;
    let fake = &nodes[1].fake;
    let mut pages = questions(&nodes[0], &nodes[1]).await;
    assert!(matches!(
        pages.next(ALL).await,
        Ok(ScanItem::Question { .. })
    ));
    let most = usize::try_from(SCAN_QUESTIONS_MAX / 4).unwrap();
    let all = timeout(AWHILE, fake.until(|fake| pushed(fake) > most)).await;
    assert!(
        all.is_err(),
        "{} questions were made for an idle reader",
        pushed(fake)
    );
    assert!(
        pushed(fake) >= PAGES_WAITING_MAX * 50,
        "some are made ahead"
    );
    drop(pages);
    timeout(SOON, fake.until(|fake| streaming(fake) == 0))
        .await
        .unwrap();
}

#[tokio::test]
async fn unread_streams_delay_no_call_and_their_number_is_limited() {
    let nodes = RpcNode::cluster(2).await;
    let mut unread = Vec::new();
    for _ in 0..STREAMS_MAX {
        unread.push(questions(&nodes[0], &nodes[1]).await);
    }
    // Wait until every stream has filled its flow-control window.
    let full = STREAMS_MAX as usize * 900;
    timeout(SOON, nodes[1].fake.until(|fake| pushed(fake) > full))
        .await
        .unwrap();
    let fetch = FetchRequest {
        ids: vec![super::node::record(1).id],
        hints: false,
        is_swept: false,
        purge: false,
    };
    assert!(nodes[0].peers.fetch(nodes[1].id, fetch, SOON).await.is_ok());
    let one_more = nodes[0].peers.scan(nodes[1].id, MANY, AWHILE).await;
    assert_eq!(one_more.err(), Some(CallError::Deadline));
    unread.pop();
    assert!(nodes[0].peers.scan(nodes[1].id, MANY, SOON).await.is_ok());
}

#[tokio::test]
async fn subscription_goes_on_until_the_reader_disconnects() {
    let nodes = RpcNode::cluster(2).await;
    let marks: Vec<_> = (1..4)
        .map(|ms| HomeMark {
            stamp: Stamp::new(ms, 0).unwrap(),
            homes: HomeSet::all(),
        })
        .collect();
    let request = FollowRequest {
        homes: HomeSet::all(),
        from: marks.clone(),
        until: None,
    };
    let mut pages = nodes[0]
        .peers
        .follow(nodes[1].id, request, AWHILE)
        .await
        .unwrap();
    for mark in marks {
        assert_eq!(pages.next().await.unwrap().unwrap().reached, [mark]);
    }
    assert_eq!(streaming(&nodes[1].fake), 1);
    assert_eq!(
        pages.next().await,
        Err(CallError::Deadline),
        "a silent stream times out"
    );
    drop(pages);
    timeout(SOON, nodes[1].fake.until(|fake| streaming(fake) == 0))
        .await
        .unwrap();
}

#[tokio::test]
async fn peer_that_dies_within_a_stream_causes_an_error() {
    let nodes = RpcNode::cluster(2).await;
    let mut pages = questions(&nodes[0], &nodes[1]).await;
    assert!(matches!(
        pages.next(ALL).await,
        Ok(ScanItem::Question { .. })
    ));
    nodes[1].serving.abort();
    let end = loop {
        match pages.next(ALL).await {
            Ok(ScanItem::Question { .. }) => {}
            end => break end,
        }
    };
    assert!(matches!(end, Err(CallError::Unreachable(_))), "{end:?}");
    assert_eq!(pages.next(ALL).await, end);
}
