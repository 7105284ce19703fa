//! Estimates the round trip to a peer from the durations of calls.
//!
//! It takes the minimum of a sliding window, as BBR does for the propagation delay (Cardwell et
//! al., ACM Queue 14(5), 2016). Load only ever adds to a call, so a busy peer does not seem far.

use super::{LAN_ROUND_TRIP_MAX, ROUND_TRIP_MAX};
use crate::id::Millis;

/// The length of a sampling window. A sample counts for one to two windows.
const PERIOD: Millis = Millis(2_500);
/// How long an estimate stays current after its last sample. It covers two reports at the longest
/// interval.
const CURRENT_FOR: Millis = Millis(25_000);

/// Estimates the round-trip time to one peer.
#[derive(Clone, Copy, Debug, Default)]
pub struct RoundTripFilter {
    /// The start of the present period, and its shortest sample.
    present: Option<(Millis, Millis)>,
    /// The shortest sample of the last period that had one.
    previous: Option<Millis>,
}

impl RoundTripFilter {
    /// Adds the duration of a call that was answered.
    pub fn sample(&mut self, took: Millis, now: Millis) {
        match &mut self.present {
            Some((since, shortest)) if now - *since < PERIOD => *shortest = took.min(*shortest),
            present => self.previous = present.replace((now, took)).map(|(_, shortest)| shortest),
        }
    }

    /// The latest estimate, however old; `None` before the first sample.
    pub fn estimate(&self) -> Option<Millis> {
        let (_, shortest) = self.present?;
        Some(shortest.min(self.previous.unwrap_or(shortest)))
    }

    /// The round trip that timeouts must allow for beyond a LAN's: zero for a peer that is near, or
    /// has not been measured.
    pub fn distance(&self) -> Millis {
        let beyond_lan = self.estimate().filter(|it| *it > LAN_ROUND_TRIP_MAX);
        beyond_lan.unwrap_or_default().min(ROUND_TRIP_MAX)
    }

    /// Whether the peer has answered lately.
    pub fn is_current(&self, now: Millis) -> bool {
        (self.present).is_some_and(|(since, _)| now - since < CURRENT_FOR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn distance_after(one_a_second: &[u64]) -> u64 {
        let mut filter = RoundTripFilter::default();
        for (second, took) in (0..).zip(one_a_second) {
            filter.sample(Millis(*took), Millis(second * 1_000));
        }
        filter.distance().0
    }

    #[test]
    fn slow_answers_do_not_make_a_peer_far() {
        assert_eq!(distance_after(&[2, 400, 90, 300, 1, 450, 200]), 0);
        assert_eq!(distance_after(&[210, 70, 400, 75]), 70);
    }

    #[test]
    fn a_longer_path_counts_within_seconds_and_a_shorter_one_at_once() {
        assert_eq!(distance_after(&[1, 70, 70, 70, 70, 70, 70]), 70);
        assert_eq!(distance_after(&[250, 250, 250, 30]), 30);
    }

    #[test]
    fn timeouts_grow_only_up_to_a_limit() {
        assert_eq!(distance_after(&[]), 0);
        assert_eq!(distance_after(&[2_000]), 300);
    }
}
