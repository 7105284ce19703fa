//! Control states for tests.

use super::{
    ClusterMember, ClusterSettings, CommandOutcome, ControlCommand, ControlState, TimedRuling,
    VersionRange,
};
use crate::id::{NodeId, NodeKey};
use model::lens::LensVersion;

/// Founds a cluster of the nodes 1, 2, …, one per letter of `zones`; the letter is the node's zone.
pub(crate) fn founded(zones: &str, copies: u8) -> ControlState {
    let nodes = (1..).map(NodeId).zip(zones.chars());
    let members = nodes.map(|(id, zone)| (id, member(id, zone))).collect();
    let replication_factor = copies.try_into().unwrap();
    let mut found = ControlCommand::found(members, ClusterSettings { replication_factor }).unwrap();
    if let ControlCommand::Found { rulings, .. } = &mut found {
        *rulings = TimedRuling::founded(VersionRange::SHIPPED.min, LensVersion::V5);
    }
    let mut state = ControlState::default();
    assert_eq!(state.apply(&found), CommandOutcome::Changed);
    state
}

/// A cluster of three in which node 4 has just replaced node 3.
pub(super) fn replaced() -> ControlState {
    let mut state = founded("aaa", 2);
    state.apply(&ControlCommand::Replace {
        old: NodeId(3),
        node: NodeId(4),
        member: member(NodeId(4), 'a'),
    });
    state
}

/// Takes the next step of the moves and drains. Returns whether there was one.
pub(super) fn advance(state: &mut ControlState) -> bool {
    let all = state.members().unwrap().keys().copied().collect();
    let next = state
        .next(&crate::placement::homes().collect(), &all, &all)
        .unwrap();
    next.is_some_and(|command| state.apply(&command) == CommandOutcome::Changed)
}

pub(super) fn member(NodeId(id): NodeId, zone: char) -> ClusterMember {
    let at = ([10, 0, 0, 1], 1).into();
    let mut key = [0; 32];
    key[..8].copy_from_slice(&id.to_be_bytes());
    ClusterMember {
        key: NodeKey(key),
        rpc: at,
        gossip: at,
        api: at,
        zone: zone.into(),
        versions: VersionRange::SHIPPED,
    }
}
