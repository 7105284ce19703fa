//! `stemedb cluster`: settings, checks and measurements of a whole cluster.

pub(crate) mod audit;
pub mod bench;
pub(crate) mod config;
pub(crate) mod doctor;
pub(crate) mod sizing;
