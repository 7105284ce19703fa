//! When a write is acknowledged.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// How many different nodes must have synced a record before it is acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum AckLevel {
    /// The number given by the cluster's settings.
    #[default]
    Default,
    /// One node.
    One,
    /// Every copy that the cluster keeps.
    All,
    /// The default number of nodes, spread over two zones.
    Zones,
    /// The default number of nodes, in the coordinator's zone if it has enough.
    Local,
}

/// Where a record must be stored before it is acknowledged. `zones`: in at least two zones.
/// `local`: in one zone, which refuses writes unless a second zone receives them within
/// `zone_lag_max_s`. `nodes`: on any nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum AckScope {
    /// On whichever nodes respond first, as in releases without this setting.
    #[default]
    Nodes,
    /// In two zones at least.
    Zones,
    /// In one zone, and soon in a second.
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

impl AckLevel {
    /// Every acknowledgement level.
    pub const ALL: [Self; 5] = [
        Self::Default,
        Self::One,
        Self::All,
        Self::Zones,
        Self::Local,
    ];

    /// The level's name in query strings and metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Default => "default",
            Self::One => "1",
            Self::All => "all",
            Self::Zones => "zones",
            Self::Local => "local",
        }
    }
}
