//! This node's own store behind its queues: signatures are verified, one writer changes the store,
//! reads that may block are limited, and maintenance runs the tasks that are due.
//!
//! This module never contacts other nodes.

pub(crate) mod blocking_pool;
pub(crate) mod clock_watch;
pub(crate) mod compaction;
pub(crate) mod damaged;
pub(crate) mod local;
pub(crate) mod loops;
pub(crate) mod loss_watch;
pub(crate) mod maintenance;
pub(crate) mod rebuild_pace;
pub(crate) mod shortages;
pub(crate) mod state;
pub(crate) mod tally;
pub(crate) mod text_index;
mod text_indexer;
mod text_tail;
pub(crate) mod verifier;
pub(crate) mod writer;
