//! Findings: health problems of a node or its cluster, shared by readiness, status, metrics and
//! alerts.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A health problem, with what still works and how to fix it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Finding)]
pub struct ReportedFinding {
    /// The finding's stable code.
    #[schema(examples("disk_full"))]
    pub code: String,
    /// How serious the problem is.
    pub severity: ReportedSeverity,
    /// The node concerned; null if the finding concerns the cluster.
    #[schema(examples("3b6a27bcceb6a42d"))]
    pub node_id: Option<String>,
    /// A human-readable description of the problem.
    pub what: String,
    /// A description of what still works despite the problem.
    pub meanwhile: String,
    /// The command or runbook that fixes the problem.
    pub remedy: String,
}

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(rename_all = "snake_case")]
#[schema(as = Severity)]
pub enum ReportedSeverity {
    /// For information only.
    Note,
    /// An operator must act, but clients are not affected yet.
    NeedsAttention,
    /// Client requests are being refused.
    // A severity of a later release counts as the worst.
    #[serde(other)]
    RefusesTraffic,
}

impl ReportedSeverity {
    /// The severity's name in responses and metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Note => "note",
            Self::NeedsAttention => "needs_attention",
            Self::RefusesTraffic => "refuses_traffic",
        }
    }
}

/// How many partitions are available for reads and for writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Service)]
pub struct ServedHomes {
    /// The total number of partitions.
    #[schema(maximum = 257)]
    pub homes: u16,
    /// Partitions for which an owner answers reads.
    #[schema(maximum = 257)]
    pub reads: u16,
    /// Partitions that accept writes with the default number of acknowledged copies.
    #[schema(maximum = 257)]
    pub writes: u16,
}

/// A node's assessment of its own health and its cluster's.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeJudgement {
    /// The problems found, the worst first.
    pub findings: Vec<ReportedFinding>,
    /// How many partitions are available to clients; `None` until the cluster is founded.
    pub works: Option<ServedHomes>,
}
