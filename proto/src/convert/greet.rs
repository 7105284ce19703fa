//! The greeting, in which a node identifies itself.

use super::headed;
use crate::field::{ascending, clipped, fixed, node, required, within};
use crate::limits::{HOST_BYTES_MAX, NAME_BYTES_MAX, NODES_MAX, TEXT_BYTES_MAX};
use crate::malformed::{FieldFault, MalformedMessage};
use crate::{Message, MessageHeader, wire};
use std::net::{IpAddr, SocketAddr};

/// A node's progress in founding or joining a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeStanding {
    /// The node has no cluster, and has not promised to found one.
    Fresh {
        /// Number of founders that the node expects, including itself; 0 if it only joins.
        expect: u32,
    },
    /// The node has promised to found a cluster with exactly these nodes: ascending, distinct, and
    /// including itself.
    Promised(Vec<u64>),
    /// The node is a member of this cluster.
    Founded([u8; 16]),
}

/// A node's identity, addresses and versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeGreeting {
    /// The node's id, never 0.
    pub node: u64,
    /// Identifies this run of the node: the wall-clock time of its start, in milliseconds.
    pub generation: u64,
    /// The node's progress in founding or joining a cluster.
    pub standing: NodeStanding,
    /// The oldest protocol version that the node supports.
    pub protocol_min: u32,
    /// The newest protocol version that the node supports.
    pub protocol_max: u32,
    /// The node's wall clock, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
    /// The epoch of the node's newest placement table; 0 if it has none.
    pub epoch: u64,
    /// The node's address for calls from other nodes.
    pub rpc: SocketAddr,
    /// The node's address for gossip.
    pub gossip: SocketAddr,
    /// The node's address for clients.
    pub clients: SocketAddr,
    /// The node's zone, at most 64 bytes; empty if it has none.
    pub zone: String,
    /// The node's software release, for display; at most 64 bytes.
    pub release: String,
    /// The node's public key, of which its id is a prefix. Decoding checks only the length.
    pub key: [u8; 32],
    /// The newest lens version that the node supports; 0 from releases before lens version 5.
    pub lens_version: u32,
    /// The node's name, which survives the replacement of its disk. At most 253 bytes; empty unless
    /// its membership is automatic.
    pub name: String,
}

/// Asks a node for its identity, and gives that of the caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GreetRequest {
    /// The caller's identity.
    pub greeting: NodeGreeting,
    /// Asks the receiver to call the sender at its `rpc` address and to say whether that worked.
    pub call_back: bool,
}

/// The result of calling back the sender of a greeting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallBack {
    /// The sender of the greeting did not ask to be called back.
    NotAsked,
    /// The responder reached the sender of the greeting by calling it back.
    Yes,
    /// The call back failed, for this human-readable reason.
    No(String),
}

/// The caller's membership in the responder's cluster, as far as the responder knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GreetedMembership {
    /// The caller is not a member, or the responder has no cluster.
    None,
    /// The caller is a member.
    Member,
    /// The caller was permanently removed from the cluster.
    Removed,
}

/// The response to a greeting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GreetReply {
    /// The responder's identity.
    pub greeting: NodeGreeting,
    /// Whether the responder could call the caller back.
    pub reachable: CallBack,
    /// The caller's membership, as the responder sees it.
    pub membership: GreetedMembership,
}

impl Message for GreetRequest {
    headed!(GreetRequest);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        let greeting = Some(self.greeting.into_wire());
        wire::GreetRequest {
            header: header.into_wire(),
            greeting,
            call_back: self.call_back,
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        let greeting = NodeGreeting::from_wire(required(wire.greeting, "greeting")?)?;
        Ok(Self {
            greeting,
            call_back: wire.call_back,
        })
    }
}

impl Message for GreetReply {
    headed!(GreetReply);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        let (reachable, reason) = match self.reachable {
            CallBack::NotAsked => (wire::Reachable::NotAsked, String::new()),
            CallBack::Yes => (wire::Reachable::Yes, String::new()),
            CallBack::No(reason) => (wire::Reachable::No, clipped(reason, TEXT_BYTES_MAX)),
        };
        let membership = match self.membership {
            GreetedMembership::None => wire::Membership::None,
            GreetedMembership::Member => wire::Membership::Member,
            GreetedMembership::Removed => wire::Membership::Removed,
        };
        wire::GreetReply {
            header: header.into_wire(),
            greeting: Some(self.greeting.into_wire()),
            reachable: reachable.into(),
            reason,
            membership: membership.into(),
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        within(wire.reason.len(), TEXT_BYTES_MAX, "reason")?;
        let reachable = match wire::Reachable::try_from(wire.reachable) {
            Ok(wire::Reachable::NotAsked) => CallBack::NotAsked,
            Ok(wire::Reachable::Yes) => CallBack::Yes,
            Ok(wire::Reachable::No) => CallBack::No(wire.reason),
            Err(_) => return Err(FieldFault::Missing.of("reachable")),
        };
        let membership = match wire::Membership::try_from(wire.membership) {
            Ok(wire::Membership::None) => GreetedMembership::None,
            Ok(wire::Membership::Member) => GreetedMembership::Member,
            Ok(wire::Membership::Removed) => GreetedMembership::Removed,
            Err(_) => return Err(FieldFault::Missing.of("membership")),
        };
        Ok(Self {
            greeting: NodeGreeting::from_wire(required(wire.greeting, "greeting")?)?,
            reachable,
            membership,
        })
    }
}

