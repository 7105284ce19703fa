//! Drops a partition that has moved to other nodes.
//!
//! This module only writes the `HomeDropped` frame; [`crate::store::maintenance::dropped_homes`]
//! then removes the records from the index.

use super::append::StoreWriter;
use crate::log::Frame;
use crate::store::error::AppendError;
use model::set::SetSum;
use model::{Home, Stamp};
use std::collections::BTreeSet;
use std::sync::Arc;

impl StoreWriter {
    /// Drops this store's records of a partition that moved in placement epoch `epoch`. Call it
    /// only once other nodes have all of them.
    ///
    /// Returns `false` and does nothing if the partition's sum differs from `held`, which protects
    /// records that arrived after the caller's check. Also refuses [`Home::GLOBAL`], which every
    /// node keeps.
    ///
    /// On `true`, the records are gone from reads by id and from the partition's set; erased ids
    /// and hints stay. Queries and counts follow as [`crate::store::StoreMaintenance::step`] runs,
    /// and compaction later removes the bodies. A record that arrives afterwards counts as new.
    /// Costs one sync, unless the partition has no records.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreWriter::merge`]. The partition may still have been
    /// dropped.
    pub fn drop_home(&mut self, home: Home, epoch: u64, held: SetSum) -> Result<bool, AppendError> {
        let shared = Arc::clone(self.shared());
        let mut writer = shared.writer();
        shared.must_be_ready()?;
        if home == Home::GLOBAL
            || shared
                .root_held(home, Stamp::MAX)
                .map_err(AppendError::Index)?
                != held
        {
            return Ok(false);
        }
        if shared.holds_records(home).map_err(AppendError::Index)? {
            let frame = Frame::HomeDropped {
                home,
                now: shared.stamp(),
                epoch,
            };
            self.write(&mut writer, &[frame], &BTreeSet::new())?;
        }
        Ok(true)
    }
}
