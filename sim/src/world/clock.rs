//! The clocks of a simulated host. Both can drift, and a scenario can also make the wall clock
//! jump.
//!
//! Both are based on turmoil's time, and never read the real clock.

use host::clock::NodeClock;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// When every simulation begins: a moment in July 2026, in milliseconds since the Unix epoch.
pub const EPOCH_MS: u64 = 1_785_000_000_000;

/// Wall clock and monotonic clock of a host. Clones are the same clocks.
#[derive(Clone, Debug, Default)]
pub struct HostClock(Arc<Mutex<ClockFaults>>);

/// The errors injected into a host's clocks.
#[derive(Clone, Copy, Debug, Default)]
struct ClockFaults {
    /// How far the wall clock was set ahead, in milliseconds.
    skew_ms: i64,
    /// Total time skipped on the wall clock only.
    skipped: Duration,
    /// Total time spent suspended, which both clocks count.
    suspended: Duration,
    /// Drift rate of both clocks in parts per million, in force since `fast_since`.
    /// `fast_before_ns` is the drift accumulated before then.
    fast_ppm: i64,
    fast_since: Duration,
    fast_before_ns: i64,
    /// Drift already corrected on the wall clock, in nanoseconds.
    set_right_ns: i64,
    /// The latest simulated time that was read. The clocks use it while no host is running.
    latest: Duration,
}

impl HostClock {
    /// Sets how far the wall clock is ahead of true time, in milliseconds; negative for behind. A
    /// change is a jump.
    pub fn set_skew_ms(&self, skew_ms: i64) {
        self.hands().skew_ms = skew_ms;
    }

    /// Advances only the wall clock by `time`, without simulating that period. A running process
    /// sees this as a hypervisor pause.
    pub fn skip(&self, time: Duration) {
        self.hands().skipped += time;
    }

    /// Advances both clocks by `time`, as if the machine had been suspended.
    pub fn suspend(&self, time: Duration) {
        self.hands().suspended += time;
    }

    /// Makes both clocks run fast by `ppm` parts per million from now on; negative for slow.
    pub fn set_fast_ppm(&self, ppm: i64) {
        let mut hands = self.hands();
        let now = hands.now();
        hands.fast_before_ns = hands.drifted_ns(now);
        (hands.fast_ppm, hands.fast_since) = (ppm, now);
    }

    /// Steps the wall clock to cancel its accumulated drift.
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

    /// Total drift of both clocks at `now`, in nanoseconds; positive if they are ahead.
    fn drifted_ns(&self, now: Duration) -> i64 {
        let micros = i64::try_from((now - self.fast_since).as_micros()).unwrap_or(i64::MAX);
        self.fast_before_ns + micros.saturating_mul(self.fast_ppm) / 1_000
    }
}

/// Shifts `time` by a signed number of nanoseconds, saturating at zero.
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
