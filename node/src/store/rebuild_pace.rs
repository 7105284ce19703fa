//! Estimates the time that a rebuild of the index still needs, from the speed of its present pass.

use std::time::Duration;
use storage::store::RebuildProgress;

/// No estimate before so much time has passed.
const MEASURED_MIN: Duration = Duration::from_secs(1);

/// The pace of one rebuild.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RebuildPace {
    /// When the pass was first looked at, and how far it was.
    begun: Option<(Duration, RebuildProgress)>,
}

impl RebuildPace {
    /// How many seconds are left at `now`, on the monotonic clock.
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

    /// It is over.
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
