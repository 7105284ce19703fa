//! The writers' history: the acknowledged claims, the failed attempts, and how long failures
//! lasted.

use model::RecordId;
use std::time::Duration;

/// The acknowledgements and failures that one or more writers observed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DemoHistory {
    /// Every claim that a node acknowledged.
    pub acknowledged: Vec<AcknowledgedClaim>,
    /// The lowest number of copies in any receipt. `None` if no claim was acknowledged.
    pub copies_min: Option<u64>,
    /// Number of write attempts, including retries.
    pub attempts: u64,
    /// The write attempts that failed.
    pub failed_attempts: Vec<FailedAttempt>,
    /// Number of claims for which every attempt failed. Some may still have been stored.
    pub failed_writes: u64,
}

/// A claim that a demo writer sent and a node acknowledged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcknowledgedClaim {
    /// The record id of the acknowledged claim.
    pub id: RecordId,
    /// The subject of the acknowledged claim.
    pub subject: String,
    /// When the claim was acknowledged, on the writers' clock.
    pub at: Duration,
    /// Time from the first attempt to the acknowledgement.
    pub took: Duration,
}

/// A failed attempt to write a claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedAttempt {
    /// When the attempt failed, on the writers' clock.
    pub at: Duration,
    /// The error that the writer received.
    pub why: String,
}

impl DemoHistory {
    /// Merges another writer's history into this one.
    pub fn add(&mut self, other: Self) {
        let Self {
            acknowledged,
            copies_min,
            attempts,
            failed_attempts,
            failed_writes,
        } = other;
        self.acknowledged.extend(acknowledged);
        self.copies_min = self.copies_min.into_iter().chain(copies_min).min();
        self.attempts += attempts;
        self.failed_attempts.extend(failed_attempts);
        self.failed_writes += failed_writes;
    }

    /// How many claims were acknowledged after `kill`.
    pub fn acknowledged_after(&self, kill: Duration) -> usize {
        self.since(kill).count()
    }

    /// The longest write latency, including retries, among claims acknowledged after `kill`. Zero
    /// if there are none.
    pub fn slowest_after(&self, kill: Duration) -> Duration {
        self.since(kill)
            .map(|claim| claim.took)
            .max()
            .unwrap_or_default()
    }

    fn since(&self, kill: Duration) -> impl Iterator<Item = &AcknowledgedClaim> {
        self.acknowledged
            .iter()
            .filter(move |claim| claim.at > kill)
    }

    /// How long clients saw errors: the time from `kill` to the last failed attempt. Zero if no
    /// attempt failed after the kill.
    pub fn errors_seen_for(&self, kill: Duration) -> Duration {
        let failed = self
            .failed_attempts
            .iter()
            .map(|attempt| attempt.at.saturating_sub(kill));
        failed.max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(at_ms: u64) -> FailedAttempt {
        FailedAttempt {
            at: Duration::from_millis(at_ms),
            why: "no answer".to_owned(),
        }
    }

    #[test]
    fn errors_are_seen_from_the_kill_to_the_last_failed_attempt() {
        let ms = Duration::from_millis;
        let mut history = DemoHistory {
            failed_attempts: vec![failed(1250), failed(900)],
            ..DemoHistory::default()
        };
        assert_eq!(history.errors_seen_for(ms(1000)), ms(250));
        history.add(DemoHistory {
            failed_attempts: vec![failed(1400)],
            attempts: 3,
            ..DemoHistory::default()
        });
        assert_eq!(
            (history.errors_seen_for(ms(1000)), history.attempts),
            (ms(400), 3)
        );
        assert_eq!(
            DemoHistory::default().errors_seen_for(ms(1000)),
            Duration::ZERO
        );
    }

    #[test]
    fn an_acknowledgement_before_the_kill_does_not_count_as_one_after_it() {
        let ms = Duration::from_millis;
        let claim = |at, took| AcknowledgedClaim {
            id: RecordId([1; 32]),
            subject: "demo://x".to_owned(),
            at: ms(at),
            took: ms(took),
        };
        let mut history = DemoHistory {
            acknowledged: vec![claim(900, 700)],
            ..DemoHistory::default()
        };
        assert_eq!(
            (
                history.acknowledged_after(ms(1000)),
                history.slowest_after(ms(1000))
            ),
            (0, Duration::ZERO)
        );
        history
            .acknowledged
            .extend([claim(1100, 20), claim(1400, 360)]);
        assert_eq!(
            (
                history.acknowledged_after(ms(1000)),
                history.slowest_after(ms(1000))
            ),
            (2, ms(360))
        );
    }

    #[test]
    fn the_fewest_copies_count() {
        let of = |copies_min| DemoHistory {
            copies_min,
            ..DemoHistory::default()
        };
        let mut all = of(None);
        [of(Some(2)), of(None), of(Some(1)), of(Some(3))]
            .into_iter()
            .for_each(|history| all.add(history));
        assert_eq!(all.copies_min, Some(1));
    }
}
