//! A node's identity, and the events that its HTTP interface reports for metrics.

use model::lens::Lens;
use std::time::Duration;

/// A node's id, cluster and program version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeIdentity {
    /// The version of the program, as in `0.1.0`.
    pub version: String,
    /// The node's permanent id.
    pub node_id: String,
    /// The id of the node's cluster; `None` until the node has founded or joined one.
    pub cluster_id: Option<String>,
    /// The wall clock when the node started, in milliseconds.
    pub started_at_ms: u64,
}

/// An HTTP event to record in the metrics.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum HttpObservation<'a> {
    /// A request was answered.
    Request {
        /// The route's pattern, `/v1/records/{id}`; `unmatched` where there is none. Never the path
        /// itself.
        route: &'a str,
        /// The HTTP status of the response.
        status: u16,
        /// The time until the response began, in seconds.
        seconds: f64,
    },
    /// How long all request slots have been occupied while other requests were refused; `None` if
    /// slots are being freed.
    Stuck(Option<Duration>),
    /// A query was resolved.
    Query {
        /// The lens that resolved the query.
        lens: Lens,
        /// The duration of the query, in seconds.
        seconds: f64,
    },
}
