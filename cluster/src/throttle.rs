//! Limits how fast a node works in the background, so that its clients hardly notice.
//!
//! Each step of [`BackgroundWork`] is followed by a pause that grows with the duration of the step,
//! so slow disks and busy cores slow all of it down.
//!
//! Transferred records are also limited in bytes per second, by a leaky bucket: stored bytes drain
//! at a fixed rate, and the next step waits until earlier ones have drained (Turner, IEEE
//! Communications Magazine 24(10), 1986). The pause between transfers depends on how many nodes
//! receive partitions at the same time: see [`rest_percent`].

use crate::id::Millis;
use std::time::Duration;

/// The cap on the number of receivers in `rest_percent`. Without it, each would get so small a
/// share that transfers would take for ever.
const TAKERS_MAX: usize = 4;
/// Caps the pause after a step of stored records, and the step duration from which other background
/// pauses are computed. A short stall of the machine then causes no long pause, and transfers
/// finish even if clients use all capacity.
const REST_MAX: Duration = Duration::from_millis(250);

/// Work that clients do not wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackgroundWork {
    /// Transferring records to a node that lacks them. Runs half of the time.
    Repair,
    /// Comparing records with peers, which can wait a little longer than repair.
    Comparison,
    /// Rewriting a log segment. One of 64 MiB takes about ten seconds.
    Compaction,
    /// Checking the index against the log, and scanning for damaged records. After a crash, this
    /// runs just when the node has the most records to fetch.
    Maintenance,
    /// Copying segments into a backup, which slows down concurrent writes.
    Backup,
    /// Rebuilding the text index after a start. Its threads yield to all others.
    TextIndex,
}

impl BackgroundWork {
    /// The pause after a step that took `took`.
    pub fn rest_after(self, took: Duration) -> Duration {
        let times = match self {
            Self::Repair | Self::TextIndex => 1,
            Self::Comparison => 2,
            Self::Compaction => 3,
            Self::Maintenance => 7,
            Self::Backup => 8,
        };
        took.min(REST_MAX) * times
    }
}

/// Records that were stored in one step.
#[derive(Clone, Copy, Debug)]
pub struct StoredStep {
    /// The total size of the records.
    pub bytes: u64,
    /// How long the step took.
    pub took: Duration,
    /// The pause after the step, in percent of its duration: see [`rest_percent`].
    pub rest_percent: u32,
}

/// Returns the pause after a step, in percent of its duration. `takers` is the number of nodes that
/// are receiving partitions. They share the same senders, which also serve clients, so all
/// receivers together work half of the time, like a single returning node. A single receiver that
/// restores `missing` copies works two thirds of the time.
pub fn rest_percent(takers: usize, missing: bool) -> u32 {
    match u32::try_from(takers.min(TAKERS_MAX)).unwrap_or(1) {
        0 => 100,
        1 if missing => 50,
        takers => (2 * takers - 1) * 100,
    }
}

/// Limits the rate at which a node stores transferred records, across all its sessions.
#[derive(Clone, Debug)]
pub struct StorePace {
    bytes_per_second: u64,
    /// The time at which the rate limit has caught up with all bytes stored so far.
    free_at: Millis,
}

impl StorePace {
    /// Allows at most `bytes_per_second`, at least 1.
    pub fn new(bytes_per_second: u64) -> Self {
        Self {
            bytes_per_second: bytes_per_second.max(1),
            free_at: Millis(0),
        }
    }

    /// The current limit in bytes per second.
    pub fn bytes_per_second(&self) -> u64 {
        self.bytes_per_second
    }

    /// Sets another rate, at least 1. Bytes that were stored before drain at the new rate, too.
    pub fn limit(&mut self, bytes_per_second: u64, now: Millis) {
        let before = self.bytes_per_second;
        let after = bytes_per_second.max(1);
        let left =
            u128::from((self.free_at.max(now) - now).0) * u128::from(before) / u128::from(after);
        self.free_at = now + Millis(u64::try_from(left).unwrap_or(u64::MAX));
        self.bytes_per_second = after;
    }

    /// Counts a step. Returns when the next one may begin. `now` never goes back.
    pub fn take(&mut self, step: StoredStep, now: Millis) -> Millis {
        let drains_in = Millis(step.bytes.saturating_mul(1_000) / self.bytes_per_second);
        let rest = Millis::from((step.took * step.rest_percent / 100).min(REST_MAX));
        self.free_at = self.free_at.max(now) + drains_in.max(rest);
        self.free_at
    }
}

#[cfg(test)]
mod tests {
    use crate::throttle::*;
    use proptest::prelude::*;

    fn bytes(bytes: u64) -> StoredStep {
        StoredStep {
            bytes,
            took: Duration::ZERO,
            rest_percent: 100,
        }
    }

    fn lasting(ms: u64) -> StoredStep {
        StoredStep {
            bytes: 1,
            took: Duration::from_millis(ms),
            rest_percent: 100,
        }
    }

    #[test]
    fn bytes_drain_at_the_rate_and_idle_time_is_not_saved_up() {
        let mut pace = StorePace::new(1_000);
        assert_eq!(pace.take(bytes(1_000), Millis(50)), Millis(1_050));
        assert_eq!(pace.take(bytes(500), Millis(60)), Millis(1_550));
        assert_eq!(pace.take(bytes(100), Millis(9_000)), Millis(9_100));
    }

    #[test]
    fn work_is_followed_by_a_pause_as_long_up_to_a_limit() {
        let mut pace = StorePace::new(1_000);
        assert_eq!(pace.take(lasting(20), Millis(100)), Millis(120));
        assert_eq!(
            pace.take(
                StoredStep {
                    bytes: 100,
                    ..lasting(20)
                },
                Millis(200)
            ),
            Millis(300),
            "the longer of the two counts"
        );
        assert_eq!(pace.take(lasting(60_000), Millis(60_300)), Millis(60_550));
    }

    #[test]
    fn concurrent_receivers_work_half_of_the_time_together() {
        let rest = |takers, missing| {
            let step = StoredStep {
                rest_percent: rest_percent(takers, missing),
                ..lasting(10)
            };
            StorePace::new(1_000_000).take(step, Millis(0)).0
        };
        assert_eq!(
            [0, 1, 2, 3, 50].map(|takers| rest(takers, false)),
            [10, 10, 30, 50, 70]
        );
        assert_eq!(
            [1, 2, 3].map(|takers| rest(takers, true)),
            [5, 30, 50],
            "one alone hurries"
        );
    }

    #[test]
    fn a_new_rate_applies_at_once() {
        let mut pace = StorePace::new(1_000);
        assert_eq!(pace.take(bytes(4_000), Millis(0)), Millis(4_000));
        pace.limit(2_000, Millis(1_000));
        assert_eq!(
            (
                pace.bytes_per_second(),
                pace.take(bytes(2_000), Millis(1_000))
            ),
            (2_000, Millis(3_500))
        );
        pace.limit(0, Millis(9_000));
        assert_eq!(pace.take(bytes(1), Millis(9_000)), Millis(10_000));
    }

    proptest! {
        #[test]
        fn stores_never_exceed_the_rate(
            takes in prop::collection::vec(0_u64..100_000, 1..50),
            rate in 1_000_u64..1_000_000,
        ) {
            let mut pace = StorePace::new(rate);
            let mut now = Millis(0);
            for taken in &takes {
                now = pace.take(bytes(*taken), now);
            }
            let least_ms = takes.iter().map(|bytes| bytes * 1_000 / rate).sum::<u64>();
            prop_assert!(now.0 >= least_ms);
        }
    }
}
