//! Estimates the time that a rebuild of the index still needs, from the speed of its present pass.

use std::time::Duration;
use storage::store::RebuildProgress;

/// How long a pass must have run before its remaining time is estimated.
const MEASURED_MIN: Duration = Duration::from_secs(1);

/// Measures the speed of an index rebuild, to estimate its remaining time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RebuildPace {
    /// The time and progress of the current pass's first sample.
    begun: Option<(Duration, RebuildProgress)>,
}

impl RebuildPace {
    /// Estimates the seconds left at the monotonic time `now`. `None` if too little has been
    /// measured.
    pub(crate) fn seconds_left(&mut self, progress: RebuildProgress, now: Duration) -> Option<u64> {
        self.begun
            .take_if(|(_, from)| from.is_second_pass() != progress.is_second_pass());
        let (since, from) = *self.begun.get_or_insert((now, progress));
        let took = now.saturating_sub(since);
        let done = progress.done.checked_sub(from.done)?;
        let left = progress.total.saturating_sub(progress.done);
        if took < MEASURED_MIN {
            return None;
        }
        let millis = u128::from(left) * took.as_millis();
        u64::try_from(millis.checked_div(u128::from(done))? / 1000).ok()
    }

    /// Resets the measurement after a rebuild ends.
    pub(crate) fn end(&mut self) {
        self.begun = None;
    }
}

#[test]
fn time_left_is_estimated_from_the_speed_so_far() {
    let mut pace = RebuildPace::default();
    let mut left = |done, seconds| {
        let progress = RebuildProgress {
            done,
            total: 1000,
            seconds_left: None,
        };
        pace.seconds_left(progress, Duration::from_secs(seconds))
    };
    assert_eq!(left(100, 5), None, "nothing is measured yet");
    assert_eq!(left(100, 7), None, "nothing was done");
    assert_eq!(left(400, 8), Some(6));
    assert_eq!(left(500, 9), None, "the second pass has a speed of its own");
    assert_eq!(left(550, 19), Some(90));
    assert_eq!(left(1000, 109), Some(0));
}
