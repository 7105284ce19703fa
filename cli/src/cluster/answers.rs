//! The admin listener's answers, as far as these commands show them. Fields of later releases are
//! passed over.

use crate::text::harmless;
use serde::Deserialize;
use serde_json::{Map, Value};
use std::fmt;

/// The answer of `/v1/admin/nodes`.
#[derive(Debug, Deserialize)]
pub(super) struct NodesAnswer {
    pub(super) nodes: Vec<NodeRow>,
}

/// A node of the cluster. If it did not answer, the fields that only it can report are missing.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct NodeRow {
    pub(super) node_id: String,
    pub(super) state: String,
    pub(super) is_self: bool,
    pub(super) is_leader: bool,
    pub(super) addresses: NodeAddresses,
    pub(super) zone: Option<String>,
    pub(super) homes: u16,
    #[serde(default)]
    pub(super) is_draining: bool,
    pub(super) speaks: Option<SpokenVersions>,
    pub(super) version: Option<String>,
    pub(super) replication_lag_seconds: Option<f64>,
    pub(super) hints_pending: Option<u64>,
    pub(super) under_replicated: Option<MissingCopies>,
}

/// The versions of formats and protocol that a node speaks.
#[derive(Clone, Copy, Debug, Deserialize)]
pub(super) struct SpokenVersions {
    min: u16,
    max: u16,
}

impl fmt::Display for SpokenVersions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.min == self.max {
            write!(f, "{}", self.min)
        } else {
            write!(f, "{} to {}", self.min, self.max)
        }
    }
}

/// A node that waits to be made a member.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct WaitingNode {
    pub(super) node_id: String,
    pub(super) addresses: NodeAddresses,
    pub(super) in_place_of: Option<String>,
}

/// How many homes are still to move to other nodes.
#[derive(Debug, Deserialize)]
pub(super) struct MovesAnswer {
    pub(super) homes_left: u64,
    pub(super) is_paused: bool,
}

/// Where a node is.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct NodeAddresses {
    pub(super) client: Option<String>,
}

/// How many records lack a copy.
#[derive(Clone, Copy, Debug, Deserialize)]
pub(super) struct MissingCopies {
    pub(super) records: u64,
    pub(super) is_exact: bool,
}

/// The answer of `/v1/admin/status`: the cluster, and the node's own figures by name.
#[derive(Debug, Deserialize)]
pub(super) struct StatusAnswer {
    pub(super) cluster: Option<ClusterGlance>,
    /// What is not well with the cluster and its nodes; none if the node's release does not tell.
    pub(super) findings: Option<Vec<ShownFinding>>,
    pub(super) works: Option<ShownService>,
    #[serde(flatten)]
    pub(super) own: Map<String, Value>,
}

/// Something that is not well.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct ShownFinding {
    pub(super) code: String,
    pub(super) severity: String,
    pub(super) node_id: Option<String>,
    pub(super) what: String,
    pub(super) meanwhile: String,
    pub(super) remedy: String,
}

impl ShownFinding {
    /// What is wrong, with the node that it is about.
    pub(super) fn sentence(&self) -> String {
        match self
            .node_id
            .as_deref()
            .filter(|node| !self.what.contains(node))
        {
            Some(node) => harmless(&format!("node {node}: {}", self.what)),
            None => harmless(&self.what),
        }
    }
}

/// Of how many homes reads and writes go on.
#[derive(Clone, Copy, Debug, Deserialize)]
pub(super) struct ShownService {
    homes: u16,
    reads: u16,
    writes: u16,
}

impl fmt::Display for ShownService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let share = |homes| match homes {
            0 => "none".to_owned(),
            some if some == self.homes => "all".to_owned(),
            some => format!("{some} of {} homes", self.homes),
        };
        write!(
            f,
            "reads {}, writes {}",
            share(self.reads),
            share(self.writes)
        )
    }
}

/// A cluster at a glance.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct ClusterGlance {
    pub(super) cluster_id: Option<String>,
    pub(super) epoch: u64,
    pub(super) leader: Option<String>,
    pub(super) active_version: Option<u16>,
    pub(super) nodes: u64,
    pub(super) nodes_up: u64,
    pub(super) copies: u8,
    pub(super) replication_factor: u8,
    pub(super) hints_pending: u64,
    pub(super) under_replicated: MissingCopies,
    /// Whether requests need no key; none if the release knows no keys.
    pub(super) is_open: Option<bool>,
}

/// The answer of `/v1/ready`, also where it is a problem.
#[derive(Debug, Default, Deserialize)]
pub(super) struct ReadyAnswer {
    #[serde(default)]
    pub(super) parts: Vec<ReadyPart>,
    /// What is not well with the node; none if its release does not tell.
    pub(super) findings: Option<Vec<ShownFinding>>,
}

/// One thing that must hold.
#[derive(Debug, Deserialize)]
pub(super) struct ReadyPart {
    pub(super) name: String,
    pub(super) ok: bool,
    pub(super) detail: String,
}
