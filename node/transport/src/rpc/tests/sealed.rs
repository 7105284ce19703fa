//! Tests of mutual TLS: nodes are identified by their keys, and non-members are refused.

use super::node::{HERE, KEY, RpcNode, SOON, greeting, record};
use crate::identity::NodeSecret;
use crate::rpc::{CallError, Credentials, NodeCertificate};
use cluster::membership::ClusterKey;
use cluster::{ClusterId, NodeId, NodeKey};
use host::clock::{NodeClock, SystemClock};
use node_world::World;
use proto::{
    BequeathReply, BequeathRequest, Bytes, GreetRequest, NodeGreeting, RaftKind, RaftRequest,
    SalvagedRecords,
};
use std::path::Path;
use std::sync::Arc;
use storage::disk::MemoryDisk;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// The first bytes of an HTTP/2 client.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
/// More handshakes than may run at once.
const CROWD: usize = 70;

fn identity(secret: u8) -> NodeSecret {
    let data = Path::new("/data");
    NodeSecret::load_or_create(&MemoryDisk::new(), data, &data.join("wal"), [secret; 32]).unwrap()
}

fn key(secret: u8) -> NodeKey {
    identity(secret).node_key()
}

/// The credentials of node `name`, with the certificate of node `certificate`, which may be another
/// one.
fn credentials(
    name: u8,
    certificate: u8,
    key_of_cluster: &ClusterKey,
    cluster: ClusterId,
) -> Credentials {
    let clock: Arc<dyn NodeClock> = Arc::new(SystemClock::start());
    let certificate = NodeCertificate::of(&identity(certificate), &clock).unwrap();
    Credentials::new(key(name).node(), key_of_cluster, Some(cluster)).sealed(certificate)
}

async fn listening(secret: u8, credentials: Credentials) -> RpcNode {
    RpcNode::start_as(
        key(secret),
        World::machine(),
        ([127, 0, 0, 1], 0).into(),
        credentials,
    )
    .await
}

/// Starts a TLS node that accepts the nodes with the secrets in `members` as members.
async fn sealed(secret: u8, members: &[u8]) -> RpcNode {
    let node = listening(secret, credentials(secret, secret, &KEY, HERE)).await;
    takes(&node, members);
    node
}

fn takes(node: &RpcNode, members: &[u8]) {
    let keys = members.iter().map(|secret| key(*secret));
    node.fake
        .credentials
        .set_members(keys.map(|key| (key.node(), key)).collect());
}

async fn greet(from: &RpcNode, secret: u8, to: &RpcNode) -> Result<NodeId, CallError> {
    let greeting = NodeGreeting {
        key: key(secret).0,
        ..greeting(from.id, from.address)
    };
    let reply = from
        .peers
        .greet(
            to.address,
            GreetRequest {
                greeting,
                call_back: false,
            },
            SOON,
        )
        .await?;
    Ok(NodeId(reply.greeting.node))
}

/// Checks that a call was refused with this text.
fn refused<T: std::fmt::Debug>(answer: Result<T, CallError>, text: &str) {
    let Err(CallError::Refused(why)) = answer else {
        panic!("{answer:?}")
    };
    assert!(why.contains(text), "{why}");
}

#[tokio::test]
async fn members_call_each_other_and_greet() {
    let a = sealed(1, &[1, 2]).await;
    let b = sealed(2, &[1, 2]).await;
    a.knows(&b);
    b.knows(&a);
    assert_eq!(a.report_of(&b).await.unwrap().leader, Some(a.id.0));
    assert_eq!(b.report_of(&a).await.unwrap().leader, Some(b.id.0));
    assert_eq!(greet(&a, 1, &b).await, Ok(b.id));
}

#[tokio::test]
async fn caller_without_tls_gets_not_a_byte_of_http() {
    let a = sealed(1, &[1, 2]).await;
    let plain = listening(2, Credentials::new(key(2).node(), &KEY, Some(HERE))).await;
    plain.knows(&a);
    let answer = plain.report_of(&a).await;
    assert!(
        matches!(answer, Err(CallError::Unreachable(_))),
        "{answer:?}"
    );
    assert!(matches!(
        greet(&plain, 2, &a).await,
        Err(CallError::Unreachable(_))
    ));
    let mut stream = TcpStream::connect(a.address).await.unwrap();
    stream.write_all(PREFACE).await.unwrap();
    let mut said = Vec::new();
    stream.read_to_end(&mut said).await.ok(); // the end may come as a reset
    assert!(
        said.is_empty() || said[0] == 21,
        "an alert of TLS at most: {said:?}"
    );
    assert!(a.turned_away("failed") >= 3);
    // A member also refuses to call a node without TLS.
    a.knows(&plain);
    assert!(matches!(
        a.report_of(&plain).await,
        Err(CallError::Unreachable(_))
    ));
}

#[tokio::test]
async fn stranger_with_the_cluster_key_may_only_greet() {
    let a = sealed(1, &[1, 2]).await;
    let stranger = sealed(3, &[1, 2, 3]).await;
    stranger.knows(&a);
    assert_eq!(greet(&stranger, 3, &a).await, Ok(a.id));
    refused(
        stranger.report_of(&a).await,
        "is not a member of this cluster",
    );
    let without = listening(4, credentials(4, 4, &ClusterKey([1; 32]), HERE)).await;
    without.knows(&a);
    takes(&without, &[1]);
    assert_eq!(without.report_of(&a).await, Err(CallError::WrongKey));
    assert_eq!(greet(&without, 4, &a).await, Err(CallError::WrongKey));
}

