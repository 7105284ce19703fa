//! Settings and circumstances that keep this node from working as a member of its cluster.

use crate::membership::LocalNode;
use crate::membership::clocks::CLOCK_WORD_MS_MAX;
use crate::membership::handshake::standing;
use ::cluster::findings::Code;
use ::cluster::founding::FoundingState;
use ::cluster::{Millis, NodeId};
use host::lock;
use proto::NodeGreeting;
use std::net::SocketAddr;

/// The configuration problems that this node has detected.
#[derive(Debug, Default)]
pub(super) struct SetupTrouble {
    /// The finding that explains why the founding is blocked.
    founding: Option<(Code, String)>,
    /// Why other nodes cannot reach this one at its advertised address.
    unreachable: Option<String>,
    /// The address of another process with this node's id, and when it was seen.
    duplicate: Option<(SocketAddr, Millis)>,
    /// The versions that other nodes accept, if most of those asked refused this node, and when.
    pub(super) foreign: Option<((u32, u32), Millis)>,
}

impl LocalNode {
    /// Sets or clears the reason why the founding is blocked.
    pub(crate) fn set_founding_trouble(&self, trouble: Option<(Code, String)>) {
        lock(&self.setup_trouble).founding = trouble;
    }

    /// Returns the reason why the founding is blocked, as a finding code and message.
    pub(crate) fn founding_trouble(&self) -> Option<(Code, String)> {
        lock(&self.setup_trouble).founding.clone()
    }

    /// Sets why other nodes cannot reach this one, if they cannot.
    pub(crate) fn set_unreachable(&self, why: Option<String>) {
        lock(&self.setup_trouble).unreachable = why;
    }

    /// Notes that another process has this node's id.
    pub(crate) fn note_duplicate(&self, address: SocketAddr) {
        lock(&self.setup_trouble).duplicate = Some((address, self.now()));
    }

    /// Describes a misconfiguration that keeps this node from working as a member, naming the
    /// setting.
    pub(crate) fn wrong_settings(&self) -> Option<(Code, String)> {
        let is_where_known = self.is_where_known(); // if so, the other process has to stop
        let noticed = lock(&self.setup_trouble);
        let now = self.now();
        let duplicate = noticed
            .duplicate
            .filter(|(_, at)| !is_where_known && (now - *at).0 <= CLOCK_WORD_MS_MAX)
            .map(|(address, _)| {
                format!(
                    "data_dir: another node, at {address}, has this node's id {}; give one of \
                     them a folder of its own",
                    self.id
                )
            });
        let duplicate = duplicate.map(|why| (Code::DuplicateId, why));
        let unreachable = noticed.unreachable.clone();
        let unreachable = || {
            unreachable.map(|why| {
                format!(
                    "advertise_host: other nodes do not reach {}: {why}",
                    self.info.rpc()
                )
            })
        };
        drop(noticed);
        let wrong = || {
            unreachable()
                .or_else(|| self.other_cluster())
                .or_else(|| self.refused_by_others())
        };
        duplicate.or_else(|| wrong().map(|why| (Code::SettingWrong, why)))
    }

    /// Describes a peer whose cluster differs from the configured `cluster.id`, if there is one.
    pub(super) fn other_cluster(&self) -> Option<String> {
        let wanted = self.settings.cluster_id?;
        let neighbours = lock(&self.greetings);
        let in_another = |(node, greeting): (&NodeId, &NodeGreeting)| match standing(greeting) {
            FoundingState::Founded(cluster) if cluster != wanted => Some(format!(
                "cluster.id: node {node} is in cluster {cluster}, but this node is configured for \
                 {wanted}"
            )),
            FoundingState::Founded(_)
            | FoundingState::Fresh { .. }
            | FoundingState::Promised(_) => None,
        };
        neighbours.iter().find_map(in_another)
    }
}
