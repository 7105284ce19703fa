//! Reports: how this node does, and how all nodes do, for operators.
//!
//! It only reports, and decides nothing.

use crate::control::ControlPlane;
use crate::membership::LocalNode;
use crate::membership::judgement::to_wire_finding;
use crate::membership::reachability::MembershipView;
use crate::metrics::CopyFigures;
use ::cluster::anti_entropy::drain_state::DrainState;
use ::cluster::findings::Code;
use ::cluster::{NodeId, control};
use api::database::{
    Addresses, ClusterSettings, Member, NodeFigures, NodeState, NodeView, Shortfall, Speaks,
};
use futures_util::future::join_all;
use model::Stamp;
use proto::{HomeHints, NodeReport};
use std::sync::Arc;
use std::time::Duration;

/// How long a node may take to send its report.
const REPORT_DEADLINE: Duration = Duration::from_millis(500);
/// The version of this release.
const RELEASE: &str = env!("CARGO_PKG_VERSION");

impl LocalNode {
    /// This node's report, for the others.
    pub(crate) fn report(&self) -> NodeReport {
        let counts = self.store.reader().counts();
        let homes_owned = self
            .table()
            .map_or(0, |table| count(table.homes_of(self.id)));
        let raft = self.control().as_ref().map(ControlPlane::metrics);
        let (shortfalls, lags) = self.shortfalls_and_lags();
        let homes_fit = self.table().map_or(0, |table| {
            count(self.eligible_homes(table.homes_of(self.id)).into_iter())
        });
        NodeReport {
            node: self.id.0,
            generation: self.generation.0,
            release: RELEASE.to_owned(),
            wall_ms: self.clock.wall_ms(),
            uptime_ms: self.now().0,
            epoch: self.epoch().0,
            leader: self.leader().map(|leader| leader.0),
            term: raft.as_ref().map_or(0, |raft| raft.term),
            applied: raft
                .as_ref()
                .and_then(|raft| raft.applied_index)
                .unwrap_or(0),
            problems: self
                .trouble()
                .map(|(_, why)| why)
                .into_iter()
                .chain(self.clock_trouble())
                .collect(),
            homes_owned,
            homes_fit,
            records: counts.records(),
            hints: self.hint_counts(),
            shortfalls,
            lags,
            taken: self.taken(),
            homes_stray: self.count_former_homes(),
            can_leave: self.health.drain_state() == DrainState::Ready,
            findings: Some(
                self.own_findings()
                    .into_iter()
                    .map(to_wire_finding)
                    .collect(),
            ),
            used: self.observer.own_key_use(self.now()),
        }
    }

    /// The figures about this node's copies, for its metrics.
    pub(crate) fn copies_now(&self, own: &NodeReport) -> CopyFigures {
        CopyFigures {
            lag_ms: own
                .lags
                .iter()
                .map(|lag| (NodeId(lag.node).to_string(), lag.lag_ms))
                .collect(),
            under_replicated: own.shortfalls.iter().map(|home| home.records).sum(),
            stable_age_ms: self.stable_age_ms(),
            clock_offset_ms: self.clock_offset_ms(),
            hints: own.hints.iter().map(|home| home.hints).sum(),
            is_leader: self.leader() == Some(self.id),
        }
    }

    /// The cluster as this node knows it.
    pub(crate) fn described(&self) -> api::database::Cluster {
        let state = self.control_state();
        let members = state
            .members()
            .into_iter()
            .flatten()
            .map(|(node, member)| self.member(*node, member));
        api::database::Cluster {
            cluster_id: state.cluster().map(|cluster| cluster.to_string()),
            epoch: self.epoch().0,
            leader: self.leader().map(|leader| leader.to_string()),
            active_version: state.active_version().map(|version| version.0),
            members: members.collect(),
            settings: ClusterSettings {
                replication_factor: state
                    .settings()
                    .map_or(1, |settings| settings.replication_factor.get()),
                tiers_open: self.standing(Stamp::MAX).tiers_open,
                agents_open: !self.standing(Stamp::MAX).admission.is_closed,
            },
            moves: self.moves(),
            candidates: self.waiting_nodes(),
        }
    }

