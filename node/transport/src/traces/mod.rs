//! Distributed tracing: one span for each client request, and one at each end of every RPC made to
//! serve it.
//!
//! The tracer is global to the process, like the logger, and only `stemedb serve` installs it.
//! Without it no layer is added, nothing is allocated, and no clock or random number is read.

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
