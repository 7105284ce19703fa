//! Greetings: nodes exchange their addresses, versions, clocks and founding states.
//!
//! This module only exchanges the data. The founding logic acts on a node's state, and the findings
//! on its clock and address.

use crate::gossip::AdvertisedAddresses;
use crate::membership::LocalNode;
use ::cluster::founding::{FoundingList, FoundingState};
use ::cluster::timing::{GREETING_DEADLINE, ROUND_TRIP_MAX, ROUND_TRIPS_OF_A_CALL};
use ::cluster::{ClusterId, Millis, NodeId};
use host::lock;
use model::lens::LensVersion;
use proto::{CallBack, GreetedMembership, NodeGreeting};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Maximum number of nodes whose greetings are remembered.
const NEIGHBOURS_MAX: usize = 1_024;

/// The details that a node announces in its greetings.
#[derive(Debug)]
pub(crate) struct NodeInfo {
    /// Where others reach this node. It may change at run time.
    pub(crate) addresses: watch::Sender<AdvertisedAddresses>,
    /// The zone of this node: nodes in one zone may fail together.
    pub(crate) zone: String,
    /// The name that this node keeps across disks; empty unless its membership is automatic.
    pub(crate) name: String,
}

impl NodeInfo {
    /// Creates the node's details with its initial addresses.
    pub(crate) fn new(addresses: AdvertisedAddresses, zone: String, name: String) -> Self {
        Self {
            addresses: watch::channel(addresses).0,
            zone,
            name,
        }
    }

    /// The address for calls from other nodes.
    pub(crate) fn rpc(&self) -> SocketAddr {
        self.addresses.borrow().rpc
    }
}

/// A handshake message (greeting) received from another node.
#[derive(Clone, Debug)]
pub(crate) struct ReceivedGreeting {
    pub(crate) from: NodeId,
    pub(crate) greeting: NodeGreeting,
    /// Whether the greeting's sender regards this node as a member of its cluster, as removed, or
    /// as neither.
    pub(crate) membership: GreetedMembership,
    /// When the greeting was sent, estimated on this node's wall clock by subtracting the transit
    /// time.
    pub(crate) wall_ms: u64,
}

impl LocalNode {
    /// Builds this node's handshake message: its addresses, versions, clock and founding state.
    pub(crate) fn greeting(&self) -> NodeGreeting {
        let AdvertisedAddresses {
            clients,
            rpc,
            gossip,
        } = *self.info.addresses.borrow();
        NodeGreeting {
            node: self.id.0,
            generation: self.generation.0,
            standing: to_wire(&self.founding.borrow()),
            protocol_min: u32::from(self.speaks.min.0),
            protocol_max: u32::from(self.speaks.max.0),
            wall_ms: self.clock.wall_ms(),
            epoch: self.epoch().0,
            rpc,
            gossip,
            clients,
            zone: self.info.zone.clone(),
            release: crate::release::VERSION.to_owned(),
            key: self.key.0,
            lens_version: LensVersion::NEWEST.number(),
            name: self.info.name.clone(),
        }
    }

    /// Records the greeting of a calling node.
    pub(crate) fn note_greeting(&self, from: NodeId, greeting: &NodeGreeting) {
        let greeting = greeting.clone();
        let membership = GreetedMembership::None;
        let Millis(distance_ms) = self.peers.round_trip(from).distance();
        let on_the_way_ms = distance_ms * ROUND_TRIPS_OF_A_CALL - distance_ms / 2;
        self.take(ReceivedGreeting {
            from,
            greeting,
            membership,
            wall_ms: self.clock.wall_ms().saturating_sub(on_the_way_ms),
        });
    }

    /// Greets the node at an address, and records the greeting in its response.
    pub(crate) async fn handshake(
        &self,
        address: SocketAddr,
        call_back: bool,
    ) -> Result<proto::GreetReply, node_transport::rpc::CallError> {
        let began = self.now();
        let round_trips = ROUND_TRIPS_OF_A_CALL * (1 + u64::from(call_back));
        let deadline = self.greeting_deadline(address, round_trips);
        let request = proto::GreetRequest {
            greeting: self.greeting(),
            call_back,
        };
        let reply = self.peers.greet(address, request, deadline).await?;
        let round_trip = Millis((self.now() - began).0 / round_trips);
        let wall_ms = self.clock.wall_ms().saturating_sub(round_trip.0 / 2);
        let from = NodeId(reply.greeting.node);
        self.peers.guess_round_trip(from, round_trip.into());
        let greeting = reply.greeting.clone();
        self.take(ReceivedGreeting {
            from,
            greeting,
            membership: reply.membership,
            wall_ms,
        });
        Ok(reply)
    }

