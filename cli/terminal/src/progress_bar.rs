//! Prints the notes of long work on standard error, and draws its progress if that is a terminal.

use crate::console::{CommandConsole, SPINNER_TICK, tell};
use crate::waiting::progress_target;
use common::progress::ProgressSink;
use host::lock;
use indicatif::{ProgressBar, ProgressStyle};
use std::sync::{Arc, Mutex};

/// The progress of one command.
#[derive(Debug)]
pub struct TerminalProgress {
    is_drawn: bool,
    /// The bar of the step that is under way.
    bar: Mutex<Option<ProgressBar>>,
}

impl TerminalProgress {
    /// A sink that draws if `console` allows it.
    pub fn of(console: &CommandConsole<'_>) -> Arc<Self> {
        Arc::new(Self {
            is_drawn: console.progress,
            bar: Mutex::default(),
        })
    }

    /// Hides the bar while `print` runs.
    pub fn aside<T>(&self, print: impl FnOnce() -> T) -> T {
        let bar = lock(&self.bar).clone();
        match bar {
            Some(bar) => bar.suspend(print),
            None => print(),
        }
    }

    fn begin(&self, total: Option<u64>, template: &str) -> ProgressBar {
        self.finish();
        let style =
            ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());
        let bar = ProgressBar::with_draw_target(total, progress_target(self.is_drawn));
        lock(&self.bar)
            .insert(bar.with_style(style.progress_chars("━╸─")))
            .clone()
    }
}

impl ProgressSink for TerminalProgress {
    fn note(&self, text: &str) {
        self.aside(|| tell(text));
    }

    fn begin_step(&self, name: &str) {
        let spinner = self.begin(None, "{spinner:.cyan} {msg}  {elapsed}");
        spinner.set_message(name.to_owned());
        spinner.enable_steady_tick(SPINNER_TICK);
    }

    fn begin_count(&self, total: Option<u64>) {
        let template = match total {
            Some(_) => "{bar:32.cyan/dim} {percent:>3} %  {msg}  {eta} left",
            None => "{spinner:.cyan} {bytes} read  {msg}  {elapsed}",
        };
        self.begin(total, template);
    }

    fn advance(&self, done: u64, state: &str) {
        if let Some(bar) = &*lock(&self.bar) {
            bar.set_position(done);
            bar.set_message(state.to_owned());
        }
    }

    fn finish(&self) {
        if let Some(bar) = lock(&self.bar).take() {
            bar.finish_and_clear();
        }
    }
}
