//! Tests that calls arrive unchanged, and are served only for members.

use super::node::{AWHILE, EPOCH, HERE, KEY, RpcNode, SOON, greeting, question, record};
use crate::rpc::{CallError, Credentials, ScanItem};
use cluster::membership::ClusterKey;
use cluster::{ClusterId, NodeId, TableEpoch};
use model::{HomeRange, QuestionSelector, RecordId, Stamp, StoreRole};
use node_world::World;
use proto::{
    BodiesRequest, Bytes, ConfirmRequest, FetchRequest, FoundState, GreetRequest, HomeSet,
    ProposeReply, ProposeRequest, RaftKind, RaftRequest, ScanEnd, ScanRequest, ScanSelector,
    StoreVerdict, SyncQuestion, SyncReply, SyncRequest, TableRequest, VoteForm,
};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

#[tokio::test]
async fn every_call_arrives_and_is_answered() {
    let nodes = RpcNode::cluster(3).await;
    let greeted = GreetRequest {
        greeting: greeting(nodes[0].id, nodes[0].address),
        call_back: false,
    };
    for (from, to) in [(0, 1), (1, 2), (2, 0)] {
        let peers = &nodes[from].peers;
        let to = nodes[to].id;
        let payload = Bytes::from_static(b"raft");
        let raft = RaftRequest {
            kind: RaftKind::Append,
            payload: payload.clone(),
        };
        assert_eq!(peers.raft(to, raft, SOON).await.unwrap().payload, payload);
        assert_eq!(
            peers
                .table(
                    to,
                    TableRequest {
                        newer_than: 4,
                        known_rulings: 0
                    },
                    SOON
                )
                .await
                .unwrap()
                .epoch,
            5
        );
        let proposed = peers
            .propose(to, ProposeRequest { command: vec![1] }, SOON)
            .await;
        assert_eq!(proposed, Ok(ProposeReply::NotLeader(Some(3))));
        let report = peers.report(to, SOON).await.unwrap();
        assert_eq!((report.node, report.leader), (to.0, Some(nodes[from].id.0)));
        let stored = peers
            .store(to, StoreRole::Hint, EPOCH, vec![record(1), record(2)], SOON)
            .await
            .unwrap();
        let stamps = [1, 2].map(|bits| StoreVerdict::Created(Stamp::from_bits(bits)));
        assert_eq!(
            (stored.verdicts.as_slice(), stored.takes_next),
            (stamps.as_slice(), 100)
        );
        let ids: Vec<RecordId> = (1..4).map(|number| RecordId([number; 32])).collect();
        let confirmed = peers
            .confirm(to, ConfirmRequest::unsigned(ids.clone()), SOON)
            .await
            .unwrap();
        assert_eq!(confirmed.synced, [false, true, false]);
        let fetched = peers
            .fetch(
                to,
                FetchRequest {
                    ids,
                    hints: true,
                    is_swept: false,
                    purge: false,
                },
                SOON,
            )
            .await
            .unwrap()
            .found;
        assert!(
            fetched
                .iter()
                .all(|found| matches!(&found.state, FoundState::Held(held) if held.hint))
        );
        assert!(peers.latency(to).is_some());
        assert_eq!(peers.answers(to), 7, "one a call");
    }
    let answer = nodes[0]
        .peers
        .greet(nodes[1].address, greeted, SOON)
        .await
        .unwrap();
    assert_eq!(answer.greeting.node, nodes[1].id.0);
}

#[tokio::test]
async fn every_stream_arrives_whole_and_ends() {
    let nodes = RpcNode::cluster(2).await;
    let peers = &nodes[0].peers;
    let to = nodes[1].id;
    let homes = HomeSet::all();
    let as_of = Stamp::MAX;
    let votes = VoteForm::None;
    let scan = ScanRequest {
        selector: ScanSelector::Indexed(QuestionSelector::All),
        after: None,
        limit: 200,
        homes,
        as_of,
        hints: false,
        votes,
        abridge: false,
        is_large: false,
        only_differing: false,
        embeddings: false,
        recent_statements: u32::MAX,
        agent: None,
        valid: proto::ValidMoments::Unknown,
    };
    let mut questions = peers.scan(to, scan, SOON).await.unwrap();
    for number in 0..200_u8 {
        // Questions with about 200 records span several pages. The last question exceeds the
        // reader's limit.
        let bytes_max = if number == 199 { 150_000 } else { 1 << 20 };
        match questions.next(bytes_max).await.unwrap() {
            ScanItem::Question {
                question: found,
                records,
                damaged: None,
                ..
            } => {
                assert_eq!(
                    (found, records.len()),
                    (question(number), usize::from(number))
                );
            }
            ScanItem::TooLarge(found) => assert_eq!((number, found), (199, question(199))),
            wrong @ (ScanItem::Question { .. } | ScanItem::End(_)) => panic!("{wrong:?}"),
        }
    }
    let end = ScanItem::End(ScanEnd {
        more: true,
        cutoff_age_ms: Some(7),
        stable_at: None,
        loose: Vec::new(),
    });
    assert_eq!(
        (questions.next(1).await, questions.next(1).await),
        (Ok(end.clone()), Ok(end))
    );

    let ids: Vec<RecordId> = (0..20).map(|number| RecordId([number; 32])).collect();
    let mut pages = peers
        .bodies(to, BodiesRequest { ids: ids.clone() }, SOON)
        .await
        .unwrap();
    let page = pages.next().await.unwrap().unwrap();
    assert!(page.found.iter().map(|found| found.id).eq(ids));
    assert_eq!(pages.next().await, Ok(None));
}

