//! The retry loop: exponential backoff, which a node's `Retry-After` overrides.
//!
//! The caller supplies the functions that send and wait.

use std::time::Duration;

/// How often to try, and how long to wait in between.
#[derive(Clone, Copy, Debug)]
pub struct RetryPolicy {
    /// Maximum number of consecutive attempts without progress.
    pub attempts_max: u32,
    /// The delay before the first retry. It doubles with each further retry.
    pub wait_min: Duration,
    /// The maximum delay between retries, even if a node asks for a longer one.
    pub wait_max: Duration,
}

/// The outcome of one attempt, which tells the retry loop whether to try again.
#[derive(Debug)]
pub enum Attempt<T> {
    /// The result is final: a retry would not change it.
    Final(T),
    /// The attempt failed, but a retry may succeed.
    Retry {
        /// The result to return if the operation is not retried.
        outcome: T,
        /// Whether a part of the work got done. The count of attempts then starts again.
        made_progress: bool,
        /// The wait that the node asks for.
        retry_after: Option<Duration>,
    },
}

impl<T> Attempt<T> {
    /// A retryable attempt that made no progress.
    pub fn failed(outcome: T, retry_after: Option<Duration>) -> Self {
        Self::Retry {
            outcome,
            made_progress: false,
            retry_after,
        }
    }
}

impl RetryPolicy {
    /// Retries until an attempt is final, the attempts run out, or `wait` returns false. Returns
    /// the result of the last attempt.
    pub fn run<T>(
        self,
        mut wait: impl FnMut(Duration) -> bool,
        mut attempt: impl FnMut() -> Attempt<T>,
    ) -> T {
        let mut failures = 0_u32;
        loop {
            let (outcome, retry_after) = match attempt() {
                Attempt::Final(outcome) => return outcome,
                Attempt::Retry {
                    outcome,
                    made_progress,
                    retry_after,
                } => {
                    failures = if made_progress { 1 } else { failures + 1 };
                    (outcome, retry_after)
                }
            };
            let factor = 2_u32.saturating_pow(failures - 1);
            let time = retry_after.unwrap_or(self.wait_min.saturating_mul(factor));
            if failures >= self.attempts_max || !wait(time.clamp(self.wait_min, self.wait_max)) {
                return outcome;
            }
        }
    }
}

/// An uninterruptible `wait` function for retries: sleeps, and always returns true.
#[expect(clippy::disallowed_methods, reason = "callers choose this wait")]
pub fn sleep(time: Duration) -> bool {
    std::thread::sleep(time);
    true
}

#[test]
fn waits_double_and_start_again_after_progress() {
    let policy = RetryPolicy {
        attempts_max: 4,
        wait_min: Duration::from_secs(1),
        wait_max: Duration::from_secs(3),
    };
    let mut waits = Vec::new();
    let mut number = 0;
    let wait = |time: Duration| {
        waits.push(time.as_secs());
        true
    };
    let last = policy.run(wait, || {
        number += 1;
        Attempt::Retry {
            outcome: number,
            made_progress: number == 4,
            retry_after: (number == 1).then_some(Duration::from_secs(60)),
        }
    });
    assert_eq!((last, waits), (7, vec![3, 2, 3, 1, 2, 3]));
}
