//! Admin responses that describe the cluster, its nodes, and the status of one node.

use super::{
    Addresses, Candidate, Cluster, ClusterSettings, Member, NodeFigures, NodeState, NodeStatus,
    NodeView, PendingMoves, ReportedFinding, ServedHomes, Shortfall, Speaks, SurvivedFailures,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The cluster as this node's control plane knows it.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = ClusterShape)]
pub struct ClusterReport {
    /// The cluster's permanent id; null until the cluster is founded.
    #[schema(pattern = "^[0-9a-f]{32}$")]
    pub cluster_id: Option<String>,
    /// The epoch of the placement table in use; 0 before the first.
    pub epoch: u64,
    /// The leader of the control plane, if this node knows one; reads and writes continue without a
    /// leader.
    pub leader: Option<String>,
    /// The active version of formats and protocol; null until the cluster is founded.
    pub active_version: Option<u16>,
    /// How many nodes store each record: the replication factor, or the number of nodes if that is
    /// smaller.
    pub copies: u8,
    /// The members of the cluster, ascending by name.
    pub members: Vec<Member>,
    /// The cluster-wide settings.
    pub settings: ClusterSettings,
    /// The progress of rebalancing.
    pub moves: PendingMoves,
    /// Nodes that are waiting to join, ascending by name.
    pub candidates: Vec<Candidate>,
}

impl From<Cluster> for ClusterReport {
    fn from(cluster: Cluster) -> Self {
        Self {
            copies: copies(&cluster),
            cluster_id: cluster.cluster_id,
            epoch: cluster.epoch,
            leader: cluster.leader,
            active_version: cluster.active_version,
            members: cluster.members,
            settings: cluster.settings,
            moves: cluster.moves,
            candidates: cluster.candidates,
        }
    }
}

/// How many copies there are of a record.
fn copies(cluster: &Cluster) -> u8 {
    u8::try_from(cluster.members.len())
        .unwrap_or(u8::MAX)
        .min(cluster.settings.replication_factor)
}

/// Every node of the cluster.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = NodesShape)]
pub struct NodeReports {
    /// The nodes, ascending by name.
    pub nodes: Vec<NodeReport>,
}

impl NodeReports {
    /// Builds the reports. `own` is the id of the queried node, and `leader` is the leader's id.
    pub fn new(nodes: Vec<NodeView>, own: &str, leader: Option<&str>) -> Self {
        let shape = |view: NodeView| {
            let is_self = view.member.node_id == own;
            let is_leader = leader == Some(&view.member.node_id);
            NodeReport::new(view, is_self, is_leader)
        };
        Self {
            nodes: nodes.into_iter().map(shape).collect(),
        }
    }
}

/// The status of one node. Figures that only the node itself can report are null if it did not
/// answer.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = NodeShape)]
pub struct NodeReport {
    /// The node's permanent id, 16 hex digits.
    #[schema(examples("3b6a27bcceb6a42d"))]
    pub node_id: String,
    /// The node's roster name, which survives the loss of its disk. Only with automatic membership.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub name: Option<String>,
    /// Whether the node is alive, according to gossip.
    pub state: NodeState,
    /// Whether this is the queried node.
    pub is_self: bool,
    /// Whether the node leads the control plane.
    pub is_leader: bool,
    /// The node's addresses.
    pub addresses: Addresses,
    /// The node's zone; null if it has none.
    pub zone: Option<String>,
    /// How many partitions the node owns, including the global one.
    #[schema(maximum = 257)]
    pub homes: u16,
    /// Whether the node is handing over its partitions, after which it is removed.
    #[serde(default)]
    #[schema(required = true)]
    pub is_draining: bool,
    /// Whether the node votes in the control plane.
    #[serde(default)]
    #[schema(required = true)]
    pub is_voter: bool,
    /// The versions of formats and protocol that the node supports, as reported when it started.
    pub speaks: Speaks,
    /// The node's software version.
    pub version: Option<String>,
    /// The node's longest lag behind the other owners of its partitions.
    pub replication_lag_seconds: Option<f64>,
    /// The number of hints: records held for other nodes until they are delivered.
    pub hints_pending: Option<u64>,
    /// Records not yet on all their owners, in the partitions that this node counts.
    pub under_replicated: Option<Shortfall>,
    /// The format version of the node's log; only for the queried node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log_version: Option<u16>,
    /// When the node started, as its `/v1/health` says. Absent if it did not answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started_at: Option<u64>,
}

impl NodeReport {
    fn new(view: NodeView, is_self: bool, is_leader: bool) -> Self {
        let NodeView {
            member,
            state,
            figures,
        } = view;
        let Member {
            node_id,
            name,
            addresses,
            zone,
            homes,
            is_draining,
            is_voter,
            speaks,
        } = member;
        let lag = |figures: &NodeFigures| {
            std::time::Duration::from_millis(figures.replication_lag_ms).as_secs_f64()
        };
        Self {
            node_id,
            name,
            state,
            is_self,
            is_leader,
            addresses,
            zone,
            homes,
            is_draining,
            is_voter,
            speaks,
            replication_lag_seconds: figures.as_ref().map(lag),
            hints_pending: figures.as_ref().map(|figures| figures.hints_pending),
            under_replicated: figures.as_ref().map(|figures| figures.under_replicated),
            log_version: figures.as_ref().and_then(|figures| figures.log_version),
            started_at: figures.as_ref().map(|figures| figures.started_at),
            version: figures.map(|figures| figures.version),
        }
    }
}

/// Statistics of this node, and a summary of its cluster.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = StatusShape)]
pub struct StatusReport {
    /// The status of this node.
    #[serde(flatten)]
    pub node: NodeStatus,
    /// A summary of the cluster; null if this node cannot provide one now.
    pub cluster: Option<ClusterGlance>,
    /// Problems of the cluster and its nodes, the worst first; empty if everything was checked and
    /// is healthy.
    // `None` only in responses from a release without findings.
    #[schema(value_type = Vec<ReportedFinding>)]
    pub findings: Option<Vec<ReportedFinding>>,
    /// How many partitions are available to clients; null until the cluster is founded.
    pub works: Option<ServedHomes>,
}

/// A summary of a cluster.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Glance)]
pub struct ClusterGlance {
    /// The cluster's permanent id; null until the cluster is founded.
    pub cluster_id: Option<String>,
    /// The epoch of the placement table in use.
    pub epoch: u64,
    /// The node that leads the control plane, if this node knows one.
    pub leader: Option<String>,
    /// The active version of formats and protocol; null until the cluster is founded.
    pub active_version: Option<u16>,
    /// How many nodes belong to the cluster.
    pub nodes: usize,
    /// How many nodes are up.
    pub nodes_up: usize,
    /// How many nodes store each record.
    pub copies: u8,
    /// How many nodes should store each record.
    pub replication_factor: u8,
    /// Records that nodes hold for other nodes, summed over the nodes that reported.
    pub hints_pending: u64,
    /// Records not yet on all their owners.
    pub under_replicated: Shortfall,
    /// Whether requests need no key, so that any client that reaches a node may do anything.
    // `None` only in responses from a release without keys.
    #[schema(value_type = bool)]
    pub is_open: Option<bool>,
    /// The failures that the cluster can survive; omitted if this node cannot tell.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub survives: Option<SurvivedFailures>,
    /// Whether the findings leave out the backups, because only nodes of an earlier release may
    /// make any, and those do not report on them. Omitted if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub are_backups_unchecked: bool,
}

impl ClusterGlance {
    /// Summarises `cluster` and its `nodes`.
    pub fn of(cluster: Cluster, nodes: &[NodeView], is_open: bool) -> Self {
        let figures = || nodes.iter().filter_map(|node| node.figures.as_ref());
        let any_says = |makes_backups| figures().any(|it| it.makes_backups == makes_backups);
        Self {
            are_backups_unchecked: any_says(None) && !any_says(Some(true)),
            copies: copies(&cluster),
            replication_factor: cluster.settings.replication_factor,
            cluster_id: cluster.cluster_id,
            epoch: cluster.epoch,
            leader: cluster.leader,
            active_version: cluster.active_version,
            nodes: cluster.members.len(),
            nodes_up: nodes
                .iter()
                .filter(|node| node.state == NodeState::Alive)
                .count(),
            hints_pending: figures()
                .fold(0, |sum, figures| sum.saturating_add(figures.hints_pending)),
            under_replicated: Shortfall::of(nodes),
            is_open: Some(is_open),
            survives: cluster.survives,
        }
    }
}