fn symbols(count: u16) -> SyncRequest {
    SyncRequest {
        cutoff: Stamp::MAX,
        question: SyncQuestion::Symbols(HomeRange::ALL, 0, count),
    }
}

#[tokio::test]
async fn comparison_stream_ends_when_the_table_changes_or_the_node_stops() {
    let nodes = RpcNode::cluster(2).await;
    let mut conversation = nodes[0].peers.converse(nodes[1].id, SOON).await.unwrap();
    for count in 0..5 {
        let answer = conversation.ask(symbols(count), SOON).await.unwrap();
        assert!(matches!(
            answer.reply,
            SyncReply::Symbols(symbols) if symbols.len() == usize::from(count)
        ));
        assert!((40..200).contains(&answer.bytes), "{} bytes", answer.bytes);
    }
    nodes[1].learn(7);
    assert_eq!(
        conversation.ask(symbols(1), SOON).await.err(),
        Some(CallError::StaleEpoch {
            theirs: TableEpoch(7)
        })
    );
    assert!(conversation.is_over() && conversation.ask(symbols(1), SOON).await.is_err());

    nodes[0].learn(7);
    let mut conversation = nodes[0].peers.converse(nodes[1].id, SOON).await.unwrap();
    assert_eq!(
        conversation.ask(symbols(77), AWHILE).await.err(),
        Some(CallError::Deadline),
        "this question is never answered"
    );
    let mut idle = nodes[0].peers.converse(nodes[1].id, SOON).await.unwrap();
    drop(conversation);
    nodes[1].stop.send(true).unwrap();
    let end = idle.ask(symbols(1), SOON).await;
    assert!(
        matches!(end.err(), Some(CallError::Unreachable(_))),
        "an open stream does not keep a node from stopping"
    );
}

#[tokio::test]
async fn refusal_of_a_service_arrives_before_and_within_a_stream() {
    let nodes = RpcNode::cluster(2).await;
    let peers = &nodes[0].peers;
    let to = nodes[1].id;
    let refused = CallError::Refused("as asked".to_owned());
    let proposed = peers
        .propose(
            to,
            ProposeRequest {
                command: b"no".to_vec(),
            },
            SOON,
        )
        .await;
    assert_eq!(proposed, Err(refused.clone()));
    let ids = [1, 255].map(|number| RecordId([number; 32])).to_vec();
    let mut pages = peers.bodies(to, BodiesRequest { ids }, SOON).await.unwrap();
    assert_eq!(
        (pages.next().await, pages.next().await),
        (Err(refused.clone()), Err(refused))
    );
}

#[tokio::test]
async fn strangers_get_only_the_reason_for_the_refusal() {
    let member = RpcNode::start(1, &KEY, Some(HERE)).await;
    let stranger = RpcNode::start(2, &ClusterKey([1; 32]), Some(HERE)).await;
    stranger.knows(&member);
    member.knows(&stranger);
    assert_eq!(stranger.report_of(&member).await, Err(CallError::WrongKey));
    assert_eq!(member.report_of(&stranger).await, Err(CallError::WrongKey));
    let request = GreetRequest {
        greeting: greeting(stranger.id, stranger.address),
        call_back: false,
    };
    assert_eq!(
        stranger.peers.greet(member.address, request, SOON).await,
        Err(CallError::WrongKey)
    );

    let neighbour = RpcNode::start(3, &KEY, Some(ClusterId([8; 16]))).await;
    neighbour.knows(&member);
    assert_eq!(
        neighbour.report_of(&member).await,
        Err(CallError::WrongCluster { theirs: Some(HERE) })
    );
}

