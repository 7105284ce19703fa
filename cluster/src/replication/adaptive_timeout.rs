//! The timeout after which another node stands in for an owner: slightly longer than owners usually
//! take.
//!
//! It is computed like the retransmission timeout of TCP (RFC 6298): the mean response time plus
//! four times the mean deviation. So few responses are late, and a client hardly notices one slow
//! node (Dean and Barroso, The Tail at Scale, CACM 56(2), 2013). If several owners are often late,
//! the cause is load, not a node. Asking more nodes would only add load, so the longest timeout
//! then applies to all.

use crate::id::NodeId;
use std::collections::BTreeMap;
use std::time::Duration;

/// The approximate number of responses that the averages cover. It is large enough that a node
/// which is slow for some seconds still counts as late.
const ANSWERS_MAX: u32 = 8_192;
/// Number of responses needed before the averages are used.
const ANSWERS_MIN: u32 = 256;
/// How many mean deviations are added to the mean.
const DEVIATIONS: u32 = 4;
/// The shortest timeout: to replace an owner earlier would gain a client little.
const SHORTEST: Duration = Duration::from_millis(5);
/// The share of recent responses that may be late, in thousandths, not counting the owner that is
/// late most often. Above it, the longest timeout applies.
const LATE_MAX: u32 = 125;
/// The approximate number of responses that count as recent.
const LAST: u32 = 64;

/// Moving averages of the response times of owners.
#[derive(Clone, Debug, Default)]
pub struct AdaptiveTimeout {
    answers: u32,
    mean: Duration,
    /// How far response times deviate from their mean, on average.
    deviation: Duration,
    /// Each owner's late responses, in thousandths of all recent responses. An owner with none has
    /// no entry.
    late: BTreeMap<NodeId, u32>,
}

impl AdaptiveTimeout {
    /// Records how long an owner took to sync a write, or how long the coordinator waited before
    /// giving up.
    pub fn took(&mut self, owner: NodeId, took: Duration) {
        self.late.retain(|_, late| {
            *late = *late * (LAST - 1) / LAST;
            *late > 0
        });
        if self.answers >= ANSWERS_MIN && took > self.usual() {
            *self.late.entry(owner).or_default() += 1_000 / LAST;
        }
        self.answers = (self.answers + 1).min(ANSWERS_MAX);
        let towards =
            |before: Duration, next: Duration| (before * (self.answers - 1) + next) / self.answers;
        (self.mean, self.deviation) = (
            towards(self.mean, took),
            towards(self.deviation, took.abs_diff(self.mean)),
        );
    }

    /// The timeout for an owner: `longest`, or less if owners are usually quicker. At least 5 ms,
    /// if `longest` is.
    pub fn deadline(&self, longest: Duration) -> Duration {
        if self.answers < ANSWERS_MIN || self.is_under_load() {
            longest
        } else {
            self.usual().min(longest)
        }
    }

    /// Whether several owners are often late. The worst one is ignored: in a cluster of three, a
    /// single slow node sends a third of all responses.
    fn is_under_load(&self) -> bool {
        let most = self.late.values().max().unwrap_or(&0);
        self.late.values().sum::<u32>() - most > LATE_MAX
    }

    fn usual(&self) -> Duration {
        (self.mean + self.deviation * DEVIATIONS).max(SHORTEST)
    }
}

#[cfg(test)]
mod tests {
    use crate::replication::adaptive_timeout::*;

    const LONGEST: Duration = Duration::from_millis(100);

    fn after(answers: impl IntoIterator<Item = u64>) -> AdaptiveTimeout {
        let mut timeout = AdaptiveTimeout::default();
        take(&mut timeout, answers);
        timeout
    }

    /// Records the response times, assigning them to three owners in turn.
    fn take(timeout: &mut AdaptiveTimeout, answers: impl IntoIterator<Item = u64>) {
        for (ms, owner) in answers.into_iter().zip([1, 2, 3].into_iter().cycle()) {
            timeout.took(NodeId(owner), Duration::from_millis(ms));
        }
    }

    fn deadline_ms(timeout: &AdaptiveTimeout) -> u128 {
        timeout.deadline(LONGEST).as_millis()
    }

    #[test]
    fn the_longest_timeout_applies_until_it_is_known_what_is_usual() {
        assert_eq!(deadline_ms(&after([1; 255])), 100);
        assert_eq!(deadline_ms(&after([1; 256])), 5, "less gains little");
        assert_eq!(
            after([1; 256])
                .deadline(Duration::from_millis(3))
                .as_millis(),
            3,
            "the setting is the longest there is"
        );
    }

    #[test]
    fn one_slow_node_among_three_stays_late_for_a_while() {
        let usual = (0..8_000).map(|n| 4 + n % 5); // mean 6 ms, deviation 1.2 ms
        let mut timeout = after(usual);
        assert_eq!(deadline_ms(&timeout), 10);
        take(&mut timeout, [5, 7, 40].repeat(300));
        assert!((12..30).contains(&deadline_ms(&timeout)), "{timeout:?}");
    }

    #[test]
    fn no_owner_is_replaced_early_while_all_are_slow() {
        let mut timeout = after([2; 8_000]);
        take(&mut timeout, [50; 20]);
        assert_eq!(deadline_ms(&timeout), 100);
        take(&mut timeout, [2; 100]);
        assert_eq!(deadline_ms(&timeout), 5, "the load is gone");
        take(&mut timeout, [2; 100]);
        assert!(timeout.late.is_empty(), "{timeout:?}");
    }

    #[test]
    fn two_slow_nodes_are_a_sign_of_load() {
        let mut timeout = after([2; 8_000]);
        take(&mut timeout, [2, 50, 50].repeat(20));
        assert_eq!(deadline_ms(&timeout), 100);
    }
}
