//! What travels over StemeDB's HTTP API: signed records as JSON, requests and answers.
//!
//! A node, its OpenAPI document and its clients share each type. Nothing here sends or serves.

pub mod json;

#[cfg(feature = "messages")]
pub mod access;
#[cfg(feature = "messages")]
pub mod acts;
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
#[cfg(feature = "messages")]
pub mod write_tokens;

/// The header that marks an answer without a `meta` object while a node has lost records, and any
/// answer that may lack a write of the request's token.
pub const MAY_BE_INCOMPLETE: &str = "stemedb-may-be-incomplete";

/// The header that marks every answer of a zone that is cut off from the others.
pub const STALE: &str = "stemedb-stale";

/// The header of a request whose answer must show the writes of these tokens.
pub const WRITE_TOKEN: &str = "stemedb-write-token";

/// The most aliases that count, of subjects and of predicates each. With more, whatever follows
/// aliases is refused.
pub const ALIASES_MAX: usize = 250_000;
