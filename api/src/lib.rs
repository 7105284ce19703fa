//! The HTTP interface of a node: strict JSON in, resolved answers out, and a document that
//! describes both.
//!
//! It knows a node only as a `Database` and never stores, verifies or resolves anything itself; it
//! has no clock, no socket and no disk.

pub mod json;

#[cfg(feature = "http")]
pub mod access;
#[cfg(feature = "http")]
pub mod answer;
#[cfg(feature = "http")]
pub mod database;
#[cfg(feature = "http")]
pub mod places;
#[cfg(feature = "http")]
mod problem;
#[cfg(feature = "http")]
mod proxies;
#[cfg(feature = "http")]
mod query;
#[cfg(feature = "http")]
mod routes;
#[cfg(feature = "http")]
mod settings;
#[cfg(feature = "http")]
mod survey;

#[cfg(feature = "http")]
pub use database::{AckLevel, Database, HttpObservation};
#[cfg(feature = "http")]
pub use proxies::ProxyNetworks;
#[cfg(feature = "http")]
pub use query::{HIDDEN, named_subjects, without_words};
#[cfg(feature = "http")]
pub use routes::{openapi, routers};
#[cfg(feature = "http")]
pub use settings::ApiSettings;

/// The header that marks an answer without a `meta` object while a node has lost records.
pub const MAY_BE_INCOMPLETE: &str = "stemedb-may-be-incomplete";
/// The header that marks every answer of a zone that is cut off from the others.
pub const STALE: &str = "stemedb-stale";
