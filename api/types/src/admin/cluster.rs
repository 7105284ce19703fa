//! A node's view of its cluster: the members, the health of each, and the number of missing copies.

use super::{AckScope, PendingMoves};
use model::lens::LensSettings;
use serde::{Deserialize, Serialize};
use std::num::NonZeroU8;
use std::ops::RangeInclusive;
use utoipa::ToSchema;

/// The cluster as this node's control plane has it. No other node is asked for it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cluster {
    /// Its name, 32 hex digits; nothing before the founding.
    pub cluster_id: Option<String>,
    /// The epoch of the placement table in use; 0 before the first.
    pub epoch: u64,
    /// The leader of the control plane, if this node knows one. Reads and writes go on without.
    pub leader: Option<String>,
    /// The version of formats and protocol that is active; nothing before the founding.
    pub active_version: Option<u16>,
    /// The members of the cluster, ascending by name.
    pub members: Vec<Member>,
    /// The cluster-wide settings.
    pub settings: ClusterSettings,
    /// How far it is on its way to where these lead it.
    pub moves: PendingMoves,
    /// Nodes that are waiting to join, ascending by name.
    pub candidates: Vec<Candidate>,
    /// What it survives, if this node can tell.
    pub survives: Option<SurvivedFailures>,
}

/// The further failures that a cluster survives: it loses no acknowledged record, serves all reads
/// and writes, and can elect a leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SurvivedFailures {
    /// The same in words.
    #[schema(examples("any 2 nodes, or any 1 zone"))]
    pub summary: String,
    /// How many nodes may be lost, whichever they are.
    pub nodes: usize,
    /// How many zones may be lost instead: 0 or 1. With local acknowledgement, a zone takes its
    /// last writes with it.
    pub zones: usize,
    /// Why a cluster with several zones does not survive the loss of each; otherwise null.
    pub zone_risk: Option<String>,
    /// What removes that risk.
    pub remedy: Option<String>,
}

/// A new node that has the cluster key and has been discovered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Candidate {
    /// The id of the node.
    #[schema(examples("3b6a27bcceb6a42d"))]
    pub node_id: String,
    /// The node's addresses.
    pub addresses: Addresses,
    /// The node's zone; null if it has none.
    pub zone: Option<String>,
    /// The member that had these addresses, if any: a node that lost its disk comes back as a new
    /// node.
    pub in_place_of: Option<String>,
}

/// A node that belongs to the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Member {
    /// The node's permanent id, 16 hex digits.
    #[schema(examples("3b6a27bcceb6a42d"))]
    pub node_id: String,
    /// The name that it keeps across disks, if its membership is automatic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub name: Option<String>,
    /// The addresses that it advertises.
    pub addresses: Addresses,
    /// The node's zone; null if it has none.
    pub zone: Option<String>,
    /// How many partitions the placement table assigns to it, including the global one.
    #[schema(maximum = 257)]
    pub homes: u16,
    /// Whether it is handing over its partitions, after which it is removed.
    pub is_draining: bool,
    /// Whether it votes in the control plane.
    #[serde(default)]
    #[schema(required = true)]
    pub is_voter: bool,
    /// The versions of formats and protocol that it supports, as reported when it started.
    pub speaks: Speaks,
}

/// The range of versions of formats and protocol that a node supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Speaks {
    /// The oldest.
    #[schema(minimum = 1)]
    pub min: u16,
    /// The newest.
    #[schema(minimum = 1)]
    pub max: u16,
}

/// The versions of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    /// What it speaks.
    pub speaks: Speaks,
    /// What it goes by: writes, sends and takes. Nothing before there is a cluster.
    pub active: Option<u16>,
}

/// The addresses of a node; null where unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Addresses {
    /// For clients.
    #[schema(examples("10.0.0.7:18180"))]
    pub client: Option<String>,
    /// For messages between nodes.
    #[schema(examples("10.0.0.7:18182"))]
    pub rpc: Option<String>,
    /// For gossip.
    #[schema(examples("10.0.0.7:18183"))]
    pub gossip: Option<String>,
}

/// The numbers of copies that may be asked for. With one, a home that moves would have its records
/// on a former owner alone.
pub const REPLICATION_FACTORS: RangeInclusive<NonZeroU8> =
    NonZeroU8::new(2).expect("not 0")..=NonZeroU8::new(7).expect("not 0");

/// The bounds on a zone's lag that may be asked for, in seconds. A cut takes three to notice.
pub const ZONE_LAGS_S: RangeInclusive<u16> = 5..=3_600;

/// The cluster-wide settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterSettings {
    /// How many nodes should store each record; fewer do if the cluster is smaller.
    #[schema(minimum = 1)]
    pub replication_factor: u8,
    /// Whether claims of agents without a granted tier have the tier that they declare; otherwise
    /// they are anecdotal.
    pub tiers_open: bool,
    /// Whether all agents' records count; otherwise only those of admitted agents do.
    #[serde(default = "super::authorities::is_open_by_default")]
    #[schema(required = true)]
    pub agents_open: bool,
    /// The lens used when neither the query nor the predicate's definition names one.
    #[serde(default)]
    #[schema(required = true, examples("evidence"))]
    pub default_lens: String,
    /// The version of the lens rules: the newest that every member supports.
    #[serde(default)]
    #[schema(required = true)]
    pub lens_version: u32,
    /// Where the copies of a write must be before it is acknowledged, if there are several zones.
    #[serde(default)]
    #[schema(required = true)]
    pub ack: AckScope,
    /// How many nodes must have synced a write before it is acknowledged, if as many store it.
    #[serde(default)]
    #[schema(required = true)]
    pub ack_copies: u8,
    /// How many seconds a locally acknowledged write may be in one zone alone before that zone
    /// refuses writes.
    #[serde(default)]
    #[schema(required = true)]
    pub zone_lag_max_s: u16,
}

