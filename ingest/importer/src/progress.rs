//! The clock of one import, and what it tells its sink of its progress.

use super::report::ImportSummary;
use common::progress::SharedProgress;
use common::text::{counted, grouped};
use host::clock::{NodeClock as _, SystemClock};
use std::time::Duration;

pub(super) struct ImportProgress {
    pub(super) sink: SharedProgress,
    clock: SystemClock,
}

impl ImportProgress {
    pub(super) fn new(sink: SharedProgress) -> Self {
        let clock = SystemClock::start();
        Self { sink, clock }
    }

    /// The time since the import began.
    pub(super) fn elapsed(&self) -> Duration {
        self.clock.monotonic()
    }

    pub(super) fn show(&self, done: u64, summary: ImportSummary) {
        self.sink.advance(done, &self.rate(summary));
    }

    /// Formats the number of claims so far and the rate per second.
    pub(super) fn rate(&self, summary: ImportSummary) -> String {
        let ms = self.elapsed().as_millis().max(1);
        let claims = summary.created + summary.existing;
        let rate = u128::from(claims) * 1000 / ms;
        let rate = grouped(u64::try_from(rate).unwrap_or(u64::MAX));
        format!("{}, {rate}/s", counted(claims, "claim"))
    }
}
