//! Whole clusters of nodes in one thread, under faults, reproducible by seed.
//!
//! The nodes run the production `node` library, in a simulated [`world`]. This crate is not shipped
//! and never looks inside a node: it checks disks and public responses.
//!
//! A [`scenario`] defines a cluster, its faults and the [`invariants`] that must hold. A [`run`] is
//! one seed of one scenario: it injects the faults, heals them, waits for the cluster to come to
//! rest, and checks the invariants. The same seed gives a byte-identical [`trace`]. The [`runner`]
//! runs many seeds, and prints the command that replays a failed one.

pub mod chance;
pub mod client;
pub mod cluster;
pub mod coverage;
pub mod history;
pub mod invariants;
mod lag;
mod measure;
pub mod run;
pub mod runner;
pub mod scenario;
pub mod trace;
pub mod world;
