//! Reads records: by id, by question, by reference, in log order, and as hints for other nodes.
//!
//! Nothing here writes to the log or waits for a sync. [`reader::StoreReader`] is the handle.

mod erased;
mod fair_share;
pub(super) mod hints;
pub(super) mod last_words;
pub(super) mod listing;
pub(super) mod log_tail;
pub(super) mod lookup;
pub(super) mod postings;
mod questions;
pub(super) mod reader;
pub(super) mod recent;
mod timed;
