//! Tests of the public interface of `model`, in one program, so that they are linked once.

#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod accept;
mod answers_page;
mod golden;
mod ids;
mod lens_page;
mod lens_vectors;
mod mutations;
mod set_vectors;
mod speccheck;
mod support;
mod vectors;
