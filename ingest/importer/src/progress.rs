//! A progress bar with rate and time left, drawn on the standard error of a terminal and nowhere
//! else.

use super::report::ImportSummary;
use indicatif::{ProgressBar, ProgressStyle};
use terminal::text::{counted, grouped};
use terminal::waiting::progress_target;

/// The bar of one import; its length is the input in bytes, where that is known.
#[derive(Debug)]
pub(super) struct ImportProgress(ProgressBar);

impl ImportProgress {
    /// Creates a progress bar, which is hidden unless `draw` is set.
    pub(super) fn new(draw: bool) -> Self {
        let target = progress_target(draw);
        Self(ProgressBar::with_draw_target(None, target))
    }

    /// The time since the import began.
    pub(super) fn elapsed(&self) -> std::time::Duration {
        self.0.elapsed()
    }

    /// Resets the bar for the next file.
    pub(super) fn begin(&self, bytes_total: Option<u64>) {
        let template = match bytes_total {
            Some(_) => "{bar:32.cyan/dim} {percent:>3} %  {msg}  {eta} left",
            None => "{spinner:.cyan} {bytes} read  {msg}  {elapsed}",
        };
        let style =
            ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());
        self.0.set_style(style.progress_chars("━╸─"));
        self.0.set_length(bytes_total.unwrap_or(u64::MAX));
        self.0.set_position(0);
    }

    /// Updates the bar's position and rate.
    pub(super) fn show(&self, bytes: u64, summary: ImportSummary) {
        self.0.set_position(bytes);
        self.0.set_message(self.rate(summary));
    }

    /// Formats the number of claims so far and the rate per second.
    pub(super) fn rate(&self, summary: ImportSummary) -> String {
        let ms = self.0.elapsed().as_millis().max(1);
        let claims = summary.created + summary.existing;
        let rate = u128::from(claims) * 1000 / ms;
        let rate = grouped(u64::try_from(rate).unwrap_or(u64::MAX));
        format!("{}, {rate}/s", counted(claims, "claim"))
    }

    /// Hides the bar while `print` runs.
    pub(super) fn aside<T>(&self, print: impl FnOnce() -> T) -> T {
        self.0.suspend(print)
    }

    /// Clears the progress bar from the terminal.
    pub(super) fn finish(&self) {
        self.0.finish_and_clear();
    }
}
