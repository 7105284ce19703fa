//! Tests of nodes in simulated time, one call or one fault at a time, and of the program `sim`
//! itself. They share one binary, since each binary links the whole node.

#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod agreement;
mod calls;
mod clocks;
mod control;
mod faults;
mod operations;
mod reads;
mod status;
