//! Findings: the problems of a node or its cluster, judged once for readiness, status, metrics and
//! alerts.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A health problem, with what still works and how to fix it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Finding)]
pub struct ReportedFinding {
    /// Its stable name.
    #[schema(examples("disk_full"))]
    pub code: String,
    /// How much it matters.
    pub severity: ReportedSeverity,
    /// The node concerned; null if the finding concerns the cluster.
    #[schema(examples("3b6a27bcceb6a42d"))]
    pub node_id: Option<String>,
    /// A human-readable description of the problem.
    pub what: String,
    /// What still works.
    pub meanwhile: String,
    /// The command or runbook that helps.
    pub remedy: String,
}

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(rename_all = "snake_case")]
#[schema(as = Severity)]
pub enum ReportedSeverity {
    /// Worth knowing.
    Note,
    /// Somebody has to do something; clients notice nothing yet.
    NeedsAttention,
    /// Clients are refused.
    // A severity of a later release counts as the worst.
    #[serde(other)]
    RefusesTraffic,
}

impl ReportedSeverity {
    /// As it stands in answers and metrics.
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

/// What a node makes of its cluster and of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeJudgement {
    /// What is not well, the worst first.
    pub findings: Vec<ReportedFinding>,
    /// What works for clients; nothing before there is a cluster.
    pub works: Option<ServedHomes>,
}
