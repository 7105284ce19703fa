//! `stemedb show`: names in use, tables, reports, constraints, traces and the feed.

pub(crate) mod changes;
pub(crate) mod completions;
pub(crate) mod feed;
pub(crate) mod manual;
pub(crate) mod names;
pub(crate) mod report;
pub(crate) mod table;
pub(crate) mod trace;
