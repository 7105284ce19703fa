//! Whether a node may stop.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Whether the cluster can spare a node now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StopAdvice {
    /// Whether the node may stop, even if its disk never returns. Both lists are then empty.
    pub ok: bool,
    /// Reasons to postpone the stop. They clear once the cluster is healthy.
    pub obstacles: Vec<String>,
    /// Operations that fail during the stop even in a healthy cluster, because it is too small.
    pub downtime: Vec<String>,
}