impl Default for ClusterSettings {
    /// Two copies, tiers as they are claimed, and the lenses of a new cluster.
    fn default() -> Self {
        Self {
            replication_factor: 2,
            tiers_open: true,
            agents_open: true,
            default_lens: LensSettings::FOUNDED.default_lens.as_str().to_owned(),
            lens_version: LensSettings::FOUNDED.version.number(),
            ack: AckScope::Zones,
            ack_copies: 2,
            zone_lag_max_s: 10,
        }
    }
}

/// How a node is, as far as the one that was asked can tell.
#[derive(Clone, Debug, PartialEq)]
pub struct NodeView {
    /// Who.
    pub member: Member,
    /// Whether the node is alive, according to gossip.
    pub state: NodeState,
    /// What it says of itself; nothing if it did not answer.
    pub figures: Option<NodeFigures>,
}

/// Whether a node is alive, according to gossip. This is advisory and never causes data to move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(rename_all = "snake_case")]
pub enum NodeState {
    /// It answers.
    Alive,
    /// It did not answer somebody; it has a moment to object.
    Suspect,
    /// No node can reach it.
    Down,
    /// Nothing was heard of it yet since the node that was asked started.
    #[serde(other)]
    Unknown,
}

impl NodeState {
    /// Its name in answers.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Alive => "alive",
            Self::Suspect => "suspect",
            Self::Down => "down",
            Self::Unknown => "unknown",
        }
    }
}

/// What a node says of itself.
#[derive(Clone, Debug, PartialEq)]
pub struct NodeFigures {
    /// The version of its program.
    pub version: String,
    /// How far it is behind the other owners of its homes, in milliseconds: the longest lag.
    pub replication_lag_ms: u64,
    /// Records that it holds for other nodes until they have them.
    pub hints_pending: u64,
    /// Records not yet on all their owners, in the partitions that this node counts.
    pub under_replicated: Shortfall,
    /// The version that its log was raised to, if it is the node that was asked.
    pub log_version: Option<u16>,
}

/// How many records are under-replicated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Shortfall {
    /// The number of records; a lower bound if it is not exact.
    pub records: u64,
    /// Whether the count is exact, and not only a lower bound.
    pub is_exact: bool,
}

impl Shortfall {
    /// Nothing is missing, and that is certain.
    pub const NONE: Self = Self {
        records: 0,
        is_exact: true,
    };

    /// What a cluster lacks: the sum over its nodes, a lower bound as soon as one of them does not
    /// live or did not say.
    pub fn of(nodes: &[NodeView]) -> Self {
        nodes.iter().fold(Self::NONE, |sum, node| {
            let own = node
                .figures
                .as_ref()
                .map(|figures| figures.under_replicated);
            let own = own.unwrap_or(Self {
                records: 0,
                is_exact: false,
            });
            Self {
                records: sum.records.saturating_add(own.records),
                is_exact: sum.is_exact && own.is_exact && node.state == NodeState::Alive,
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(state: NodeState, shortfall: Option<Shortfall>) -> NodeView {
        let figures = shortfall.map(|under_replicated| NodeFigures {
            version: "0.1.0".to_owned(),
            replication_lag_ms: 0,
            hints_pending: 0,
            under_replicated,
            log_version: None,
        });
        let member = Member {
            node_id: "n".to_owned(),
            addresses: Addresses::default(),
            zone: None,
            homes: 1,
            is_draining: false,
            name: None,
            is_voter: true,
            speaks: Speaks { min: 1, max: 1 },
        };
        NodeView {
            member,
            state,
            figures,
        }
    }

    #[test]
    fn a_count_is_exact_only_if_every_node_lives_and_is_sure() {
        let sure = Shortfall {
            records: 2,
            is_exact: true,
        };
        let unsure = Shortfall {
            records: 3,
            is_exact: false,
        };
        let of = |nodes: &[NodeView]| Shortfall::of(nodes);
        let alive = |shortfall| node(NodeState::Alive, Some(shortfall));
        assert_eq!(of(&[]), Shortfall::NONE);
        assert_eq!(
            of(&[alive(sure), alive(sure)]),
            Shortfall {
                records: 4,
                is_exact: true
            }
        );
        assert_eq!(
            of(&[alive(sure), alive(unsure)]),
            Shortfall {
                records: 5,
                is_exact: false
            }
        );
        assert_eq!(
            of(&[alive(sure), node(NodeState::Alive, None)]),
            Shortfall {
                records: 2,
                is_exact: false
            }
        );
        assert_eq!(
            of(&[alive(sure), node(NodeState::Down, Some(sure))]),
            Shortfall {
                records: 4,
                is_exact: false
            }
        );
    }
}
