//! Detects stalls of this node's own process: it was paused, swapped out, or starved of CPU time.
//!
//! A regular tick that comes late reveals the stall. A deadline that passed meanwhile says nothing
//! about other nodes or about the network, and only the node itself can know that.

use crate::id::Millis;
use std::collections::VecDeque;

/// How often [`StallWatch::tick`] is to be called.
pub const STALL_TICK: Millis = Millis(100);
/// A longer gap than this between two ticks is a stall.
const GAP_MAX: Millis = Millis(400);
/// How long a stall counts after its end. With [`GAP_MAX`] this limits how many are kept.
const COUNTS_FOR: Millis = Millis(15_000);
/// The number and total length of recent stalls from which a node counts as slow. A single stall is
/// not enough.
const SLOW_FROM: (usize, Millis) = (2, Millis(1_500));

/// The recent stalls of this process.
#[derive(Clone, Debug, Default)]
pub struct StallWatch {
    last_tick: Option<Millis>,
    /// The end time and length of each stall, oldest first.
    stalls: VecDeque<(Millis, Millis)>,
}

impl StallWatch {
    /// Notes that the process is running at `now`, and records any stall since the last tick.
    pub fn tick(&mut self, now: Millis) {
        self.stalls.extend(self.unnoted(now));
        self.stalls.retain(|(end, _)| now - *end <= COUNTS_FOR);
        self.last_tick = Some(now);
    }

    /// Whether the process has stalled since `at`, which must be at most a few seconds ago.
    pub fn has_stalled_since(&self, at: Millis, now: Millis) -> bool {
        self.recent(now).any(|(end, _)| end >= at)
    }

    /// The number and total length of recent stalls; `None` if they are too few or short to call
    /// the node slow.
    pub fn slowness(&self, now: Millis) -> Option<(usize, Millis)> {
        let times = self.recent(now).count();
        let length = self.recent(now).fold(Millis(0), |sum, stall| sum + stall.1);
        (times >= SLOW_FROM.0 && length >= SLOW_FROM.1).then_some((times, length))
    }

    fn recent(&self, now: Millis) -> impl Iterator<Item = (Millis, Millis)> {
        self.stalls.iter().copied().chain(self.unnoted(now))
    }

    /// Returns a stall that has just ended and is not recorded yet: other tasks may run before the
    /// next tick does.
    fn unnoted(&self, now: Millis) -> Option<(Millis, Millis)> {
        let gap = now - self.last_tick?;
        (gap > GAP_MAX).then_some((now, gap))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(ticks: impl IntoIterator<Item = u64>) -> StallWatch {
        let mut watch = StallWatch::default();
        ticks.into_iter().for_each(|at| watch.tick(Millis(at)));
        watch
    }

    #[test]
    fn a_stall_is_known_before_the_next_tick_and_after_it() {
        assert!(!after([0, 400]).has_stalled_since(Millis(0), Millis(500)));
        assert!(after([0, 100]).has_stalled_since(Millis(100), Millis(2_000)));
        let watch = after([0, 2_000, 2_100]);
        assert!(watch.has_stalled_since(Millis(1_000), Millis(2_100)));
        assert!(!watch.has_stalled_since(Millis(2_001), Millis(2_100)));
    }

    #[test]
    fn repeated_stalls_make_a_node_slow_until_they_lie_far_back() {
        assert_eq!(after([0, 9_000]).slowness(Millis(9_000)), None);
        assert_eq!(after([0, 500, 1_000]).slowness(Millis(1_000)), None);
        let slowness = after([0, 1_000, 2_000]).slowness(Millis(2_000));
        assert_eq!(slowness, Some((2, Millis(2_000))));
        let calm = [0, 1_000].into_iter().chain((2_000..=16_100).step_by(100));
        assert_eq!(after(calm).slowness(Millis(16_100)), None);
    }
}