impl NodeGreeting {
    fn into_wire(self) -> wire::Greeting {
        wire::Greeting {
            node: self.node,
            generation: self.generation,
            standing: Some(self.standing.into_wire()),
            protocol_min: self.protocol_min,
            protocol_max: self.protocol_max,
            wall_ms: self.wall_ms,
            epoch: self.epoch,
            rpc: put_address(self.rpc),
            gossip: put_address(self.gossip),
            clients: put_address(self.clients),
            zone: clipped(self.zone, NAME_BYTES_MAX),
            release: clipped(self.release, NAME_BYTES_MAX),
            key: self.key.to_vec(),
            lens_version: self.lens_version,
            name: clipped(self.name, HOST_BYTES_MAX),
        }
    }

    fn from_wire(wire: wire::Greeting) -> Result<Self, MalformedMessage> {
        within(wire.zone.len(), NAME_BYTES_MAX, "greeting.zone")?;
        within(wire.release.len(), NAME_BYTES_MAX, "greeting.release")?;
        within(wire.name.len(), HOST_BYTES_MAX, "greeting.name")?;
        if wire.protocol_min > wire.protocol_max {
            return Err(FieldFault::OutOfRange.of("greeting.protocol_min"));
        }
        Ok(Self {
            node: node(wire.node, "greeting.node")?,
            generation: wire.generation,
            standing: NodeStanding::from_wire(wire.standing)?,
            protocol_min: wire.protocol_min,
            protocol_max: wire.protocol_max,
            wall_ms: wire.wall_ms,
            epoch: wire.epoch,
            rpc: address(wire.rpc, "greeting.rpc")?,
            gossip: address(wire.gossip, "greeting.gossip")?,
            clients: address(wire.clients, "greeting.clients")?,
            zone: wire.zone,
            release: wire.release,
            key: fixed(&wire.key, "greeting.key")?,
            lens_version: wire.lens_version,
            name: wire.name,
        })
    }
}

impl NodeStanding {
    fn into_wire(self) -> wire::Standing {
        let standing = match self {
            Self::Fresh { expect } => wire::standing::Standing::Fresh(wire::Fresh { expect }),
            Self::Promised(nodes) => wire::standing::Standing::Promised(wire::Promised { nodes }),
            Self::Founded(cluster) => wire::standing::Standing::Founded(wire::Founded {
                cluster: cluster.to_vec(),
            }),
        };
        wire::Standing {
            standing: Some(standing),
        }
    }

    fn from_wire(wire: Option<wire::Standing>) -> Result<Self, MalformedMessage> {
        match required(wire.and_then(|wire| wire.standing), "standing")? {
            wire::standing::Standing::Fresh(wire::Fresh { expect }) => Ok(Self::Fresh { expect }),
            wire::standing::Standing::Promised(wire::Promised { nodes }) => {
                let name = "promised.nodes";
                within(nodes.len(), NODES_MAX, name)?;
                nodes
                    .first()
                    .ok_or(FieldFault::Length(0).of(name))
                    .and_then(|first| node(*first, name))?;
                ascending(nodes.iter(), name)?;
                Ok(Self::Promised(nodes))
            }
            wire::standing::Standing::Founded(wire::Founded { cluster }) => {
                fixed(&cluster, "founded.cluster").map(Self::Founded)
            }
        }
    }
}

