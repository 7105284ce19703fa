//! The state that the writer, the readers and maintenance share, and the locks around it.
//!
//! [`state::SharedStore`] holds this state. The store's other modules add their own methods to it.

pub(super) mod check_progress;
mod claim_arrivals;
mod fresh_records;
mod global_changes;
pub(super) mod index_state_file;
pub(crate) mod notes;
mod read_timestamp;
pub(super) mod settings;
pub(super) mod state;
mod verified_ids;
pub(super) mod watch;
pub(super) mod watch_list;