#[tokio::test]
async fn stranger_may_send_only_short_messages() {
    let a = sealed(1, &[1, 2]).await;
    let b = sealed(2, &[1, 2]).await;
    b.knows(&a);
    let long = || {
        let payload = Bytes::from(vec![7; 5_000]);
        b.peers.raft(
            a.id,
            RaftRequest {
                kind: RaftKind::Append,
                payload,
            },
            SOON,
        )
    };
    assert!(long().await.is_ok());
    takes(&a, &[1]);
    let answer = long().await;
    assert!(matches!(answer, Err(CallError::Malformed(_))), "{answer:?}");
    takes(&a, &[1, 2]);
    assert!(long().await.is_ok(), "on the same connection");
}

#[tokio::test]
async fn node_of_another_cluster_is_refused_whatever_its_key() {
    let a = sealed(1, &[1, 2]).await;
    let elsewhere = ClusterId([8; 16]);
    for key_of_cluster in [KEY, ClusterKey([1; 32])] {
        let neighbour = listening(3, credentials(3, 3, &key_of_cluster, elsewhere)).await;
        neighbour.knows(&a);
        takes(&neighbour, &[1, 3]);
        let expected = if key_of_cluster == KEY {
            CallError::WrongCluster { theirs: Some(HERE) }
        } else {
            CallError::WrongKey
        };
        assert_eq!(neighbour.report_of(&a).await, Err(expected.clone()));
        assert_eq!(greet(&neighbour, 3, &a).await, Err(expected));
    }
}

#[tokio::test]
async fn node_cannot_use_the_id_of_a_member() {
    let a = sealed(1, &[1, 2, 3]).await;
    let liar = listening(2, credentials(2, 3, &KEY, HERE)).await;
    takes(&liar, &[1, 2, 3]);
    liar.knows(&a);
    refused(liar.report_of(&a).await, "the certificate belongs to node");
    // The impostor is also rejected when it receives a call meant for the member.
    a.knows(&liar);
    let answer = a.report_of(&liar).await;
    assert!(
        matches!(
            &answer,
            Err(CallError::Unreachable(why)) if why.contains(&key(3).node().to_string())
        ),
        "{answer:?}"
    );
    let answer = greet(&a, 1, &liar).await;
    assert_eq!(
        answer,
        Err(CallError::WrongNode {
            theirs: key(2).node()
        })
    );
}

#[tokio::test]
async fn removed_member_is_refused_on_open_connections_too() {
    let a = sealed(1, &[1, 2]).await;
    let b = sealed(2, &[1, 2]).await;
    b.knows(&a);
    assert!(b.report_of(&a).await.is_ok());
    takes(&a, &[1]);
    refused(b.report_of(&a).await, "it was removed, or has not joined");
    takes(&a, &[1, 2]);
    assert!(b.report_of(&a).await.is_ok());
}

#[tokio::test]
async fn removed_node_may_only_hand_over_its_records() {
    let a = sealed(1, &[1]).await;
    let b = sealed(2, &[1, 2]).await;
    b.knows(&a);
    let salvage = |count: usize| {
        let records = vec![record(7); count];
        BequeathRequest {
            home: records[0].home,
            what: SalvagedRecords::Records(records),
        }
    };
    refused(
        b.peers.bequeath(a.id, salvage(1), SOON).await,
        "was not removed from this cluster",
    );
    a.fake.credentials.set_removed([b.id].into());
    let many = salvage(200); // far more than a stranger may send
    assert_eq!(
        b.peers.bequeath(a.id, many, SOON).await,
        Ok(BequeathReply {
            safe: vec![true; 200]
        })
    );
    refused(b.report_of(&a).await, "it was removed, or has not joined");
    // Neither a member nor an unknown node is treated as a removed node.
    let member = sealed(3, &[1, 3]).await;
    let stranger = sealed(4, &[1, 4]).await;
    takes(&a, &[1, 3]);
    for node in [member, stranger] {
        node.knows(&a);
        refused(
            node.peers.bequeath(a.id, salvage(1), SOON).await,
            "was not removed from this cluster",
        );
    }
}

#[tokio::test]
async fn other_key_with_the_id_of_a_member_is_refused() {
    let a = sealed(1, &[1, 2]).await;
    let b = sealed(2, &[1, 2]).await;
    let mut other = key(2);
    other.0[31] ^= 1;
    a.fake
        .credentials
        .set_members([(key(1).node(), key(1)), (key(2).node(), other)].into());
    a.knows(&b);
    b.knows(&a);
    refused(b.report_of(&a).await, "is not a member of this cluster");
    assert!(matches!(
        a.report_of(&b).await,
        Err(CallError::Unreachable(_))
    ));
}

#[tokio::test]
async fn silent_connections_keep_members_out_only_until_their_handshakes_time_out() {
    let a = sealed(1, &[1, 2]).await;
    let b = sealed(2, &[1, 2]).await;
    let mut silent = Vec::new();
    for _ in 0..CROWD {
        silent.push(TcpStream::connect(a.address).await.unwrap());
    }
    while a.turned_away("crowded") == 0 {
        tokio::task::yield_now().await;
    }
    b.knows(&a);
    while b.report_of(&a).await.is_err() {}
    drop(silent);
}
