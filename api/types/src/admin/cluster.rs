//! A node's view of its cluster: the members, the health of each, and the number of missing copies.

use super::{AckScope, PendingMoves};
use model::lens::LensSettings;
use serde::{Deserialize, Serialize};
use std::num::NonZeroU8;
use std::ops::RangeInclusive;
use utoipa::ToSchema;

/// The cluster according to this node's copy of the control state, without asking other nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cluster {
    /// The cluster's id, 32 hex digits; `None` until the cluster is founded.
    pub cluster_id: Option<String>,
    /// The epoch of the placement table in use; 0 before the first.
    pub epoch: u64,
    /// The leader of the control plane, if this node knows one. Reads and writes need no leader.
    pub leader: Option<String>,
    /// The active version of formats and protocol; `None` until the cluster is founded.
    pub active_version: Option<u16>,
    /// The members of the cluster, ascending by name.
    pub members: Vec<Member>,
    /// The cluster-wide settings.
    pub settings: ClusterSettings,
    /// The progress of rebalancing.
    pub moves: PendingMoves,
    /// Nodes that are waiting to join, ascending by name.
    pub candidates: Vec<Candidate>,
    /// The failures that the cluster can survive; `None` if this node cannot tell.
    pub survives: Option<SurvivedFailures>,
}

/// The further failures that a cluster survives: it loses no acknowledged record, serves all reads
/// and writes, and can elect a leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SurvivedFailures {
    /// A human-readable summary of `nodes` and `zones`.
    #[schema(examples("any 2 nodes, or any 1 zone"))]
    pub summary: String,
    /// How many nodes the cluster can lose and keep working, whichever nodes they are.
    pub nodes: usize,
    /// How many whole zones the cluster can lose, as an alternative to losing `nodes`: 0 or 1. With
    /// local acknowledgement, the latest writes of a lost zone are lost too.
    pub zones: usize,
    /// Why a cluster with several zones would not survive the loss of one of them; otherwise null.
    pub zone_risk: Option<String>,
    /// How to fix `zone_risk`.
    pub remedy: Option<String>,
}

/// A new node that has the cluster key and has been discovered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Candidate {
    /// The id of the newly discovered node.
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
    /// The node's roster name, which survives the loss of its disk. Only with automatic membership.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub name: Option<String>,
    /// The addresses that the node advertises.
    pub addresses: Addresses,
    /// The node's zone; null if it has none.
    pub zone: Option<String>,
    /// How many partitions the placement table assigns to the node, including the global one.
    #[schema(maximum = 257)]
    pub homes: u16,
    /// Whether the node is handing over its partitions, after which it is removed.
    pub is_draining: bool,
    /// Whether the node votes in the control plane.
    #[serde(default)]
    #[schema(required = true)]
    pub is_voter: bool,
    /// The versions of formats and protocol that the node supports, as reported when it started.
    pub speaks: Speaks,
}

/// The range of versions of formats and protocol that a node supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Speaks {
    /// The oldest format and protocol version that the node supports.
    #[schema(minimum = 1)]
    pub min: u16,
    /// The newest format and protocol version that the node supports.
    #[schema(minimum = 1)]
    pub max: u16,
}

/// The format and protocol versions that a node supports and uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    /// The versions that the node supports.
    pub speaks: Speaks,
    /// The version that the node writes, sends and accepts; `None` until the cluster is founded.
    pub active: Option<u16>,
}

/// The addresses of a node; null where unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Addresses {
    /// The address for clients.
    #[schema(examples("10.0.0.7:18180"))]
    pub client: Option<String>,
    /// The address for RPC between nodes.
    #[schema(examples("10.0.0.7:18182"))]
    pub rpc: Option<String>,
    /// The address for gossip.
    #[schema(examples("10.0.0.7:18183"))]
    pub gossip: Option<String>,
}

/// The allowed replication factors. With a factor of 1, a moving partition would have its records
/// only on a former owner.
pub const REPLICATION_FACTORS: RangeInclusive<NonZeroU8> =
    NonZeroU8::new(2).expect("not 0")..=NonZeroU8::new(7).expect("not 0");

/// The allowed values of `zone_lag_max_s`. Detecting a network split takes three seconds.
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
    /// How many nodes must have synced a write before it is acknowledged, capped at the number of
    /// nodes that store it.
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
    /// Each record has two copies, claims keep their declared tiers, and the lenses are those of a
    /// new cluster.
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

/// A node's health, as seen by the queried node.
#[derive(Clone, Debug, PartialEq)]
pub struct NodeView {
    /// The node's membership entry.
    pub member: Member,
    /// Whether the node is alive, according to gossip.
    pub state: NodeState,
    /// The node's self-reported statistics; `None` if it did not respond.
    pub figures: Option<NodeFigures>,
}

model::named_enum! {
    /// Whether a node is alive, according to gossip. This is advisory and never causes data to
    /// move.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
    #[serde(rename_all = "snake_case")]
    #[schema(rename_all = "snake_case")]
    pub enum NodeState {
        /// The node responds.
        Alive = "alive",
        /// The node seems to be running, but does not answer the queried node's calls.
        Suspect = "suspect",
        /// No other node can reach the node.
        Down = "down",
        /// The queried node has heard nothing about this node since starting.
        #[serde(other)]
        Unknown = "unknown",
    }
}

/// Statistics that a node reports about itself.
#[derive(Clone, Debug, PartialEq)]
pub struct NodeFigures {
    /// The node's software version.
    pub version: String,
    /// The node's longest lag behind the other owners of its partitions, in milliseconds.
    pub replication_lag_ms: u64,
    /// The number of hints: records held for other nodes until they are delivered.
    pub hints_pending: u64,
    /// Records not yet on all their owners, in the partitions that this node counts.
    pub under_replicated: Shortfall,
    /// The format version of the node's log; only for the queried node.
    pub log_version: Option<u16>,
    /// When the node started, in milliseconds since 1970.
    pub started_at: u64,
    /// Whether the node has a backup location; `None` if its release does not say.
    pub makes_backups: Option<bool>,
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
    /// An exact count of zero under-replicated records.
    pub const NONE: Self = Self {
        records: 0,
        is_exact: true,
    };

    /// Sums the under-replicated records of all nodes. The sum is only a lower bound if any node is
    /// not alive or did not report.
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
            started_at: 0,
            makes_backups: None,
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
