//! Shows progress while seeds run: a bar on a terminal, elsewhere a line now and then.

use super::replay;
use crate::run::RunFailure;
use crate::scenario::Scenario;
use indicatif::{ProgressBar, ProgressStyle};
use std::time::Duration;

/// Interval between progress lines when no progress bar is shown.
const SILENT_MAX: Duration = Duration::from_secs(30);

/// Progress over the seeds of all scenarios.
#[derive(Debug)]
pub(super) struct SeedProgress {
    bar: ProgressBar,
    /// Number of [`SILENT_MAX`] intervals that had elapsed at the last progress line.
    said: u64,
}

impl SeedProgress {
    pub(super) fn of(seeds: usize) -> Self {
        let bar = ProgressBar::new(u64::try_from(seeds).unwrap_or(u64::MAX));
        let style = ProgressStyle::with_template("{msg} {bar:40} {pos}/{len} seeds, {eta} left");
        Self {
            bar: style.map_or(bar.clone(), |style| bar.with_style(style)),
            said: 0,
        }
    }

    /// Counts a finished seed, and prints its failure, if any.
    pub(super) fn ended(&mut self, scenario: &Scenario, seed: u64, failure: Option<&RunFailure>) {
        self.bar.set_message(scenario.name);
        self.bar.inc(1);
        if let Some(failure) = failure {
            self.aside(|| {
                eprintln!(
                    "{}: seed {seed}: {failure}\n  replay: {}",
                    scenario.name,
                    replay(scenario, seed)
                )
            });
        }
        let silences = self.bar.elapsed().as_secs() / SILENT_MAX.as_secs();
        if self.bar.is_hidden() && self.said < silences {
            self.said = silences;
            let seeds = self.bar.length().unwrap_or_default();
            eprintln!(
                "{} of {seeds} seeds, {} s left",
                self.bar.position(),
                self.bar.eta().as_secs()
            );
        }
    }

    /// Hides the progress bar while `print` runs.
    pub(super) fn aside(&self, print: impl FnOnce()) {
        self.bar.suspend(print);
    }

    pub(super) fn finish(&self) {
        self.bar.finish_and_clear();
    }
}
