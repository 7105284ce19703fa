//! When a write is acknowledged.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// How many different nodes must have synced a record before it is acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum AckLevel {
    /// As the cluster's settings say.
    #[default]
    Default,
    /// One.
    One,
    /// Every copy that the cluster keeps.
    All,
    /// As many as by default, in two zones.
    Zones,
    /// As many as by default, in the own zone where it has as many nodes.
    Local,
}

/// Where the copies of an acknowledged record are. `zones`: in two zones at least. `local`: in one
/// zone, which refuses writes unless a second has them within `zone_lag_max_s`. `nodes`: anywhere.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum AckScope {
    /// On the nodes that answered first, as in releases without this setting.
    #[default]
    Nodes,
    /// In two zones at least.
    Zones,
    /// In one zone, and soon in a second.
    Local,
}

/// The settings of acknowledgements that are to change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AckChange {
    /// Where the copies must be.
    pub scope: Option<AckScope>,
    /// How many nodes must have synced.
    pub copies: Option<u8>,
    /// How long a record may be in one zone alone, in seconds.
    pub zone_lag_max_s: Option<u16>,
}

impl AckLevel {
    /// All of them.
    pub const ALL: [Self; 5] = [
        Self::Default,
        Self::One,
        Self::All,
        Self::Zones,
        Self::Local,
    ];

    /// The word that stands for it in a query string and in metrics.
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
