//! The conditions under which a cluster acknowledges a write.

use crate::id::Millis;
use serde::{Deserialize, Serialize};

/// Where the copies of an acknowledged record must be. The variants are equivalent in a cluster
/// with one zone. Their order is part of the disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Durability {
    /// On the nodes that answered first, whatever their zones.
    Nodes,
    /// In two zones at least.
    Zones,
    /// In the coordinator's zone, and in a second one within [`AckPolicy::zone_lag_max`].
    Local,
    /// In two zones while the second one responds in time, otherwise on any nodes. This is the
    /// default where [`Durability::Zones`] would make every write depend on one node.
    PreferZones,
}

impl Durability {
    /// Whether writes stop, at once or soon, when only one zone is left.
    pub fn needs_second_zone(self) -> bool {
        matches!(self, Self::Zones | Self::Local)
    }
}

/// When to acknowledge a write that does not specify its own requirement.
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
    /// The policy of a newly founded cluster, unless it has two zones and one has a single node.
    pub const FOUNDED: Self = Self {
        durability: Durability::Zones,
        copies: 2,
        zone_lag_max_s: 10,
    };
    /// The policy of a cluster founded by an earlier release, until an operator changes it.
    pub const INHERITED: Self = Self {
        durability: Durability::Nodes,
        ..Self::FOUNDED
    };

    /// [`AckPolicy::zone_lag_max_s`] in milliseconds.
    pub fn zone_lag_max(self) -> Millis {
        Millis(1_000) * u64::from(self.zone_lag_max_s)
    }

    /// Whether a zone that is `lag` ahead of the others may still acknowledge locally. It stops a
    /// second early: a write takes time, and its nodes detect a lost link at different moments.
    pub fn allows_lag(self, lag: Millis) -> bool {
        lag + Millis(1_000) < self.zone_lag_max()
    }
}
