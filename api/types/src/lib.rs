//! What travels over StemeDB's HTTP API: signed records as JSON, requests and answers.
//!
//! A node, its OpenAPI document and its clients share each type. Nothing here sends or serves.

pub mod json;

#[cfg(feature = "messages")]
pub mod access;
#[cfg(feature = "messages")]
pub mod admin;
#[cfg(feature = "messages")]
pub mod answer;
#[cfg(feature = "messages")]
pub mod request;
#[cfg(feature = "messages")]
pub mod schema;
#[cfg(feature = "messages")]
pub mod time;

/// The header that marks an answer without a `meta` object while a node has lost records.
pub const MAY_BE_INCOMPLETE: &str = "stemedb-may-be-incomplete";

/// The header that marks every answer of a zone that is cut off from the others.
pub const STALE: &str = "stemedb-stale";