    /// The state of every node. A node that does not answer in time is listed without figures.
    pub(crate) async fn nodes(self: &Arc<Self>) -> Vec<NodeView> {
        let state = self.control_state();
        let ask = state
            .members()
            .into_iter()
            .flatten()
            .map(|(node, member)| async move {
                let report = if *node == self.id {
                    Ok(self.report())
                } else {
                    self.peers.report(*node, REPORT_DEADLINE).await
                };
                (*node, member, report.ok())
            });
        let reports = join_all(ask).await;
        let lags = || {
            reports
                .iter()
                .filter_map(|(.., report)| report.as_ref())
                .flat_map(|report| &report.lags)
        };
        // The other nodes report how far a node is behind.
        let lag_of = |node: NodeId| {
            lags()
                .filter(|lag| lag.node == node.0)
                .map(|lag| lag.lag_ms)
                .max()
                .unwrap_or(0)
        };
        let views = reports.iter().map(|(node, member, report)| async {
            let figures = report.as_ref().map(|report| figures(report, lag_of(*node)));
            #[cfg(feature = "next")]
            let figures = match figures {
                Some(figures) => Some(self.with_log_version(*node, figures).await),
                None => None,
            };
            NodeView {
                member: self.member(*node, member),
                state: self.state_of(*node),
                figures,
            }
        });
        join_all(views).await
    }

    /// The same figures, with the log version, which needs a call of its own.
    #[cfg(feature = "next")]
    async fn with_log_version(&self, node: NodeId, figures: NodeFigures) -> NodeFigures {
        let version = self.log_version_of(node, REPORT_DEADLINE).await;
        NodeFigures {
            log_version: version.map(|version| version.0),
            ..figures
        }
    }

    /// Whether a node is alive.
    fn state_of(&self, node: NodeId) -> NodeState {
        let view = self.view.borrow();
        if node == self.id || view.alive.contains_key(&node) {
            NodeState::Alive
        } else if view.down.contains(&node) {
            NodeState::Down
        } else {
            NodeState::Unknown
        }
    }

    fn member(&self, node: NodeId, member: &control::ClusterMember) -> Member {
        Member {
            node_id: node.to_string(),
            addresses: Addresses {
                client: Some(member.api.to_string()),
                rpc: Some(member.rpc.to_string()),
                gossip: Some(member.gossip.to_string()),
            },
            zone: (!member.zone.is_empty()).then(|| member.zone.clone()),
            homes: self.table().map_or(0, |table| count(table.homes_of(node))),
            is_draining: self
                .control_state()
                .draining()
                .any(|draining| draining == node),
            speaks: Speaks {
                min: member.versions.min.0,
                max: member.versions.max.0,
            },
        }
    }

    /// How many hints this node holds, by home.
    pub(crate) fn hint_counts(&self) -> Vec<HomeHints> {
        let hints = self.store.reader().hints_by_home();
        hints
            .into_iter()
            .map(|(home, hints)| HomeHints { home, hints })
            .collect()
    }

    /// What keeps this node from serving as a part of the cluster, if anything does.
    pub(crate) fn trouble(&self) -> Option<(Code, String)> {
        let removed = self.removed().map(|why| (Code::Removed, why));
        let barred = || self.barred().map(|why| (Code::ReplacementDue, why));
        let out_of_service = || self.out_of_service().map(|why| (Code::SettingWrong, why));
        let cut_off = || self.cut_off().map(|why| (Code::CutOff, why));
        let out_of_service = removed.or_else(barred).or_else(out_of_service);
        if let Some(wrong) = out_of_service
            .or_else(|| self.wrong_settings())
            .or_else(cut_off)
        {
            return Some(wrong);
        }
        let MembershipView {
            trouble, misfit, ..
        } = MembershipView::clone(&self.view.borrow());
        if self.table().is_some() {
            // If it finds no other node for another reason, it may still answer.
            return misfit
                .filter(|_| !self.has_all_alone())
                .map(|why| (Code::SettingWrong, why));
        }
        let founding = self.founding_trouble();
        let waiting = || {
            (
                Code::NotFounded,
                "not founded yet; waiting for the other nodes".to_owned(),
            )
        };
        let (code, founding) = founding.unwrap_or_else(waiting);
        Some((
            code,
            [Some(founding), trouble]
                .into_iter()
                .flatten()
                .collect::<Vec<_>>()
                .join("; "),
        ))
    }

    /// Whether this node is the only member and has records. Other nodes that try to join it with a
    /// key or a cluster of their own are then no reason to refuse its clients.
    fn has_all_alone(&self) -> bool {
        self.is_alone() && self.store.reader().counts().records() > 0
    }

    /// The nodes that try in vain to join this one, if it is the only member.
    pub(crate) fn strangers(&self) -> Option<(Code, String)> {
        let misfit = self.view.borrow().misfit.clone();
        misfit
            .filter(|_| self.has_all_alone())
            .map(|why| (Code::Strangers, why))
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
        #[cfg(feature = "next")]
        log_version: None,
    }
}

/// Whether a node knows that it can read what its index names. If not, a count by the index is only
/// a lower bound.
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

fn count<T>(homes: impl Iterator<Item = T>) -> u16 {
    u16::try_from(homes.count()).unwrap_or(u16::MAX)
}
