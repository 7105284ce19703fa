//! The cluster and each of its members, as the admin API shows them.

use crate::status::{StatusReporter, count, lag_ms_of};
use ::cluster::findings::Code;
use ::cluster::timing::REPORT_DEADLINE;
use ::cluster::zones::Durability;
use ::cluster::{NodeId, control};
use api_types::admin::{
    AckScope, Addresses, ClusterSettings, Member, NodeFigures, NodeState, NodeView, Shortfall,
    Speaks,
};
use futures_util::future::join_all;
use model::Stamp;
use proto::NodeReport;

impl StatusReporter {
    /// The cluster as this node knows it.
    pub(crate) fn described(&self) -> api_types::admin::Cluster {
        let state = self.node.control_state();
        let members =
            (self.listed_members(&state)).map(|(node, member)| self.member(*node, member));
        let standing = self.node.standing(Stamp::MAX);
        let policy = state.ack_policy();
        api_types::admin::Cluster {
            cluster_id: state.cluster().map(|cluster| cluster.to_string()),
            epoch: self.node.epoch().0,
            leader: self.consensus.leader().map(|leader| leader.to_string()),
            active_version: state.active_version().map(|version| version.0),
            members: members.collect(),
            settings: ClusterSettings {
                replication_factor: state
                    .settings()
                    .map_or(1, |settings| settings.replication_factor.get()),
                tiers_open: standing.tiers_open,
                agents_open: !standing.admission.is_closed,
                default_lens: standing.lenses.default_lens.as_str().to_owned(),
                lens_version: standing.lenses.version.number(),
                ack: match policy.durability {
                    Durability::Nodes | Durability::PreferZones => AckScope::Nodes,
                    Durability::Zones => AckScope::Zones,
                    Durability::Local => AckScope::Local,
                },
                ack_copies: policy.copies,
                zone_lag_max_s: policy.zone_lag_max_s,
            },
            survives: self.survives(),
            moves: self.consensus.moves(),
            candidates: self.consensus.waiting_nodes(),
        }
    }

    /// The state of every node. A node that does not answer in time is listed without figures.
    pub(crate) async fn nodes(&self) -> Vec<NodeView> {
        let state = self.node.control_state();
        let ask = self
            .listed_members(&state)
            .map(|(node, member)| async move {
                let report = if *node == self.node.id {
                    Ok(self.report())
                } else {
                    self.node.peers.report(*node, REPORT_DEADLINE).await
                };
                // Store the report, so that findings do not contradict these figures.
                if let Ok(report) = &report {
                    let is_remote = self.node.zones().topology.is_remote(*node);
                    self.node
                        .reports
                        .note(*node, report.clone(), is_remote, self.node.now());
                }
                (*node, member, report.ok())
            });
        let reports = join_all(ask).await;
        let answered = || reports.iter().filter_map(|(.., report)| report.as_ref());
        let views = reports.iter().map(|(node, member, report)| {
            let lag_ms = lag_ms_of(*node, answered());
            let own_version = self.node.version().filter(|_| *node == self.node.id);
            let figures = report.as_ref().map(|report| NodeFigures {
                log_version: own_version.map(|version| version.0),
                ..figures(report, lag_ms)
            });
            NodeView {
                member: self.member(*node, member),
                state: self.state_of(*node),
                figures,
            }
        });
        views.collect()
    }

    /// The members of `state`, without this node if it was removed. The leader sends a removed node
    /// no more entries, so that node's own state may show it as a draining member for ever.
    fn listed_members<'a>(
        &self,
        state: &'a control::ControlState,
    ) -> impl Iterator<Item = (&'a NodeId, &'a control::ClusterMember)> + use<'a> {
        let removed = self.node.removed().map(|_| self.node.id);
        let members = state.members().into_iter().flatten();
        members.filter(move |(node, _)| Some(**node) != removed)
    }

    /// The state of `node`, by gossip and by calls.
    fn state_of(&self, node: NodeId) -> NodeState {
        let view = self.node.view.borrow();
        if node == self.node.id || view.alive.contains_key(&node) {
            NodeState::Alive
        } else if view.is_out_of_reach(node) {
            NodeState::Suspect
        } else if view.down.contains(&node) {
            NodeState::Down
        } else {
            NodeState::Unknown
        }
    }

    fn member(&self, node: NodeId, member: &control::ClusterMember) -> Member {
        Member {
            node_id: node.to_string(),
            name: self.node.control_state().name_of(node).map(str::to_owned),
            addresses: Addresses {
                client: Some(member.api.to_string()),
                rpc: Some(member.rpc.to_string()),
                gossip: Some(member.gossip.to_string()),
            },
            zone: (!member.zone.is_empty()).then(|| member.zone.clone()),
            homes: self
                .node
                .table()
                .map_or(0, |table| count(table.homes_of(node))),
            is_voter: self.consensus.voters().contains(&node),
            is_draining: self
                .node
                .control_state()
                .draining()
                .any(|draining| draining == node),
            speaks: Speaks {
                min: member.versions.min.0,
                max: member.versions.max.0,
            },
        }
    }
}

fn figures(report: &NodeReport, replication_lag_ms: u64) -> NodeFigures {
    NodeFigures {
        version: report.release.clone(),
        replication_lag_ms,
        hints_pending: report.hints.iter().map(|home| home.hints).sum(),
        under_replicated: Shortfall {
            records: report.shortfalls.iter().map(|home| home.records).sum(),
            is_exact: report.shortfalls.iter().all(|home| home.exact) && has_looked(report),
        },
        log_version: None,
        started_at: report.generation,
        makes_backups: report.makes_backups,
    }
}

/// Whether a node reports no doubt that all its indexed records are readable. Otherwise a count
/// based on its index is only a lower bound.
fn has_looked(report: &NodeReport) -> bool {
    const DOUBTS: [Code; 3] = [
        Code::RecordsDamaged,
        Code::IndexUnchecked,
        Code::IndexRebuilding,
    ];
    report
        .findings
        .iter()
        .flatten()
        .all(|finding| DOUBTS.iter().all(|doubt| finding.code != doubt.as_str()))
}
