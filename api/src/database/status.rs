//! What a node and its HTTP interface tell each other about themselves.

use model::lens::Lens;
use std::time::Duration;

/// Who a node is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeIdentity {
    /// The version of the program, as in `0.1.0`.
    pub version: String,
    /// The node's permanent id.
    pub node_id: String,
}

/// Something that the HTTP interface saw, for the metrics.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum HttpObservation<'a> {
    /// A request was answered.
    Request {
        /// The route's pattern, `/v1/records/{id}`; `unmatched` where there is none. Never the path
        /// itself.
        route: &'a str,
        /// The status of the answer.
        status: u16,
        /// How long it took to begin the answer, in seconds.
        seconds: f64,
    },
    /// All places for requests have been taken for so long while others wanted one; `None` if they
    /// turn over.
    Stuck(Option<Duration>),
    /// A query was resolved.
    Query {
        /// By which lens.
        lens: Lens,
        /// How long that took, in seconds.
        seconds: f64,
    },
}
