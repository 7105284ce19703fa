//! Measures how much transfers of records delay client writes, and lengthens the pauses between
//! transfers accordingly.
//!
//! It works like a background transfer that yields to other traffic (LEDBAT, RFC 6817): it knows
//! the delay without transfers, and slows down if the delay grows. It slows down quickly, and
//! speeds up slowly.

use crate::id::Millis;
use std::time::Duration;

/// The interval between measurements of the delay of client writes.
const LOOK_EVERY: Millis = Millis(500);
/// Minimum number of writes in one measurement. If there are fewer, they are measured together with
/// later ones.
const WRITES_MIN: u64 = 20;
/// If there are too few writes to measure for this long, pauses return to their normal length,
/// since no client is known to be slowed down.
const FORGOTTEN_AFTER: Millis = Millis(5_000);
/// The tolerated mean write latency, in percent of the latency without transfers. The slowest
/// writes are delayed more.
const TOLERATED_PERCENT: u64 = 120;
/// The longest pauses, in percent of normal ones. They are limited so that transfers still finish.
const RESTS_PERCENT_MAX: u32 = 300;

/// Client writes since a node started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClientWrites {
    /// Number of acknowledged writes.
    pub count: u64,
    /// The total duration of the acknowledged writes.
    pub took: Duration,
}

/// Compares write latency with its baseline, and lengthens the pauses between transfers if it
/// rises.
#[derive(Clone, Copy, Debug)]
pub struct WriteDelay {
    /// Moving average of a write's duration without transfers; zero if unknown.
    base: Duration,
    /// The writes that were measured so far, and when.
    seen: (ClientWrites, Millis),
    looked_at: Millis,
    /// The length of the pauses between record transfers, in percent of the normal length.
    rests_percent: u32,
}

impl Default for WriteDelay {
    fn default() -> Self {
        Self {
            base: Duration::ZERO,
            seen: (ClientWrites::default(), Millis(0)),
            looked_at: Millis(0),
            rests_percent: 100,
        }
    }
}

impl WriteDelay {
    /// Whether it is time to measure the delay of client writes again.
    pub fn is_due(&self, now: Millis) -> bool {
        now - self.looked_at >= LOOK_EVERY
    }

    /// Measures the writes since the last call. `is_moving` says whether records are being
    /// transferred.
    pub fn look(&mut self, writes: ClientWrites, is_moving: bool, now: Millis) {
        self.looked_at = now;
        let (before, since) = self.seen;
        let count = writes.count.saturating_sub(before.count);
        if count < WRITES_MIN {
            if now - since >= FORGOTTEN_AFTER {
                (self.seen, self.rests_percent) = ((writes, now), 100);
            }
            return;
        }
        let mean =
            writes.took.saturating_sub(before.took) / u32::try_from(count).unwrap_or(u32::MAX);
        self.seen = (writes, now);
        if !is_moving {
            self.base = if self.base.is_zero() {
                mean
            } else {
                (self.base * 7 + mean) / 8
            };
            self.rests_percent = 100;
        } else if !self.base.is_zero() {
            let is_felt =
                mean.as_micros() * 100 > self.base.as_micros() * u128::from(TOLERATED_PERCENT);
            let percent = self.rests_percent;
            self.rests_percent = if is_felt {
                percent * 3 / 2
            } else {
                percent * 9 / 10
            }
            .clamp(100, RESTS_PERCENT_MAX);
        }
    }

    /// The length of the pauses between record transfers, in percent of the normal length: 100
    /// to 300.
    pub fn rests_percent(&self) -> u32 {
        self.rests_percent
    }
}

#[cfg(test)]
mod tests {
    use crate::anti_entropy::write_delay::*;

    /// A node whose clients write 50 times in each half second.
    #[derive(Default)]
    struct WritingNode(WriteDelay, ClientWrites, Millis);

    impl WritingNode {
        fn half_a_second(&mut self, each_ms: u64, is_moving: bool) -> u32 {
            self.1.count += 50;
            self.1.took += Duration::from_millis(50 * each_ms);
            self.passes(LOOK_EVERY, is_moving)
        }

        fn passes(&mut self, time: Millis, is_moving: bool) -> u32 {
            self.2 = self.2 + time;
            assert!(self.0.is_due(self.2));
            self.0.look(self.1, is_moving, self.2);
            self.0.rests_percent()
        }
    }

    #[test]
    fn pauses_grow_while_writes_are_delayed_and_shrink_afterwards() {
        let mut node = WritingNode::default();
        assert_eq!(
            [10, 10, 10].map(|ms| node.half_a_second(ms, false)),
            [100; 3]
        );
        assert_eq!(
            [12, 15, 15, 30, 30].map(|ms| node.half_a_second(ms, true)),
            [100, 150, 225, 300, 300]
        );
        assert_eq!([11, 11].map(|ms| node.half_a_second(ms, true)), [270, 243]);
        assert_eq!(
            node.half_a_second(11, false),
            100,
            "the next change begins as this one did"
        );
    }

    #[test]
    fn a_load_that_grew_before_the_transfer_is_no_delay() {
        let mut node = WritingNode::default();
        node.half_a_second(1, false);
        for _ in 0..40 {
            node.half_a_second(20, false);
        }
        assert_eq!(node.half_a_second(20, true), 100);
    }

    #[test]
    fn pauses_return_to_normal_when_clients_stop_writing() {
        let mut node = WritingNode::default();
        node.half_a_second(10, false);
        assert_eq!(
            [30, 30, 30].map(|ms| node.half_a_second(ms, true)),
            [150, 225, 300]
        );
        assert_eq!(
            [1, 4].map(|s| node.passes(Millis(s * 1_000), true)),
            [300, 100]
        );
    }

    #[test]
    fn a_node_without_a_baseline_measures_no_delay() {
        let mut node = WritingNode::default();
        assert_eq!([10, 90].map(|ms| node.half_a_second(ms, true)), [100, 100]);
    }
}
