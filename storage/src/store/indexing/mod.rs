//! Derives changes to the index from frames of the log, for writes and rebuilds alike.
//!
//! It collects a batch and never applies it. All files extend one type, [`change::IndexChanges`].

pub(super) mod change;
mod dropped_homes;
mod elements;
mod hint_entries;
mod postings;
