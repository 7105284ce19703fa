//! Notices that a home left this node during a read.
//!
//! The node may drop such a home at once, and the read then misses its claims without an error.

use crate::membership::LocalNode;
use ::cluster::TableEpoch;
use ::cluster::placement::PlacementTable;
use api::database::ReadError;
use proto::HomeSet;

/// The homes of a read, and the placement under which it began.
pub(crate) struct HomeTenure<'a> {
    node: &'a LocalNode,
    homes: HomeSet,
    table: Option<PlacementTable>,
}

/// A read may lack claims. It is to be repeated under the placement of this epoch.
pub(crate) struct HomeLeft(pub(crate) TableEpoch);

impl<'a> HomeTenure<'a> {
    pub(crate) fn begin(node: &'a LocalNode, homes: HomeSet) -> Self {
        let table = node.table();
        Self { node, homes, table }
    }

    /// Call it after the store was read.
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
