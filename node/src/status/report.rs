//! This node's report about itself, for other members and for its metrics.

use crate::metrics::CopyFigures;
use crate::status::findings::to_wire_finding;
use crate::status::{StatusReporter, count};
use ::cluster::NodeId;
use ::cluster::anti_entropy::drain_state::DrainState;
use node_raft::ControlPlane;
use proto::{HomeHints, NodeReport};

impl StatusReporter {
    /// Builds the status report that this node sends to the other members.
    pub(crate) fn report(&self) -> NodeReport {
        let counts = self.node.store.reader().counts();
        let homes_owned = self
            .node
            .table()
            .map_or(0, |table| count(table.homes_of(self.node.id)));
        let raft = self.consensus.control().as_ref().map(ControlPlane::metrics);
        let (shortfalls, lags) = self.replica.shortfalls_and_lags();
        let homes_fit = self.node.table().map_or(0, |table| {
            count(
                self.replica
                    .eligible_homes(table.homes_of(self.node.id))
                    .into_iter(),
            )
        });
        NodeReport {
            node: self.node.id.0,
            generation: self.node.generation().0,
            release: crate::release::VERSION.to_owned(),
            wall_ms: self.node.clock.wall_ms(),
            uptime_ms: self.node.now().0,
            epoch: self.node.epoch().0,
            leader: self.consensus.leader().map(|leader| leader.0),
            term: raft.as_ref().map_or(0, |raft| raft.term),
            applied: raft
                .as_ref()
                .and_then(|raft| raft.applied_index)
                .unwrap_or(0),
            problems: self
                .trouble()
                .map(|(_, why)| why)
                .into_iter()
                .chain(self.node.clock_trouble())
                .collect(),
            homes_owned,
            homes_fit,
            records: counts.records(),
            hints: self.hint_counts(),
            shortfalls,
            lags,
            taken: self.replica.taken(),
            homes_stray: self.replica.count_former_homes(),
            can_leave: self.replica.health.drain_state() == DrainState::Ready,
            findings: Some(
                self.own_findings()
                    .into_iter()
                    .map(to_wire_finding)
                    .collect(),
            ),
            used: self.access.own_key_use(self.node.now()),
            loss: self.node.own_loss().map(|own| own.loss.clone()),
            makes_backups: Some(self.node.settings.makes_backups),
            backup_at_ms: *host::lock(&self.node.store.state.backup_changed_at_ms),
        }
    }

    /// The figures about this node's copies, for its metrics.
    pub(super) fn copies_now(&self, own: &NodeReport) -> CopyFigures {
        CopyFigures {
            lag_ms: own
                .lags
                .iter()
                .map(|lag| (NodeId(lag.node).to_string(), lag.lag_ms))
                .collect(),
            under_replicated: own.shortfalls.iter().map(|home| home.records).sum(),
            stable_age_ms: self.replica.stable_age_ms(),
            clock_offset_ms: self.node.clock_offset_ms(),
            hints: own.hints.iter().map(|home| home.hints).sum(),
            is_leader: self.consensus.leader() == Some(self.node.id),
        }
    }

    /// How many hints this node holds, by partition.
    pub(super) fn hint_counts(&self) -> Vec<HomeHints> {
        let hints = self.node.store.reader().hints_by_home();
        hints
            .into_iter()
            .map(|(home, hints)| HomeHints { home, hints })
            .collect()
    }
}
