//! Detects that a partition moved away from this node during a read.
//!
//! The node may drop such a partition at once, and the read would then silently miss its claims.

use crate::membership::LocalNode;
use ::cluster::TableEpoch;
use ::cluster::placement::PlacementTable;
use api::database::ReadError;
use proto::HomeSet;

/// The partitions of a read, and the placement table at its start.
pub(crate) struct HomeTenure<'a> {
    node: &'a LocalNode,
    homes: HomeSet,
    table: Option<PlacementTable>,
}

/// A partition moved during a read, which may lack claims. Retry under this placement epoch.
pub(crate) struct HomeLeft(pub(crate) TableEpoch);

impl<'a> HomeTenure<'a> {
    pub(crate) fn begin(node: &'a LocalNode, homes: HomeSet) -> Self {
        let table = node.table();
        Self { node, homes, table }
    }

    /// Checks that none of the partitions has left this node. Call this after reading the store.
    pub(crate) fn confirm(self) -> Result<(), HomeLeft> {
        let Some((before, now)) = self.table.zip(self.node.table()) else {
            return Ok(());
        };
        let has_left = |home| before.reads(self.node.id, home) && !now.reads(self.node.id, home);
        if before.epoch() != now.epoch() && self.homes.iter().any(has_left) {
            return Err(HomeLeft(now.epoch()));
        }
        Ok(())
    }
}

impl From<HomeLeft> for ReadError {
    fn from(_: HomeLeft) -> Self {
        Self::NotReady {
            what: "a partition moved away during the read".to_owned(),
        }
    }
}
