//! Distributed tracing: a span for each request of a client, and for both ends of each call
//! between nodes that serves it.
//!
//! The tracer belongs to the process, like the log, and only `stemedb serve` starts it. Without it
//! no layer is added, nothing is allocated, and no clock or random number is read.

mod headers;
mod layers;
mod parents;
mod spans;
mod tracer;

pub(crate) use layers::trace_calls;
pub use layers::trace_requests;
pub use parents::TraceParents;
pub(crate) use spans::OpenSpans;
pub use tracer::install_tracer;
