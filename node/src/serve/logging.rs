//! The log of a daemon, on standard error, and the export of its traces.

use crate::failure::NodeFailure;
use crate::serve::log_output::LogOutput;
use crate::serve::trace_export::TraceExport;
use crate::settings::{LogFormat, Settings, TracePlan, unknown_variables};
use host::outside::OutsideVariables;
use std::io;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::ParseError;

/// Targets that a filter may name as modules of `node`, each with the target of its log lines.
const TARGET_ALIASES: [(&str, &str); 6] = [
    ("node::accept", "node_transport::accept"),
    ("node::control", "node_raft"),
    ("node::open_files", "node_world::open_files"),
    ("node::rpc", "node_transport::rpc"),
    ("node::unread_answers", "node_transport::unread_answers"),
    ("node::world", "node_world"),
];

/// Starts logging and trace export. Dropping the result flushes the last spans, so it must outlive
/// the node.
pub(super) fn start_logging(settings: &Settings) -> Result<Option<TraceExport>, NodeFailure> {
    let filter = log_filter(&settings.logging_filter)
        .map_err(|error| NodeFailure::Usage(format!("logging.filter: {error}")))?;
    let output = LogOutput::start(io::stderr())
        .map_err(|error| NodeFailure::of("cannot start logging", &error))?;
    let lines = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(move || output.clone())
        .log_internal_errors(false);
    let started = match settings.logging_format {
        LogFormat::Text => lines
            .with_ansi(io::IsTerminal::is_terminal(&io::stderr()))
            .try_init(),
        LogFormat::Json => lines.json().try_init(),
    };
    started.map_err(|error| NodeFailure::Failed(format!("cannot start logging: {error}")))?;
    let variables = OutsideVariables::of_process();
    let mut warnings = unknown_variables(&variables);
    let plan = TracePlan::of(settings, &variables, &mut warnings);
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    let export = plan.map(|plan| TraceExport::start(plan, settings, &variables));
    Ok(export.transpose().unwrap_or_else(|error| {
        tracing::warn!(error = host::chain(&*error), "trace export is disabled");
        None
    }))
}

/// Parses the setting `logging.filter`. The Raft library logs every heartbeat, so a general level
/// does not apply to it. A directive that names it comes later, and so wins.
fn log_filter(setting: &str) -> Result<EnvFilter, ParseError> {
    EnvFilter::try_new(format!("openraft=off,{}", with_crate_names(setting)))
}

/// Rewrites the aliases in a log filter to their real targets. Targets match by prefix, so `node`
/// alone covers all crates of the daemon.
fn with_crate_names(filter: &str) -> String {
    let replace = |filter: String, (alias, target)| filter.replace(alias, target);
    TARGET_ALIASES.into_iter().fold(filter.to_owned(), replace)
}

#[test]
fn a_filter_may_name_a_crate_of_the_daemon_as_a_module_of_node() {
    assert_eq!(
        with_crate_names("node=warn,node::rpc::server=debug,node::control=off"),
        "node=warn,node_transport::rpc::server=debug,node_raft=off"
    );
}

#[test]
fn the_raft_library_logs_only_if_the_filter_names_it() {
    use tracing::{Level, enabled};
    for (setting, expected) in [
        ("info", [true, false, false]),
        ("info,openraft=off", [true, false, false]),
        ("info,openraft=info", [true, true, true]),
        ("warn,openraft::engine=info", [false, true, false]),
    ] {
        let subscriber = tracing_subscriber::fmt().with_env_filter(log_filter(setting).unwrap());
        let logged = tracing::subscriber::with_default(subscriber.finish(), || {
            [
                enabled!(target: "node::serve", Level::INFO),
                enabled!(target: "openraft::engine::handler", Level::INFO),
                enabled!(target: "openraft::core", Level::INFO),
            ]
        });
        assert_eq!(logged, expected, "{setting}");
    }
}
