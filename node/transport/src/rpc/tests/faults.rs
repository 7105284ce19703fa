//! Slow, silent, dead and returning peers, and lost messages.

use super::node::{AWHILE, EPOCH, HERE, KEY, RpcNode, SOON, record};
use crate::rpc::{CallError, Credentials};
use cluster::NodeId;
use model::StoreRole;
use node_world::{CallFate, RpcFaults, World};
use proto::ProposeRequest;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::timeout;

fn command(text: &[u8]) -> ProposeRequest {
    ProposeRequest {
        command: text.to_vec(),
    }
}

#[tokio::test]
async fn a_call_without_an_answer_ends_at_its_deadline() {
    let nodes = RpcNode::cluster(2).await;
    let answer = nodes[0]
        .peers
        .propose(nodes[1].id, command(b"never"), AWHILE)
        .await;
    assert_eq!(answer, Err(CallError::Deadline));
    assert!(
        nodes[0].report_of(&nodes[1]).await.is_ok(),
        "the connection goes on"
    );
}

#[tokio::test]
async fn calls_to_silent_dead_and_unknown_peers_fail() {
    let node = RpcNode::start(1, &KEY, Some(HERE)).await;
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    node.peers
        .set_address(NodeId(2), silent.local_addr().unwrap());
    assert_eq!(
        node.peers.report(NodeId(2), AWHILE).await,
        Err(CallError::Deadline)
    );
    drop(silent);
    let gone = node.peers.report(NodeId(2), SOON).await;
    assert!(matches!(gone, Err(CallError::Unreachable(_))), "{gone:?}");
    let unknown = node.peers.report(NodeId(3), SOON).await;
    assert_eq!(
        unknown,
        Err(CallError::Unreachable(
            "node 0000000000000003 has no known address".to_owned()
        ))
    );
    node.peers.forget(NodeId(2));
    assert_eq!(node.peers.address(NodeId(2)), None);
}

#[tokio::test]
async fn peer_that_restarts_is_reached_again() {
    let mut nodes = RpcNode::cluster(2).await;
    assert!(nodes[0].report_of(&nodes[1]).await.is_ok());
    let id = nodes[1].id;
    let address = nodes[1].address;
    let gone = nodes.pop().unwrap();
    gone.serving.abort();
    assert!(gone.serving.await.unwrap_err().is_cancelled());
    let back = RpcNode::start_in(
        World::machine(),
        address,
        Credentials::new(id, &KEY, Some(HERE)),
    )
    .await;
    let found = async { while nodes[0].report_of(&back).await.is_err() {} };
    timeout(SOON, found).await.unwrap();
}

#[tokio::test]
async fn stopping_node_answers_calls_in_progress() {
    let nodes = RpcNode::cluster(2).await;
    nodes[1]
        .fake
        .lets
        .forget_permits(tokio::sync::Semaphore::MAX_PERMITS);
    let peers = nodes[0].peers.clone();
    let to = nodes[1].id;
    let store = tokio::spawn(async move {
        peers
            .store(to, StoreRole::Owned, EPOCH, vec![record(1)], SOON)
            .await
    });
    nodes[1].fake.until(|fake| fake.messages() == 1).await;
    nodes[1].stop.send_replace(true);
    nodes[1].fake.lets.add_permits(1);
    assert!(store.await.unwrap().is_ok());
}

#[tokio::test]
async fn too_many_concurrent_calls_are_refused() {
    let nodes = RpcNode::cluster(2).await;
    let mut calls = JoinSet::new();
    for _ in 0..200 {
        let peers = nodes[0].peers.clone();
        let to = nodes[1].id;
        calls.spawn(async move { peers.propose(to, command(b"never"), SOON).await });
    }
    let sent_away = calls.join_next().await.unwrap().unwrap();
    assert!(
        matches!(sent_away, Err(CallError::Overloaded { .. })),
        "{sent_away:?}"
    );
}

/// Runs `call`, and cancels it after yielding to other tasks `turns` times.
async fn give_up_after(turns: usize, call: impl Future) {
    let turns = async {
        for _ in 0..turns {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        biased;
        _ = call => {}
        () = turns => {}
    }
}

#[tokio::test]
async fn cancelled_calls_do_not_end_other_calls() {
    const GIVEN_UP: usize = 3_000;
    let nodes = RpcNode::cluster(2).await;
    let peers = nodes[0].peers.clone();
    let to = nodes[1].id;
    let waits = tokio::spawn(async move { peers.propose(to, command(b"never"), SOON * 10).await });
    // Cancel calls at every stage, so that many responses arrive after their call was cancelled.
    for call in 0..GIVEN_UP {
        give_up_after(call % 40, Box::pin(nodes[0].report_of(&nodes[1]))).await;
    }
    assert!(nodes[0].report_of(&nodes[1]).await.is_ok());
    assert!(!waits.is_finished(), "{:?}", waits.await);
}

#[derive(Debug)]
struct AlwaysFails(CallFate);

impl RpcFaults for AlwaysFails {
    fn fate(&self, _: SocketAddr, _: &'static str) -> CallFate {
        self.0
    }
}

#[tokio::test]
async fn messages_are_lost_and_duplicated_as_the_fault_hook_says() {
    let receiver = RpcNode::start(2, &KEY, Some(HERE)).await;
    for (fate, arrived, answered) in [
        (CallFate::Deliver, 1, true),
        (CallFate::LoseRequest, 0, false),
        (CallFate::LoseAnswer, 1, false),
        (CallFate::Duplicate, 2, true),
    ] {
        let world = World {
            rpc_faults: Arc::new(AlwaysFails(fate)),
            ..World::machine()
        };
        let credentials = Credentials::new(NodeId(1), &KEY, Some(HERE));
        let sender = RpcNode::start_in(world, ([127, 0, 0, 1], 0).into(), credentials).await;
        sender.knows(&receiver);
        receiver.fake.stores.lock().unwrap().clear();
        let deadline = if answered { SOON } else { AWHILE };
        let stored = sender
            .peers
            .store(
                receiver.id,
                StoreRole::Owned,
                EPOCH,
                vec![record(1)],
                deadline,
            )
            .await;
        assert_eq!(
            (receiver.fake.messages(), stored.is_ok()),
            (arrived, answered),
            "{fate:?}"
        );
    }
}
