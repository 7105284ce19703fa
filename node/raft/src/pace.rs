//! Fits Raft's timeouts to the disk that its log is on.
//!
//! A leader sends no heartbeats while it syncs, and a follower receives none. The ordinary timeouts
//! allow for syncs of up to 75 ms. On a slower disk the heartbeat interval is two syncs, and all
//! other timeouts grow with it. Otherwise nodes would depose healthy leaders, one after the other.

use std::collections::VecDeque;
use std::time::Duration;

/// How many of the last writes the typical one is taken from: about a quarter of a minute of time
/// marks.
const WRITES: usize = 32;
/// How many times longer the timeouts must become for a change to be worth it.
const SLOWNESS_MIN: u128 = 4;
/// The most times longer: the heartbeat interval is a second then.
const SLOWNESS_MAX: u128 = 20;

/// How long the last writes to the log took, each with one sync.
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

    /// The median of these times, once there are enough.
    pub(super) fn typical(&self) -> Option<Duration> {
        let mut sorted: Vec<_> = self.0.iter().copied().collect();
        sorted.sort_unstable();
        sorted
            .get(WRITES / 2)
            .copied()
            .filter(|_| sorted.len() == WRITES)
    }
}

/// By how much to multiply `heartbeat`, and every timeout that depends on it, if a write takes this
/// long.
pub(super) fn slowness(write: Duration, heartbeat: Duration) -> u32 {
    let times = (2 * write.as_nanos()).div_ceil(heartbeat.as_nanos().max(1));
    if times < SLOWNESS_MIN {
        1
    } else {
        u32::try_from(times.min(SLOWNESS_MAX)).unwrap_or(1)
    }
}

/// Whether the timeouts for the slowness `chosen` do not suit the one that was `found` any more. A
/// new choice costs an election, so small changes do not count.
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
