//! The sums and sketches of the partitions' sets, kept in memory in step with the index.
//!
//! They let writes and anti-entropy work without reading a set's elements. Nothing here reads the
//! log or takes a lock.

pub(super) mod home_sketch;
pub(super) mod hourly_sums;
pub(super) mod set_sums;
pub(super) mod stretches;
