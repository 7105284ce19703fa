//! Tests of the public interface of `cluster`, in one program, so that they are linked once.

#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod churn;
mod comparison;
mod membership;
#[expect(
    dead_code,
    clippy::indexing_slicing,
    reason = "other targets use the rest; a machine is an index"
)]
mod simulation;
