//! The claim log and the index rebuilt from it: the data that one node keeps on disk.
//!
//! Synchronous, behind the traits [`disk::Disk`] and [`index::Index`]. Nothing here knows a
//! network, reads a clock, spawns a thread or checks permissions: time, disk and settings come in
//! as arguments.
//!
//! The rest of the node uses [`store::Store`]. Below it, [`log`] is the source of truth, [`index`]
//! finds records in the log, and [`stored`] reads a record in place.

pub mod control;
pub mod disk;
pub mod index;
pub mod log;
pub mod reference;
pub mod space;
pub mod store;
pub mod stored;
