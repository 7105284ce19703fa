//! Reads. A query goes one way: [`plan`] makes a scan of it, [`gather`] has owners [`scan`] and
//! merges their records, [`resolve`] applies the lens with what [`curation`] knows, and `api` shows
//! the answer.
//!
//! [`query`] takes a query along that way, or a shortcut. [`views`] are the other reads.

pub(crate) mod curation;
pub(crate) mod error;
pub(crate) mod gather;
pub(crate) mod plan;
pub(crate) mod query;
pub(crate) mod resolve;
pub(crate) mod scan;
pub(crate) mod views;
