//! The decisions of a cluster: membership, placement of data, and the steps of a write, a read and
//! a repair.
//!
//! Every state machine here takes inputs and a monotonic time, and appends outputs. Nothing in this
//! crate opens a socket, reads a clock, draws its own random numbers, or knows how messages are
//! transported.

pub mod accounting;
pub mod anti_entropy;
pub mod control;
pub mod feed;
pub mod findings;
pub mod founding;
pub mod frontier;
mod id;
pub mod membership;
pub mod placement;
pub mod replication;
pub mod throttle;
pub mod timing;
mod wire;
pub mod zones;

pub use id::{ClusterId, Millis, NodeGeneration, NodeId, NodeKey, TableEpoch};
pub use wire::WireError;
