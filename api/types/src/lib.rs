//! The types of StemeDB's HTTP API: signed records as JSON, requests and responses.
//!
//! A node, its OpenAPI document and its clients share each type. This crate does no I/O.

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
pub mod embedding;
#[cfg(feature = "messages")]
pub mod export;
#[cfg(feature = "messages")]
pub mod request;
#[cfg(feature = "messages")]
pub mod schema;
#[cfg(feature = "messages")]
pub mod time;
#[cfg(feature = "messages")]
pub mod write_tokens;

/// Response header set if a write named by the request's write token may be missing. Responses
/// without a `meta` object also carry it while a node has lost records.
pub const MAY_BE_INCOMPLETE: &str = "stemedb-may-be-incomplete";

/// Response header set by a node that may lack recent writes: it lags behind the other nodes, or is
/// cut off from them.
pub const STALE: &str = "stemedb-stale";

/// Request header that says how recent the data of a read must be.
pub const READ_HEADER: &str = "stemedb-read";

/// The value of [`READ_HEADER`] for a read that must reflect every acknowledged write, or fail.
pub const READ_CURRENT: &str = "current";

/// Request header of a bulk write. With the value [`ORDER_LINES`], the node accepts the records in
/// the order of their lines.
pub const ORDER_HEADER: &str = "stemedb-order";

/// The only value of [`ORDER_HEADER`].
pub const ORDER_LINES: &str = "lines";

/// Request header of a bulk write, whose value is an [`ErasedMatch`]. The node refuses claims of
/// erased values, and records about subjects that an operator has erased, except the retractions of
/// stored records.
pub const ERASED_HEADER: &str = "stemedb-erased-subjects";

/// The usual value of [`ERASED_HEADER`].
pub const ERASED_REFUSE: &str = "refuse";

/// Which claims [`ERASED_HEADER`] takes for an erased value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErasedMatch {
    /// Claims whose value is printed like the erased one, as the text `7` is like the number 7.
    AnyType,
    /// Claims that also have the erased value's type. Releases before format version 5 refuse a
    /// request with this choice.
    SameType,
}

impl ErasedMatch {
    /// All values of the header.
    pub const ALL: [Self; 2] = [Self::AnyType, Self::SameType];

    /// The value of the header.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::AnyType => ERASED_REFUSE,
            Self::SameType => "refuse-same-type",
        }
    }
}

/// The error code of a record that was refused because of [`ERASED_HEADER`].
pub const ERASED_SUBJECT_CODE: &str = "erased_subject";

/// Request header with the time zone in which days are read. Nodes of earlier releases ignore it.
pub const ZONE_HEADER: &str = "stemedb-time-zone";

/// Request header with write tokens. The response must reflect those writes.
pub const WRITE_TOKEN: &str = "stemedb-write-token";

/// Maximum number of subject aliases in force, and separately of predicate aliases. Above it,
/// requests that follow aliases are refused.
pub const ALIASES_MAX: usize = 2_000_000;
