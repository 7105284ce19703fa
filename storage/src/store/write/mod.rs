//! Writes: appending, merging, erasing, dropping a partition, and raising the clock's ceiling.
//!
//! Each goes to the log first and to the index second. [`append::StoreWriter`] is the handle, and a
//! store has only one.

pub(super) mod append;
mod drop_home;
mod erase;
pub(super) mod merge;
pub(super) mod merge_terms;
mod plan;
mod raise_version;
mod short_tombstones;
pub(super) mod stamper;
pub(crate) mod sweep;
