//! Resolves claims from one store. It is synchronous, and knows no network.
//!
//! [`plan`] turns a query into a scan request. [`scan`] reads the claims that it asks for, on an
//! owner. [`lens_context`] adds what the lens needs from the global partition, with the help of
//! [`curation`], and [`question`] applies the lens. [`verdict`] does so for single claims.
//!
//! No cache changes a result: each holds its values only until the store reports a change.
#![expect(
    clippy::missing_errors_doc,
    reason = "every function fails alike: if the store cannot be read, or a record is damaged"
)]

pub mod answer_cache;
pub mod curation;
mod derived;
pub mod embeddings;
pub mod error;
#[cfg(any(test, feature = "fixture"))]
pub mod fixture;
mod incremental_cache;
pub mod lens_context;
pub mod past;
pub mod plan;
pub mod question;
pub mod scan;
pub mod verdict;
