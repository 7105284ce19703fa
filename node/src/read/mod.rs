//! The read path across nodes. Each read goes through one [`view`]. [`gather`] fetches records from
//! their owners, [`page`] collects those of one page, the crate `resolve` applies the lens, and
//! `api` renders the answer.
//!
//! [`query`] drives these steps, or takes a shortcut. [`views`] holds the other kinds of read.

pub(crate) mod gather;
pub(crate) mod page;
pub(crate) mod query;
mod resources;
pub(crate) mod view;
pub(crate) mod views;
