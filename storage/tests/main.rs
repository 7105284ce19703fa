//! Tests of the public interface of `storage`, in one program, so that they are linked once.

#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod acceptance_after_replay;
mod blocks;
mod fuzz_corpus;
