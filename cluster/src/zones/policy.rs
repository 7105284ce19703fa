//! What a cluster waits for before it acknowledges a write.

use crate::id::Millis;
use serde::{Deserialize, Serialize};

/// Where the copies of an acknowledged record are. All are the same in a cluster with one zone.
/// The order of the variants is on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Durability {
    /// On the nodes that answered first, whatever their zones.
    Nodes,
    /// In two zones at least.
    Zones,
    /// In the coordinator's zone, and in a second one within [`AckPolicy::zone_lag_max`].
    Local,
    /// In two zones while the second one answers in time, else on any nodes. It is the default
    /// where [`Durability::Zones`] would make every write depend on one node.
    PreferZones,
}

impl Durability {
    /// Whether writes stop, at once or soon, when only one zone is left.
    pub fn needs_second_zone(self) -> bool {
        matches!(self, Self::Zones | Self::Local)
    }
}

/// The acknowledgement of writes that ask for nothing else.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AckPolicy {
    /// Where the copies must be.
    pub durability: Durability,
    /// How many nodes must have synced, if the cluster keeps as many copies.
    pub copies: u8,
    /// How long a record may be in one zone alone after a local acknowledgement, in seconds.
    pub zone_lag_max_s: u16,
}

impl AckPolicy {
    /// That of a cluster which this release founds, unless one of two zones has a single node.
    pub const FOUNDED: Self = Self {
        durability: Durability::Zones,
        copies: 2,
        zone_lag_max_s: 10,
    };
    /// That of a cluster which an earlier release founded, until an operator chooses.
    pub const INHERITED: Self = Self {
        durability: Durability::Nodes,
        ..Self::FOUNDED
    };

    /// [`AckPolicy::zone_lag_max_s`] as a time.
    pub fn zone_lag_max(self) -> Millis {
        Millis(1_000) * u64::from(self.zone_lag_max_s)
    }

    /// Whether a zone that is `lag` ahead of the others may still acknowledge locally. It stops a
    /// second early: a write takes time, and its nodes note a cut at different moments.
    pub fn allows_lag(self, lag: Millis) -> bool {
        lag + Millis(1_000) < self.zone_lag_max()
    }
}
