//! The log of a daemon, on standard error, and the export of its traces.

use crate::failure::CommandFailure;
use crate::settings::{LogFormat, Settings};
use crate::traces::TraceExport;
use std::io;
use tracing_subscriber::EnvFilter;

/// Starts both. Dropping the result sends the last spans, so it must outlive the node.
pub(super) fn start_logging(settings: &Settings) -> Result<Option<TraceExport>, CommandFailure> {
    let filter = EnvFilter::try_new(&settings.logging_filter)
        .map_err(|error| CommandFailure::Usage(format!("logging.filter: {error}")))?;
    let lines = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(io::stderr)
        .log_internal_errors(false);
    let started = match settings.logging_format {
        LogFormat::Text => lines
            .with_ansi(io::IsTerminal::is_terminal(&io::stderr()))
            .try_init(),
        LogFormat::Json => lines.json().try_init(),
    };
    started.map_err(|error| CommandFailure::Failed(format!("logging does not start: {error}")))?;
    TraceExport::start(settings)
}
