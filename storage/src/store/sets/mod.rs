//! Reads the partitions' sets for anti-entropy: sums, trees, sketches and elements, and the closed
//! time up to which they are final.
//!
//! Comparing sets with other nodes is left to the caller.

mod closed_time;
pub(crate) mod global;
mod set;
mod sketches;
mod tree;
