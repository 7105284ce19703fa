//! The tracer of the process.

use opentelemetry_sdk::trace::SdkTracer;
use std::sync::OnceLock;

static TRACER: OnceLock<SdkTracer> = OnceLock::new();

/// The tracer, if this process exports traces.
pub(super) fn tracer() -> Option<&'static SdkTracer> {
    TRACER.get()
}

/// Enables request tracing for this process. Only the first call has an effect.
pub fn install_tracer(tracer: SdkTracer) {
    TRACER.get_or_init(|| tracer);
}
