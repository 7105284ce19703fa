//! The clocks of a simulated host: a wall clock whose error the scenario sets, and a monotonic
//! clock that goes wrong in fewer ways.
//!
//! Time itself is turmoil's; nothing here reads the machine's.

use host::clock::NodeClock;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// When every simulation begins: a moment in July 2026, in milliseconds since the Unix epoch.
pub const EPOCH_MS: u64 = 1_785_000_000_000;

/// Wall clock and monotonic clock of a host. Clones are the same clocks.
#[derive(Clone, Debug, Default)]
pub struct HostClock(Arc<Mutex<ClockFaults>>);

/// What is wrong with them.
#[derive(Clone, Copy, Debug, Default)]
struct ClockFaults {
    /// How far the wall clock was set ahead, in milliseconds.
    skew_ms: i64,
    /// How much time was skipped that is not simulated, of which the monotonic clock knows nothing.
    skipped: Duration,
    /// How much time was that it does know of.
    suspended: Duration,
    /// By how many millionths both are fast, since when, and by how much they had gone wrong until
    /// then, in nanoseconds.
    fast_ppm: i64,
    fast_since: Duration,
    fast_before_ns: i64,
    /// By how much of that the wall clock was set right, in nanoseconds.
    set_right_ns: i64,
    /// The latest moment that was asked for: what is shown while no host runs.
    latest: Duration,
}

impl HostClock {
    /// Sets how far the wall clock is ahead of true time, in milliseconds; negative for behind. A
    /// change is a jump.
    pub fn set_skew_ms(&self, skew_ms: i64) {
        self.hands().skew_ms = skew_ms;
    }

    /// Lets time pass that is not simulated: the true time is so much later from now on. No process
    /// of any host may run, or it was paused without a word, as a hypervisor does it: the monotonic
    /// clock does not count that time.
    pub fn skip(&self, time: Duration) {
        self.hands().skipped += time;
    }

    /// The machine slept for so long: the same, and its monotonic clock knows of it.
    pub fn suspend(&self, time: Duration) {
        self.hands().suspended += time;
    }

    /// Makes both clocks fast by so many millionths from now on; negative for slow.
    pub fn set_fast_ppm(&self, ppm: i64) {
        let mut hands = self.hands();
        let now = hands.now();
        hands.fast_before_ns = hands.drifted_ns(now);
        (hands.fast_ppm, hands.fast_since) = (ppm, now);
    }

    /// Sets the wall clock right by a step, as far as it has drifted.
    pub fn set_right(&self) {
        let mut hands = self.hands();
        let now = hands.now();
        hands.set_right_ns = hands.drifted_ns(now);
    }

    fn hands(&self) -> MutexGuard<'_, ClockFaults> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ClockFaults {
    /// The time since the start of the simulation.
    fn now(&mut self) -> Duration {
        self.latest = turmoil::sim_elapsed().unwrap_or_default().max(self.latest);
        self.latest
    }

    /// By how much both clocks are ahead since they are not exact.
    fn drifted_ns(&self, now: Duration) -> i64 {
        let micros = i64::try_from((now - self.fast_since).as_micros()).unwrap_or(i64::MAX);
        self.fast_before_ns + micros.saturating_mul(self.fast_ppm) / 1_000
    }
}

/// A time, moved by so many nanoseconds.
fn moved(time: Duration, by_ns: i64) -> Duration {
    let by = Duration::from_nanos(by_ns.unsigned_abs());
    if by_ns < 0 {
        time.saturating_sub(by)
    } else {
        time + by
    }
}

impl NodeClock for HostClock {
    fn wall_ms(&self) -> u64 {
        let mut hands = self.hands();
        let now = hands.now();
        let shown = moved(
            now + hands.skipped + hands.suspended,
            hands.drifted_ns(now) - hands.set_right_ns,
        );
        let shown_ms = u64::try_from(shown.as_millis()).unwrap_or(u64::MAX);
        EPOCH_MS
            .saturating_add(shown_ms)
            .saturating_add_signed(hands.skew_ms)
    }

    fn monotonic(&self) -> Duration {
        let mut hands = self.hands();
        let now = hands.now();
        moved(now + hands.suspended, hands.drifted_ns(now))
    }
}

#[test]
fn correcting_a_drifted_wall_clock_leaves_the_monotonic_clock_alone() {
    let clock = HostClock::default();
    let at = |clock: &HostClock| (clock.wall_ms() - EPOCH_MS, clock.monotonic().as_millis());
    clock.hands().latest = Duration::from_secs(1_000);
    clock.set_fast_ppm(200);
    clock.hands().latest = Duration::from_secs(2_000);
    assert_eq!(at(&clock), (2_000_200, 2_000_200));
    clock.set_right();
    clock.set_fast_ppm(-100);
    clock.hands().latest = Duration::from_secs(3_000);
    assert_eq!(at(&clock), (2_999_900, 3_000_100));
    clock.suspend(Duration::from_secs(60));
    clock.skip(Duration::from_secs(600));
    assert_eq!(at(&clock), (3_659_900, 3_060_100));
}
