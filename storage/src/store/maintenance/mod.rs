//! Background work: rebuilding, checking and purging the index, compacting and scrubbing the log.
//!
//! Nothing here appends a record. [`tasks::StoreMaintenance`] is the handle. The writer calls in
//! here too, to bring the index up to date after a failed append and to close it.

pub(super) mod backlog;
mod census;
pub(super) mod check;
mod check_entries;
mod compaction;
pub(super) mod dropped_homes;
pub(super) mod index_state;
mod index_step;
pub(super) mod missing;
pub(super) mod purge;
pub(super) mod read_ahead;
pub(super) mod rebuild;
mod space;
pub(super) mod tasks;
pub(super) mod verify;
