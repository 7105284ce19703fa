//! Moving average of a peer's response time.

use host::lock;
use std::sync::Mutex;
use std::time::Duration;

/// Each new sample contributes one eighth to the average, as in RFC 6298, section 2.
const WEIGHT: u32 = 8;
/// The average expires after this long without a sample, so that a peer that was slow once is tried
/// again.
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
    /// Records a call that lasted `took` and ended at the monotonic time `now`.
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

    /// Returns the average at `now`, or `None` if there is no recent sample.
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
