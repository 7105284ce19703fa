//! The arguments of the command line.

use super::seeds::SeedRange;
use crate::scenario::{ALL, Scenario};
use clap::Parser;
use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::thread::available_parallelism;

/// Runs whole clusters under faults, reproducible by seed.
#[derive(Debug, Parser)]
#[command(name = "sim", after_help = list())]
pub(super) struct SimArguments {
    /// Scenario to run; repeatable. Default: all except those that take minutes per seed.
    #[arg(
        long = "scenario",
        value_name = "NAME",
        value_parser = names(),
        hide_possible_values = true
    )]
    names: Vec<String>,
    /// Seeds to run: a number, or a range that excludes its end.
    #[arg(long, value_name = "SEEDS", default_value = "0..20")]
    pub(super) seeds: SeedRange,
    /// Prints one JSON object per scenario.
    #[arg(long)]
    pub(super) json: bool,
    /// Runs the first of the seeds only, and writes its full log to a file.
    #[arg(long, value_name = "FILE")]
    pub(super) trace: Option<PathBuf>,
    /// Runs each seed in two processes and compares their full logs, byte for byte.
    #[arg(long, conflicts_with = "trace")]
    pub(super) twice: bool,
    /// Also fails if no seed covered some kind of fault or fault-handling decision.
    #[arg(long, conflicts_with_all = ["trace", "twice"])]
    pub(super) coverage: bool,
    /// Plants the named bug, or `all` in turn, and finds the first seed that detects each.
    #[cfg(feature = "planted")]
    #[arg(long, value_name = "BUG", value_parser = bugs(), conflicts_with_all = ["names", "twice"])]
    pub(super) planted: Vec<String>,
    /// Number of seeds to run in parallel. Default: the number of cores.
    #[arg(long, value_name = "NUMBER")]
    jobs: Option<NonZeroUsize>,
}

impl SimArguments {
    /// The scenarios selected on the command line.
    pub(super) fn scenarios(&self) -> Vec<&'static Scenario> {
        if self.names.is_empty() {
            return ALL.iter().collect();
        }
        Scenario::every()
            .filter(|scenario| self.names.iter().any(|name| name == scenario.name))
            .collect()
    }

    /// The planted bugs selected on the command line.
    #[cfg(feature = "planted")]
    pub(super) fn planted(&self) -> Vec<planted::PlantedBug> {
        let wanted = |bug: &planted::PlantedBug| {
            self.planted
                .iter()
                .any(|name| name == ALL_BUGS || name == bug.name())
        };
        planted::PlantedBug::ALL
            .iter()
            .copied()
            .filter(wanted)
            .collect()
    }

    /// How many seeds run at once.
    pub(super) fn jobs(&self) -> usize {
        self.jobs
            .or_else(|| available_parallelism().ok())
            .map_or(1, NonZeroUsize::get)
    }
}

fn names() -> impl clap::builder::TypedValueParser<Value = String> {
    PossibleValuesParser::new(Scenario::every().map(|scenario| scenario.name)).map(|name| name)
}

/// The name that stands for all bugs.
#[cfg(feature = "planted")]
const ALL_BUGS: &str = "all";

#[cfg(feature = "planted")]
fn bugs() -> impl clap::builder::TypedValueParser<Value = String> {
    PossibleValuesParser::new(
        planted::PlantedBug::ALL
            .iter()
            .map(|bug| bug.name())
            .chain([ALL_BUGS]),
    )
    .map(|name| name)
}

fn list() -> String {
    let width = Scenario::every()
        .map(|scenario| scenario.name.len())
        .max()
        .unwrap_or(0);
    let line = |Scenario { name, about, .. }: &Scenario| format!("  {name:width$}  {about}");
    format!(
        "Scenarios:\n{}",
        Scenario::every().map(line).collect::<Vec<_>>().join("\n")
    )
}

#[test]
fn the_command_line_is_consistent() {
    use clap::CommandFactory as _;
    SimArguments::command().debug_assert();
    assert!(list().contains("one_node_power_loss"));
}
