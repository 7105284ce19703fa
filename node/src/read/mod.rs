//! The read path. [`plan`] turns a query into a scan request, [`gather`] has owners [`scan`] and
//! merges their records, [`resolve`] applies the lens with context from [`curation`], and `api`
//! renders the answer.
//!
//! [`query`] drives these steps, or takes a shortcut. [`views`] holds the other kinds of read. Each
//! read goes through one [`view`].

pub(crate) mod curation;
pub(crate) mod error;
pub(crate) mod gather;
mod past;
pub(crate) mod plan;
pub(crate) mod query;
pub(crate) mod resolve;
pub(crate) mod scan;
pub(crate) mod view;
pub(crate) mod views;
