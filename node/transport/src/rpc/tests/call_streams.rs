//! Stores that share a stream, once format version 4 is active, behave like separate calls.

use super::node::{AWHILE, EPOCH, HERE, KEY, RpcNode, SOON, record};
use crate::rpc::{CallError, Credentials};
use cluster::TableEpoch;
use cluster::control::LIFELONG_SINCE;
use model::{Stamp, StoreRole};
use node_world::World;
use proto::StoreVerdict;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;

async fn pair() -> (RpcNode, RpcNode) {
    let [caller, peer] = RpcNode::cluster(2).await.try_into().unwrap();
    caller.fake.credentials.activate(LIFELONG_SINCE);
    (caller, peer)
}

/// Stores one record, and returns its verdict.
async fn store(
    caller: &RpcNode,
    peer: &RpcNode,
    number: u8,
    deadline: Duration,
) -> Result<StoreVerdict, CallError> {
    let records = vec![record(number)];
    let stored = (caller.peers).store(peer.id, StoreRole::Owned, EPOCH, records, deadline);
    Ok(stored.await?.verdicts.remove(0))
}

fn created(number: u64) -> Result<StoreVerdict, CallError> {
    Ok(StoreVerdict::Created(Stamp::from_bits(number)))
}

#[tokio::test]
async fn a_call_after_one_that_timed_out_gets_its_own_response() {
    let (caller, peer) = pair().await;
    assert_eq!(store(&caller, &peer, 1, SOON).await, created(1));
    peer.fake.lets.forget_permits(Semaphore::MAX_PERMITS);
    let late = store(&caller, &peer, 2, AWHILE).await;
    assert_eq!(late, Err(CallError::Deadline));
    peer.fake.lets.add_permits(9);
    assert_eq!(store(&caller, &peer, 3, SOON).await, created(3));
}

#[tokio::test]
async fn each_call_on_a_stream_is_admitted_again() {
    let (caller, peer) = pair().await;
    assert_eq!(store(&caller, &peer, 1, SOON).await, created(1));
    peer.learn(3);
    let theirs = TableEpoch(3);
    let stale = store(&caller, &peer, 2, SOON).await;
    assert_eq!(stale, Err(CallError::StaleEpoch { theirs }));
    assert_eq!(peer.fake.messages(), 1);
}

#[tokio::test]
async fn an_idle_stream_neither_keeps_a_peer_from_stopping_nor_fails_a_later_call() {
    let (caller, mut peer) = pair().await;
    assert_eq!(store(&caller, &peer, 1, SOON).await, created(1));
    peer.stop.send_replace(true);
    timeout(SOON, &mut peer.serving).await.unwrap().unwrap();
    let credentials = Credentials::new(peer.id, &KEY, Some(HERE));
    let back = RpcNode::start_in(World::machine(), peer.address, credentials).await;
    let found = async { while caller.report_of(&back).await.is_err() {} };
    timeout(SOON, found).await.unwrap();
    assert_eq!(store(&caller, &back, 2, SOON).await, created(2));
}
