//! The command line: runs seeds of scenarios on all cores, and prints the results and how to replay
//! a failed seed.
//!
//! Each seed runs in its own thread, so none of its state outlives it. Only the runner reads the
//! machine's clock, to report the speed.

mod arguments;
mod coverage;
mod isolation;
#[cfg(feature = "planted")]
mod planted;
mod progress;
mod report;
mod seeds;
mod twice;

pub use seeds::SeedRange;

use crate::coverage::ReachedSites;
use crate::run::{RunFailure, RunOutcome, run};
use crate::scenario::Scenario;
use crate::trace::{LogDigest, SimTime, TraceLog};
use arguments::SimArguments;
use clap::Parser as _;
use coverage::SiteCoverage;
use isolation::isolated;
use progress::SeedProgress;
use report::ScenarioReport;
use std::fs::File;
use std::io::{self, LineWriter};
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

/// Runs the program `sim`. Exits with 0 if all checks pass, 1 if one fails, and 2 on a usage or I/O
/// error.
pub fn main() -> ExitCode {
    let arguments = SimArguments::parse();
    #[cfg(feature = "planted")]
    if !arguments.planted.is_empty() {
        return exit_code(planted::hunt(&arguments));
    }
    exit_code(run_all(&arguments))
}

/// Runs the selected scenarios, and returns whether all passed.
fn run_all(arguments: &SimArguments) -> io::Result<bool> {
    let scenarios = arguments.scenarios();
    if arguments.twice {
        return scenarios.iter().try_fold(true, |held, scenario| {
            Ok(twice::compare(scenario, arguments)? && held)
        });
    }
    let reports = match &arguments.trace {
        Some(file) => scenarios
            .iter()
            .map(|&scenario| {
                let seed = arguments.seeds.first();
                let (outcome, took) = timed(|| traced(file, move |now| run(scenario, seed, now)));
                let report = ScenarioReport::of(scenario, &[(seed, outcome?)], took);
                print(&report, arguments);
                Ok(report)
            })
            .collect::<io::Result<Vec<_>>>()?,
        None => all(&scenarios, arguments),
    };
    let failed: Vec<_> = reports.iter().filter(|report| !report.held()).collect();
    if scenarios.len() > 1 && !failed.is_empty() {
        eprintln!("\nFailed scenarios:");
        failed
            .iter()
            .for_each(|report| eprintln!("{}{}", report.scenario(), report.failures()));
    }
    let mut held = failed.is_empty();
    if arguments.coverage {
        let coverage = SiteCoverage::of(&reports);
        eprintln!("\n{}", coverage.table());
        held &= coverage.is_whole();
    }
    Ok(held)
}

fn exit_code(held: io::Result<bool>) -> ExitCode {
    match held {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("sim: {error}");
            ExitCode::from(2)
        }
    }
}

/// The results of one scenario's seeds so far.
struct SeedBatch {
    scenario: &'static Scenario,
    outcomes: Vec<(u64, RunOutcome)>,
    took: Duration,
}

/// Runs all seeds of all scenarios, several at once. The report of a scenario is printed once it
/// and those before it are done.
fn all(scenarios: &[&'static Scenario], arguments: &SimArguments) -> Vec<ScenarioReport> {
    let seeds: Vec<_> = arguments.seeds.iter().collect();
    let runs: Vec<_> = (0..scenarios.len())
        .flat_map(|place| seeds.iter().map(move |seed| (place, *seed)))
        .collect();
    let batch = |scenario: &&'static Scenario| SeedBatch {
        scenario,
        outcomes: Vec::new(),
        took: Duration::ZERO,
    };
    let mut batches: Vec<_> = scenarios.iter().map(batch).collect();
    let next = AtomicUsize::new(0);
    let mut progress = SeedProgress::of(runs.len());
    let mut reports = Vec::new();
    let (ended, endings) = mpsc::channel();
    thread::scope(|scope| {
        for _ in 0..arguments.jobs() {
            let ended = ended.clone();
            let next = &next;
            let runs = &runs;
            scope.spawn(move || {
                while let Some((place, seed)) =
                    runs.get(next.fetch_add(1, Ordering::Relaxed)).copied()
                {
                    let Some(&scenario) = scenarios.get(place) else {
                        return;
                    };
                    let (outcome, took) =
                        timed(|| alone(move || run(scenario, seed, SimTime::default())));
                    if ended.send((place, seed, outcome, took)).is_err() {
                        return;
                    }
                }
            });
        }
        drop(ended);
        for (place, seed, outcome, took) in endings {
            let Some(batch) = batches.get_mut(place) else {
                continue;
            };
            progress.ended(batch.scenario, seed, outcome.failure.as_ref());
            batch.outcomes.push((seed, outcome));
            batch.took += took;
            while let Some(batch) = batches
                .get_mut(reports.len())
                .filter(|batch| batch.outcomes.len() == seeds.len())
            {
                batch.outcomes.sort_by_key(|(seed, _)| *seed);
                let report = ScenarioReport::of(batch.scenario, &batch.outcomes, batch.took);
                progress.aside(|| print(&report, arguments));
                reports.push(report);
            }
        }
    });
    progress.finish();
    reports
}

#[expect(
    clippy::print_stdout,
    reason = "the report is what this program prints"
)]
fn print(report: &ScenarioReport, arguments: &SimArguments) {
    println!(
        "{}",
        if arguments.json {
            report.json()
        } else {
            report.table()
        }
    );
}

/// Runs `work`, and returns its result with the real time that it took.
#[expect(
    clippy::disallowed_methods,
    reason = "real time is only reported, and never affects a run"
)]
fn timed<T>(work: impl FnOnce() -> T) -> (T, Duration) {
    let begun = Instant::now();
    (work(), begun.elapsed())
}

/// Runs one seed with its full log in `file`, and prints the log's digest if the run ends.
fn traced(
    file: &Path,
    seed: impl FnOnce(SimTime) -> RunOutcome + Send + 'static,
) -> io::Result<RunOutcome> {
    // After a panic, nothing may be left to flush the last lines.
    let sink = Box::new(LineWriter::new(File::create(file)?));
    let ran = isolated(|| {
        let now = SimTime::default();
        TraceLog::of(sink, now.clone(), || seed(now))
    });
    let (outcome, LogDigest { lines, hash }) = match ran {
        Ok(ran) => ran?,
        Err(panic) => return Ok(broken(panic)),
    };
    eprintln!("{}: {lines} lines, hash {hash:016x}", file.display());
    Ok(outcome)
}

/// Runs a seed in a thread of its own.
fn alone(seed: impl FnOnce() -> RunOutcome + Send + 'static) -> RunOutcome {
    isolated(seed).unwrap_or_else(broken)
}

fn broken(what: String) -> RunOutcome {
    RunOutcome {
        failure: Some(RunFailure::Broken(what)),
        figures: crate::run::RunFigures::default(),
        simulated: Duration::ZERO,
        reached: ReachedSites::default(),
    }
}

/// The command that runs a seed again, with its log.
fn replay(scenario: &Scenario, seed: u64) -> String {
    format!(
        "cargo run -p sim -- --scenario {} --seeds {seed} --trace {}-{seed}.log",
        scenario.name, scenario.name
    )
}