#[tokio::test]
async fn only_greetings_are_answered_before_the_founding() {
    let first = RpcNode::start(1, &KEY, None).await;
    let second = RpcNode::start(2, &KEY, None).await;
    first.knows(&second);
    assert_eq!(
        first.report_of(&second).await,
        Err(CallError::WrongCluster { theirs: None })
    );
    let request = GreetRequest {
        greeting: greeting(first.id, first.address),
        call_back: false,
    };
    assert_eq!(
        first
            .peers
            .greet(second.address, request.clone(), SOON)
            .await
            .unwrap()
            .greeting
            .node,
        2
    );
    assert_eq!(
        first
            .peers
            .greet(first.address, request, SOON)
            .await
            .unwrap()
            .greeting
            .node,
        1
    );
    assert!(first.fake.credentials.join(HERE) && second.fake.credentials.join(HERE));
    assert!(first.report_of(&second).await.is_ok());
}

#[tokio::test]
async fn wrong_node_at_an_address_is_detected() {
    let nodes = RpcNode::cluster(2).await;
    nodes[0].peers.set_address(NodeId(3), nodes[1].address);
    let answer = nodes[0].peers.report(NodeId(3), SOON).await;
    assert_eq!(answer, Err(CallError::WrongNode { theirs: NodeId(2) }));
    let duplicate = Credentials::new(NodeId(2), &KEY, Some(HERE));
    let duplicate =
        RpcNode::start_in(World::machine(), ([127, 0, 0, 1], 0).into(), duplicate).await;
    duplicate.knows(&nodes[1]);
    let Err(CallError::Refused(why)) = duplicate.report_of(&nodes[1]).await else {
        panic!("a duplicate was let in")
    };
    assert!(
        why.contains("two nodes have the id 0000000000000002"),
        "{why}"
    );
}

#[tokio::test]
async fn data_calls_need_the_same_placement_table_on_both_sides() {
    let nodes = RpcNode::cluster(2).await;
    let confirm = || {
        let request = ConfirmRequest::unsigned(vec![RecordId([2; 32])]);
        nodes[0].peers.confirm(nodes[1].id, request, SOON)
    };
    let newer = nodes[0].peers.newer_table();
    nodes[1].learn(3);
    assert_eq!(
        confirm().await,
        Err(CallError::StaleEpoch {
            theirs: TableEpoch(3)
        })
    );
    assert_eq!(*newer.borrow(), Some((TableEpoch(3), nodes[1].id)));
    assert!(
        nodes[0].report_of(&nodes[1]).await.is_ok(),
        "control goes on"
    );
    nodes[0].learn(5); // the other side can fetch up to 5
    assert!(confirm().await.is_ok());
    assert_eq!(nodes[1].fake.credentials.epoch(), TableEpoch(5));
    nodes[0].learn(6);
    assert_eq!(
        confirm().await,
        Err(CallError::BehindEpoch {
            theirs: TableEpoch(5)
        })
    );
}

#[tokio::test]
async fn concurrent_stores_are_sent_in_few_messages() {
    let nodes = RpcNode::cluster(2).await;
    let fake = &nodes[1].fake;
    fake.lets.forget_permits(Semaphore::MAX_PERMITS);
    let mut stores = JoinSet::new();
    let mut store = |count: u8| {
        for number in 0..count {
            let peers = nodes[0].peers.clone();
            let to = nodes[1].id;
            stores.spawn(async move {
                let stored = peers
                    .store(to, StoreRole::Owned, EPOCH, vec![record(number)], SOON)
                    .await
                    .unwrap();
                assert_eq!(
                    stored.verdicts,
                    [StoreVerdict::Created(Stamp::from_bits(u64::from(number)))]
                );
            });
        }
    };
    store(1);
    fake.until(|fake| fake.messages() == 1).await;
    store(200);
    fake.lets.add_permits(1000);
    stores.join_all().await;
    let sizes = fake.stores.lock().unwrap().clone();
    assert_eq!(sizes.iter().sum::<usize>(), 201);
    // The first of the 200 requests may be sent before the last one is queued.
    assert!(sizes.len() <= 4, "{sizes:?}");
}

#[tokio::test]
async fn relayed_questions_share_a_call_and_those_left_open_are_asked_alone() {
    let nodes = RpcNode::cluster(2).await;
    let ask = async |number| {
        let asked = proto::RelayedQuestion {
            question: question(number),
            lens: None,
            brief: false,
        };
        let answer = nodes[0].peers.answer(nodes[1].id, asked, SOON).await?;
        assert_eq!(answer.text, question(number).subject.as_str());
        Some(answer.claims)
    };
    let call_sizes = futures_util::future::join_all((0..5).map(ask)).await;
    assert_eq!(call_sizes, [Some(5), Some(1), None, Some(5), Some(1)]);
}
