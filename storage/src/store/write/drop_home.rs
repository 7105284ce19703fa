//! Gives up a partition that moved away.
//!
//! It only writes the `home dropped` frame; [`crate::store::maintenance::dropped_homes`] removes
//! the records from the index afterwards.

use super::append::StoreWriter;
use crate::log::Frame;
use crate::store::error::AppendError;
use model::set::SetSum;
use model::{Home, Stamp};
use std::collections::BTreeSet;
use std::sync::Arc;

impl StoreWriter {
    /// Gives up what this store holds of a home as an owner, by the placement table of `epoch`:
    /// other nodes have all of it.
    ///
    /// Only if the set of the home has exactly the sum `held`, so that no record is dropped that
    /// arrived after the caller looked; and never of [`Home::GLOBAL`], which every node keeps. When
    /// this returns `true`, no record of the home that this store holds as its own is found by id,
    /// or is in the home's set, erased ids apart; the queries and the counts follow by and by, with
    /// [`crate::store::StoreMaintenance::step`], and then the bodies leave the log as other garbage
    /// does. Hints for the home's owners stay. A record of the home that comes later is new. Cost:
    /// one sync, unless nothing is held.
    ///
    /// # Errors
    ///
    /// As [`StoreWriter::merge`]; the home may be dropped all the same.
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
