//! Lets `--url` name a data folder. An ordinary node runs on the folder for as long as a command
//! needs it.
//!
//! Processes coordinate only through file locks, so a killed process leaves nothing to clean up.
//!
//! Invariants: an idle node stops only while it holds the lease lock exclusively; only the holder
//! of the node lock starts a node; no request goes to an address that its node has released; no
//! user's write goes to a temporary copy.

mod background;
mod copy;
mod curators;
mod dashboard;
mod folder;
mod launch;
mod lease;
mod locks;
pub(crate) mod needs;
pub(crate) mod open;
mod readiness;
pub(crate) mod takeover;
pub(crate) mod target;
mod waiting;
