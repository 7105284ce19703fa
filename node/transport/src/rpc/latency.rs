//! Moving average of a peer's response time.

use host::lock;
use std::sync::Mutex;
use std::time::Duration;

/// A new measurement weighs an eighth. Source: RFC 6298, section 2.
const WEIGHT: u32 = 8;
/// Older measurements are forgotten, so that a peer which was slow once is tried again.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(10);

/// Moving average of a peer's response time.
#[derive(Debug, Default)]
pub(super) struct PeerLatency(Mutex<Option<SmoothedLatency>>);

#[derive(Clone, Copy, Debug)]
struct SmoothedLatency {
    mean: Duration,
    measured_at: Duration,
}

impl PeerLatency {
    /// Adds a call that took `took` and ended at `now`, monotonic.
    pub(super) fn measured(&self, took: Duration, now: Duration) {
        let mut known = lock(&self.0);
        let mean = known
            .filter(|known| known.is_fresh(now))
            .map_or(took, |known| (known.mean * (WEIGHT - 1) + took) / WEIGHT);
        *known = Some(SmoothedLatency {
            mean,
            measured_at: now,
        });
    }

    /// The average at `now`; none without a recent measurement.
    pub(super) fn at(&self, now: Duration) -> Option<Duration> {
        let known = *lock(&self.0);
        known
            .filter(|known| known.is_fresh(now))
            .map(|known| known.mean)
    }
}

impl SmoothedLatency {
    fn is_fresh(&self, now: Duration) -> bool {
        now.saturating_sub(self.measured_at) <= FORGOTTEN_AFTER
    }
}

#[test]
fn measurements_are_smoothed_and_forgotten() {
    let latency = PeerLatency::default();
    let ms = Duration::from_millis;
    let s = Duration::from_secs;
    assert_eq!(latency.at(s(0)), None);
    latency.measured(ms(8), s(1));
    assert_eq!(latency.at(s(1)), Some(ms(8)));
    latency.measured(ms(16), s(2));
    assert_eq!(latency.at(s(12)), Some(ms(9)));
    assert_eq!(latency.at(s(13)), None);
    latency.measured(ms(1), s(20));
    assert_eq!(latency.at(s(20)), Some(ms(1)));
}