fn put_address(address: SocketAddr) -> Option<wire::Address> {
    let ip = match address.ip() {
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    Some(wire::Address {
        ip,
        port: u32::from(address.port()),
    })
}

fn address(
    wire: Option<wire::Address>,
    name: &'static str,
) -> Result<SocketAddr, MalformedMessage> {
    let wire::Address { ip, port } = required(wire, name)?;
    let ip = match ip.len() {
        4 => IpAddr::from(fixed::<4>(&ip, name)?),
        _ => IpAddr::from(fixed::<16>(&ip, name)?),
    };
    Ok(SocketAddr::new(
        ip,
        u16::try_from(port).or(Err(FieldFault::OutOfRange.of(name)))?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::laws::{self, refusal, sealed};
    use proptest::collection::btree_set;
    use proptest::prelude::*;

    fn addresses() -> impl Strategy<Value = SocketAddr> {
        let ip = prop_oneof![
            any::<[u8; 4]>().prop_map(IpAddr::from),
            any::<[u8; 16]>().prop_map(IpAddr::from)
        ];
        (ip, any::<u16>()).prop_map(SocketAddr::from)
    }

    fn standings() -> impl Strategy<Value = NodeStanding> {
        prop_oneof![
            any::<u32>().prop_map(|expect| NodeStanding::Fresh { expect }),
            btree_set(laws::nodes(), 1..6)
                .prop_map(|nodes| NodeStanding::Promised(nodes.into_iter().collect())),
            any::<[u8; 16]>().prop_map(NodeStanding::Founded),
        ]
    }

    fn greetings() -> impl Strategy<Value = NodeGreeting> {
        let numbers = (laws::nodes(), any::<u64>(), any::<u64>(), any::<u64>());
        let texts = ("[a-zé]{0,20}", "[0-9.]{0,10}", any::<[u8; 32]>());
        (
            numbers,
            standings(),
            (0..3_u32, 3..9_u32),
            (addresses(), addresses(), addresses()),
            texts,
        )
            .prop_map(
                |(numbers, standing, protocols, addresses, (zone, release, key))| NodeGreeting {
                    node: numbers.0,
                    generation: numbers.1,
                    wall_ms: numbers.2,
                    epoch: numbers.3,
                    standing,
                    protocol_min: protocols.0,
                    protocol_max: protocols.1,
                    rpc: addresses.0,
                    gossip: addresses.1,
                    clients: addresses.2,
                    name: zone.repeat(2),
                    zone,
                    release,
                    key,
                    lens_version: protocols.1,
                },
            )
    }

    #[test]
    fn the_laws_hold() {
        let requests = (greetings(), any::<bool>());
        laws::holds(requests.prop_map(|(greeting, call_back)| GreetRequest {
            greeting,
            call_back,
        }));
        let reachable = prop_oneof![
            Just(CallBack::NotAsked),
            Just(CallBack::Yes),
            ".{0,40}".prop_map(CallBack::No)
        ];
        let membership = prop_oneof![
            Just(GreetedMembership::None),
            Just(GreetedMembership::Member),
            Just(GreetedMembership::Removed)
        ];
        laws::holds((greetings(), reachable, membership).prop_map(
            |(greeting, reachable, membership)| GreetReply {
                greeting,
                reachable,
                membership,
            },
        ));
    }

    fn greeting() -> NodeGreeting {
        let here = SocketAddr::from(([127, 0, 0, 1], 1));
        NodeGreeting {
            node: 1,
            generation: 2,
            standing: NodeStanding::Promised(vec![1, 2]),
            protocol_min: 1,
            protocol_max: 1,
            wall_ms: 3,
            epoch: 0,
            rpc: here,
            gossip: here,
            clients: here,
            zone: String::new(),
            release: String::new(),
            key: [1; 32],
            lens_version: 5,
            name: String::new(),
        }
    }

    #[test]
    fn a_greeting_that_breaks_a_rule_is_refused_with_the_field() {
        let spoilt = |spoil: fn(&mut wire::Greeting)| {
            let mut wire = sealed(GreetRequest {
                greeting: greeting(),
                call_back: false,
            });
            wire.greeting.iter_mut().for_each(spoil);
            refusal::<GreetRequest>(wire)
        };
        let promised = |nodes| {
            let standing = wire::standing::Standing::Promised(wire::Promised { nodes });
            Some(wire::Standing {
                standing: Some(standing),
            })
        };
        assert_eq!(
            spoilt(|wire| wire.node = 0),
            FieldFault::OutOfRange.of("greeting.node")
        );
        assert_eq!(
            spoilt(|wire| wire.protocol_min = 2),
            FieldFault::OutOfRange.of("greeting.protocol_min")
        );
        assert_eq!(
            spoilt(|wire| wire.zone = "z".repeat(65)),
            FieldFault::TooLong(64, 65).of("greeting.zone")
        );
        assert_eq!(
            spoilt(|wire| wire.key = vec![1; 31]),
            FieldFault::Length(31).of("greeting.key")
        );
        assert_eq!(
            spoilt(|wire| wire.standing = None),
            FieldFault::Missing.of("standing")
        );
        assert_eq!(
            spoilt(|wire| wire.rpc = None),
            FieldFault::Missing.of("greeting.rpc")
        );
        let strange = |ip, port| Some(wire::Address { ip, port });
        assert_eq!(
            NodeStanding::from_wire(promised(vec![2, 1])),
            Err(FieldFault::Unordered.of("promised.nodes"))
        );
        assert_eq!(
            NodeStanding::from_wire(promised(vec![1, 1])),
            Err(FieldFault::Unordered.of("promised.nodes"))
        );
        assert_eq!(
            NodeStanding::from_wire(promised(vec![0, 1])),
            Err(FieldFault::OutOfRange.of("promised.nodes"))
        );
        assert_eq!(
            NodeStanding::from_wire(promised(vec![])),
            Err(FieldFault::Length(0).of("promised.nodes"))
        );
        assert_eq!(
            address(strange(vec![1; 5], 1), "rpc"),
            Err(FieldFault::Length(5).of("rpc"))
        );
        assert_eq!(
            address(strange(vec![1; 4], 65_536), "rpc"),
            Err(FieldFault::OutOfRange.of("rpc"))
        );
    }
}
