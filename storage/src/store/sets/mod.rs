//! Reads the partitions' sets for anti-entropy: sums, trees, sketches and elements, and the closed
//! time up to which they are final.
//!
//! It compares nothing and knows no other node.

mod closed_time;
pub(crate) mod global;
mod set;
mod sketches;
mod tree;
