//! When a write is acknowledged.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

model::named_enum! {
    /// How many different nodes must have synced a record before it is acknowledged.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
    pub enum AckLevel {
        /// A write waits for as many nodes as the cluster's settings require.
        #[default]
        Default = "default",
        /// A write waits for one node.
        One = "1",
        /// A write waits for every copy that the cluster keeps.
        All = "all",
        /// A write waits for the default number of nodes, spread over two zones.
        Zones = "zones",
        /// A write waits for the default number of nodes, in the coordinator's zone if it has
        /// enough.
        Local = "local",
    }
}

/// Where a record must be stored before it is acknowledged. `zones`: in at least two zones.
/// `local`: in one zone, which refuses writes unless a second zone receives them within
/// `zone_lag_max_s`. `nodes`: on any nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum AckScope {
    /// A write is acknowledged once enough nodes have it, whatever their zones. Releases without
    /// this setting behave this way.
    #[default]
    Nodes,
    /// A write is acknowledged once it is stored in at least two zones.
    Zones,
    /// A write is acknowledged once it is stored in one zone, and must reach a second zone soon
    /// after.
    Local,
}

/// A change to the acknowledgement settings. `None` leaves a setting unchanged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AckChange {
    /// Where a write must be stored before it is acknowledged.
    pub scope: Option<AckScope>,
    /// How many nodes must have synced a write before it is acknowledged.
    pub copies: Option<u8>,
    /// How long a record may be in one zone alone, in seconds.
    pub zone_lag_max_s: Option<u16>,
}
