//! Tests with nodes that gossip over loopback sockets.

use super::{AdvertisedAddresses, GossipHandle, GossipView, GossipWatch};
use crate::metrics::NodeMetrics;
use crate::settings::{SeedAddresses, SettingSources};
use cluster::membership::{ClusterKey, MemberIdentity, Membership, Settings};
use cluster::{ClusterId, Millis, NodeGeneration, NodeId};
use node_world::{DatagramSocket, World};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

const SOON: Duration = Duration::from_secs(30);

struct GossipNode {
    gossip: GossipHandle,
    metrics: NodeMetrics,
    address: SocketAddr,
    moves: watch::Sender<AdvertisedAddresses>,
}

async fn socket(world: &World) -> (Arc<dyn DatagramSocket>, SocketAddr) {
    let socket = world
        .network
        .datagrams(([127, 0, 0, 1], 0).into())
        .await
        .unwrap();
    let address = socket.local_address().unwrap();
    (socket, address)
}

fn seeds(addresses: &[SocketAddr]) -> SeedAddresses {
    if addresses.is_empty() {
        return SeedAddresses::default();
    }
    let list = addresses
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(",");
    let flags = vec![("seeds", list), ("cluster_key_file", "/key".to_owned())];
    SettingSources {
        flags,
        ..SettingSources::default()
    }
    .load()
    .unwrap()
    .settings
    .seeds
}

async fn node(id: u64, key: u8, known: &[SocketAddr]) -> GossipNode {
    let world = World::machine();
    let (socket, address) = socket(&world).await;
    let own = MemberIdentity {
        id: NodeId(id),
        generation: NodeGeneration(1),
        gossip: address,
        rpc: address,
        api: address,
    };
    let now = Millis(u64::try_from(world.clock.monotonic().as_millis()).unwrap());
    let fast = Settings {
        announce_period: Millis(100),
        ..Settings::default()
    };
    let seed = [u8::try_from(id).unwrap(); 32];
    let membership = Membership::new(
        own,
        fast,
        &(&ClusterKey([key; 32])).into(),
        None,
        &seed,
        now,
    )
    .unwrap();
    let metrics = NodeMetrics::new().unwrap();
    let (moves, own) = watch::channel(AdvertisedAddresses {
        clients: address,
        rpc: address,
        gossip: address,
    });
    let known = GossipWatch {
        seeds: seeds(known),
        control: watch::channel(Arc::default()).1,
        own,
    };
    let gossip = GossipHandle::start(&world, socket, membership, known, &metrics);
    GossipNode {
        gossip,
        metrics,
        address,
        moves,
    }
}

impl GossipNode {
    /// Waits until the view fulfils `is_so`, and returns it.
    async fn until(&self, is_so: impl Fn(&GossipView) -> bool) -> GossipView {
        let mut view = self.gossip.view();
        let view = timeout(SOON, view.wait_for(is_so)).await;
        view.expect("it takes too long").expect("it runs").clone()
    }
}

#[tokio::test]
async fn nodes_find_each_other_through_one_seed_and_notice_a_departure() {
    let first = node(1, 7, &[]).await;
    let second = node(2, 7, &[first.address]).await;
    let third = node(3, 7, &[first.address, third_party()]).await;
    for node in [&first, &second, &third] {
        let view = node.until(|view| view.alive.len() == 2).await;
        assert!(view.sees_quorum([1, 2, 3].map(NodeId)) && view.trouble().is_none());
    }
    assert!(
        first
            .metrics
            .text()
            .contains("stemedb_members{state=\"alive\"} 2")
    );
    drop(third);
    for node in [&first, &second] {
        let view = node.until(|view| view.down.contains(&NodeId(3))).await;
        assert!(!view.is_alive(NodeId(3)) && view.sees_quorum([1, 2, 3].map(NodeId)));
    }
    assert!(
        second
            .metrics
            .text()
            .contains("stemedb_members{state=\"down\"} 1")
    );
}

/// An address at which no node listens.
fn third_party() -> SocketAddr {
    ([127, 0, 0, 1], 9).into()
}

#[tokio::test]
async fn new_address_of_a_node_reaches_its_peers() {
    let first = node(1, 7, &[]).await;
    let second = node(2, 7, &[first.address]).await;
    first.until(|view| view.is_alive(NodeId(2))).await;
    second
        .moves
        .send_modify(|addresses| addresses.rpc = third_party());
    first
        .until(|view| {
            view.alive
                .get(&NodeId(2))
                .is_some_and(|second| second.rpc == third_party())
        })
        .await;
}

#[tokio::test]
async fn node_without_peers_reports_packets_under_another_key() {
    let first = node(1, 7, &[third_party()]).await;
    let view = first.until(|view| view.alive.is_empty()).await;
    let trouble = view.trouble().unwrap();
    let expected =
        "no answer from the seeds 127.0.0.1:9: if they run, compare cluster_key_file with theirs";
    assert!(
        trouble.starts_with(expected) && trouble.contains("advertise_host"),
        "{trouble}"
    );
    assert_eq!(view.misfit(), None, "silence may be nobody's fault");
    let second = node(2, 8, &[first.address]).await;
    let view = first.until(|view| !view.refused.is_empty()).await;
    let trouble = view.trouble().unwrap();
    assert!(
        trouble.contains("packets sealed with another cluster key, the last from 127.0.0.1:"),
        "{trouble}"
    );
    assert!(trouble.contains("cluster_key_file"), "{trouble}");
    assert!(
        first
            .metrics
            .text()
            .contains("stemedb_gossip_refused_total{reason=\"other_key\"}")
    );
    assert!(second.gossip.view().borrow().alive.is_empty());
}

#[test]
fn loopback_addresses_with_remote_seeds_are_reported_with_their_settings() {
    let trouble = |seeds: &str| {
        let flags = vec![
            ("seeds", seeds.to_owned()),
            ("cluster_key_file", "/key".to_owned()),
        ];
        let seeds = SettingSources {
            flags,
            ..SettingSources::default()
        }
        .load()
        .unwrap()
        .settings
        .seeds;
        let own = MemberIdentity {
            id: NodeId(1),
            generation: NodeGeneration(1),
            gossip: third_party(),
            rpc: third_party(),
            api: third_party(),
        };
        let key = &(&ClusterKey([7; 32])).into();
        let membership =
            Membership::new(own, Settings::default(), key, None, &[1; 32], Millis(0)).unwrap();
        GossipView::of(&membership, &seeds).trouble().unwrap()
    };
    let elsewhere = trouble("localhost:1,db-1:18183");
    let here = trouble("localhost:1,127.0.0.9:1");
    assert!(
        elsewhere.contains("only this machine reaches; set gossip_addr and rpc_addr"),
        "{elsewhere}"
    );
    assert!(!here.contains("gossip_addr"), "{here}");
}

#[tokio::test]
async fn node_without_peers_reports_packets_of_another_cluster() {
    let first = node(1, 7, &[third_party()]).await;
    first.gossip.join(ClusterId([1; 16])).await;
    let second = node(2, 7, &[first.address]).await;
    second.gossip.join(ClusterId([2; 16])).await;
    let view = first
        .until(|view| {
            view.trouble()
                .is_some_and(|why| why.contains("another cluster"))
        })
        .await;
    assert!(view.alive.is_empty());
}
