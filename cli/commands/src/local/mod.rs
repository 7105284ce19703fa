//! A folder in place of an address: the ordinary node runs on it while somebody needs it.
//!
//! Processes agree by file locks alone, so none that is killed leaves anything to clean up.
//!
//! Invariants: a node stops by itself only while it excludes all leases; only the holder of the
//! node lock starts a node; no request goes to an address that its node has given up.

mod background;
mod curators;
mod folder;
mod launch;
mod lease;
mod locks;
pub(crate) mod open;
pub(crate) mod takeover;
pub(crate) mod target;
mod waiting;