    /// Returns the timeout for a greeting. Greetings precede all other calls, so an unknown address
    /// is assumed to be as far away as possible.
    fn greeting_deadline(&self, address: SocketAddr, round_trips: u64) -> Duration {
        let distance = match self.peers.round_trip_to(address) {
            Some(measured) => measured.distance(),
            None if address == self.info.rpc() => Millis(0),
            None => ROUND_TRIP_MAX,
        };
        GREETING_DEADLINE + Duration::from(distance * round_trips)
    }

    /// Notes a greeting. If it comes from another process with this node's own id, operators are
    /// told.
    fn take(&self, received: ReceivedGreeting) {
        if received.from == self.id {
            // Two processes that started at once may have the same generation, but never the same
            // address.
            if received.greeting.generation != self.generation.0
                || received.greeting.rpc != self.info.rpc()
            {
                let address = received.greeting.rpc;
                tracing::error!(
                    %address,
                    "another machine has this node's id, so it runs on a copy of this data_dir"
                );
                self.note_duplicate(address);
            }
            return;
        }
        let mut neighbours = lock(&self.greetings);
        if neighbours.len() < NEIGHBOURS_MAX || neighbours.contains_key(&received.from) {
            neighbours.insert(received.from, received.greeting.clone());
        }
        self.received.try_send(received).ok(); // queue full: it will be greeted again
    }

    /// Returns whether `node` is a member of this cluster, was removed from it, or neither.
    pub(crate) fn membership(&self, node: NodeId) -> GreetedMembership {
        let state = self.control_state();
        if state
            .members()
            .is_some_and(|members| members.contains_key(&node))
        {
            GreetedMembership::Member
        } else if state.was_removed(node) {
            GreetedMembership::Removed
        } else {
            GreetedMembership::None
        }
    }

    /// The greetings of live nodes that belong to no cluster yet, ascending.
    pub(crate) fn candidates(&self) -> Vec<NodeGreeting> {
        let members = self.member_ids();
        let view = Arc::clone(&self.view.borrow());
        let waits = |(node, greeting): &(&NodeId, &NodeGreeting)| {
            matches!(greeting.standing, proto::NodeStanding::Fresh { .. })
                && view.alive.contains_key(node)
                && !members.contains(node)
        };
        let neighbours = lock(&self.greetings);
        let waiting = neighbours.iter().filter(waits);
        waiting.map(|(_, greeting)| greeting.clone()).collect()
    }

    /// Whether neither this node nor any node whose greeting it has belongs to a cluster or has
    /// promised to found one.
    pub(crate) fn knows_no_cluster(&self) -> bool {
        let is_fresh = |state: &FoundingState| matches!(state, FoundingState::Fresh { .. });
        let neighbours = lock(&self.greetings);
        is_fresh(&self.founding.borrow()) && neighbours.values().all(|it| is_fresh(&standing(it)))
    }

    /// Returns the last handshake message received from `node`, if any.
    pub(crate) fn neighbour(&self, node: NodeId) -> Option<NodeGreeting> {
        lock(&self.greetings).get(&node).cloned()
    }

    /// Checks whether a node answers at the address that it advertises.
    pub(crate) async fn call_back(&self, greeting: &NodeGreeting) -> CallBack {
        let request = proto::GreetRequest {
            greeting: self.greeting(),
            call_back: false,
        };
        match self
            .peers
            .greet(
                greeting.rpc,
                request,
                self.greeting_deadline(greeting.rpc, ROUND_TRIPS_OF_A_CALL),
            )
            .await
        {
            Ok(reply) if reply.greeting.node == greeting.node => CallBack::Yes,
            Ok(reply) => CallBack::No(format!(
                "node {} answers there",
                NodeId(reply.greeting.node)
            )),
            Err(error) => CallBack::No(error.to_string()),
        }
    }
}

fn to_wire(standing: &FoundingState) -> proto::NodeStanding {
    match standing {
        FoundingState::Fresh { expect } => proto::NodeStanding::Fresh {
            expect: u32::try_from(*expect).unwrap_or(u32::MAX),
        },
        FoundingState::Promised(list) => {
            proto::NodeStanding::Promised(list.nodes().map(|node| node.0).collect())
        }
        FoundingState::Founded(cluster) => proto::NodeStanding::Founded(cluster.0),
    }
}

/// The founding state of a node, by its greeting.
pub(crate) fn standing(greeting: &NodeGreeting) -> FoundingState {
    match &greeting.standing {
        proto::NodeStanding::Fresh { expect } => FoundingState::Fresh {
            expect: usize::try_from(*expect).unwrap_or(usize::MAX),
        },
        proto::NodeStanding::Promised(nodes) => FoundingState::Promised(FoundingList::new(
            nodes.iter().copied().map(NodeId).collect(),
        )),
        proto::NodeStanding::Founded(cluster) => FoundingState::Founded(ClusterId(*cluster)),
    }
}
