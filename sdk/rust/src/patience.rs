//! Retries that report their delay.

use crate::retry::{self, Attempt, RetryPolicy};
use crate::{ClientError, NodeClient, NodeReply};
use std::cell::Cell;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::Instant;

/// The retry policy for rate-limited requests.
pub(crate) const TURNS: RetryPolicy = RetryPolicy {
    attempts_max: 11,
    wait_min: Duration::ZERO,
    wait_max: Duration::from_secs(30),
};

type SentRequest = Result<NodeReply, ClientError>;

impl NodeClient {
    /// Like [`RetryPolicy::run`], but reports to [`NodeClient::on_notice`] once the retries take
    /// some seconds. `reason` describes the outcome of a failed attempt.
    pub fn retrying<T>(
        &self,
        policy: RetryPolicy,
        mut wait: impl FnMut(Duration) -> bool,
        mut attempt: impl FnMut() -> Attempt<T>,
        reason: impl Fn(&T) -> String,
    ) -> T {
        let began = Instant::now();
        let last_reason = Cell::new(String::new());
        let report_and_wait = |time| {
            if self.is_worth_reporting(began.elapsed() + time) {
                let awaited = format!("accept a request: {}", last_reason.take());
                self.report_wait(&self.nodes.current(), awaited);
            }
            wait(time)
        };
        policy.run(report_and_wait, || {
            let attempt = attempt();
            if let Attempt::Retry { outcome, .. } = &attempt {
                last_reason.set(reason(outcome));
            }
            attempt
        })
    }

    /// Repeats `send` while nodes are busy or unreachable. The request must be safe to repeat.
    ///
    /// # Errors
    ///
    /// Returns the error of the last attempt, if it got no response.
    pub fn persistently(&self, policy: RetryPolicy, send: impl Fn() -> SentRequest) -> SentRequest {
        let attempt = || match send() {
            Ok(reply) if !reply.is_worth_retrying() => Attempt::Final(Ok(reply)),
            failed => {
                let wait = failed.as_ref().ok().and_then(|reply| reply.retry_after);
                Attempt::failed(failed, wait)
            }
        };
        self.retrying(policy, retry::sleep, attempt, failure_text)
    }

    /// Like the function [`in_turn`], but reports a long wait, and waits for as long as the
    /// client's other requests get their turns.
    pub(crate) fn in_turn(&self, send: impl Fn() -> SentRequest) -> SentRequest {
        let mut seen = self.turns_taken.load(Relaxed);
        let attempt = || {
            let mut attempt = unless_limited(send());
            match &mut attempt {
                Attempt::Final(_) => seen = self.turns_taken.fetch_add(1, Relaxed),
                Attempt::Retry { made_progress, .. } => {
                    let taken = self.turns_taken.load(Relaxed);
                    *made_progress = std::mem::replace(&mut seen, taken) < taken;
                }
            }
            attempt
        };
        self.retrying(TURNS, retry::sleep, attempt, failure_text)
    }

    /// Whether a wait is as long as those that the watchdog reports.
    pub(crate) fn is_worth_reporting(&self, waited: Duration) -> bool {
        waited >= 2 * self.probe_wait
    }
}

/// Sends a request, and retries it after `Retry-After` while it is rate-limited. The request must
/// be safe to repeat.
///
/// # Errors
///
/// Returns the error of the last attempt, if it got no response.
pub fn in_turn(send: impl Fn() -> SentRequest) -> SentRequest {
    TURNS.run(retry::sleep, || unless_limited(send()))
}

fn unless_limited(sent: SentRequest) -> Attempt<SentRequest> {
    let limited = sent.as_ref().ok().filter(|reply| reply.status == 429);
    match limited.and_then(|reply| reply.retry_after) {
        Some(wait) => Attempt::failed(sent, Some(wait)),
        None => Attempt::Final(sent),
    }
}

fn failure_text(sent: &SentRequest) -> String {
    match sent {
        Ok(reply) => reply.refusal().to_string(),
        Err(error) => error.with_cause(),
    }
}
