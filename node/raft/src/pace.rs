//! Adapts Raft's timeouts to the latency of the disk that holds its log.
//!
//! A leader sends no heartbeats while it syncs, and a follower receives none. The ordinary timeouts
//! allow for syncs of up to 75 ms. On a slower disk the heartbeat interval is two syncs, and all
//! other timeouts grow with it. Otherwise nodes would depose healthy leaders, one after the other.

use std::collections::VecDeque;
use std::time::Duration;

/// Number of recent control log writes used for the median write time. Its periodic time entries
/// alone produce this many in about 15 seconds.
const WRITES: usize = 32;
/// Smallest timeout multiplier worth applying; below it, the ordinary timeouts are used.
const SLOWNESS_MIN: u128 = 4;
/// Largest timeout multiplier. It gives a heartbeat interval of one second.
const SLOWNESS_MAX: u128 = 20;

/// Durations of the most recent log writes, each including one sync.
#[derive(Debug, Default)]
pub(super) struct SyncTimes(VecDeque<Duration>);

impl SyncTimes {
    /// Adds the duration of one more write.
    pub(super) fn note(&mut self, took: Duration) {
        if self.0.len() == WRITES {
            self.0.pop_front();
        }
        self.0.push_back(took);
    }

    /// Returns the median write duration, or `None` until there are enough samples.
    pub(super) fn typical(&self) -> Option<Duration> {
        let mut sorted: Vec<_> = self.0.iter().copied().collect();
        sorted.sort_unstable();
        sorted
            .get(WRITES / 2)
            .copied()
            .filter(|_| sorted.len() == WRITES)
    }
}

/// Returns the multiplier for `heartbeat` and all dependent timeouts, given that a log write takes
/// `write`.
pub(super) fn slowness(write: Duration, heartbeat: Duration) -> u32 {
    let times = (2 * write.as_nanos()).div_ceil(heartbeat.as_nanos().max(1));
    if times < SLOWNESS_MIN {
        1
    } else {
        u32::try_from(times.min(SLOWNESS_MAX)).unwrap_or(1)
    }
}

/// Whether the multiplier in use (`chosen`) is too far from the measured one (`found`). Changing it
/// costs an election, so small differences are ignored.
pub(super) fn is_off(chosen: u32, found: u32) -> bool {
    found >= 2 * chosen || 8 * found <= chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEARTBEAT: Duration = Duration::from_millis(50);

    #[test]
    fn heartbeat_on_a_slow_disk_takes_two_syncs_and_at_most_a_second() {
        let slowness = |ms| slowness(Duration::from_millis(ms), HEARTBEAT);
        assert_eq!(
            [0, 1, 75, 76, 250, 9_000].map(slowness),
            [1, 1, 1, 4, 10, 20]
        );
    }

    #[test]
    fn one_slow_write_changes_nothing() {
        let mut writes = SyncTimes::default();
        for _ in 1..WRITES {
            writes.note(Duration::from_millis(1));
        }
        assert_eq!(writes.typical(), None);
        writes.note(Duration::from_secs(5));
        assert_eq!(writes.typical(), Some(Duration::from_millis(1)));
        assert!(is_off(1, 4) && is_off(4, 8) && is_off(8, 1));
        assert!(!is_off(1, 1) && !is_off(4, 1) && !is_off(8, 15) && !is_off(20, 4));
    }
}
