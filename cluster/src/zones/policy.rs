//! The conditions under which a cluster acknowledges a write.

use crate::id::Millis;
use serde::{Deserialize, Serialize};

/// Where the copies of an acknowledged record must be. The variants are equivalent in a cluster
/// with one zone. Their order is part of the disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Durability {
    /// Acknowledged copies may be on any nodes, regardless of zone.
    Nodes,
    /// Acknowledged copies must be in at least two zones.
    Zones,
    /// A write is acknowledged once it is stored in the coordinator's zone, and must reach a second
    /// zone within [`AckPolicy::zone_lag_max`].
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
    /// Where a write's copies must be before the write is acknowledged.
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

    /// Whether writes may still be acknowledged within one zone while replication to other zones is
    /// `lag` behind. This turns false a second before the limit: writes take time, and nodes detect
    /// a lost link at different moments.
    pub fn allows_lag(self, lag: Millis) -> bool {
        lag + Millis(1_000) < self.zone_lag_max()
    }
}
