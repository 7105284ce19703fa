//! Bounded waits for other processes.

use host::clock::{NodeClock as _, SystemClock};
use host::stop::StopRequest;
use std::time::Duration;
use terminal::failure::CommandFailure;
use terminal::waiting::tell_of_wait;

const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(100);
/// Waiting time after which a notice is printed to standard error.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(4);

/// Calls `poll` until it returns a value, fails, or `limit` passes. `what` completes the message
/// "waiting for …".
pub(super) fn wait_for<T>(
    what: &str,
    limit: Duration,
    mut poll: impl FnMut() -> Result<Option<T>, CommandFailure>,
) -> Result<T, CommandFailure> {
    let clock = SystemClock::start();
    loop {
        if let Some(found) = poll()? {
            return Ok(found);
        }
        let waited = clock.monotonic();
        if waited > limit {
            let message = format!("waited {} s for {what}", limit.as_secs());
            return Err(CommandFailure::Failed(message));
        }
        if waited > SILENCE_MAX {
            tell_of_wait(what);
        }
        StopRequest::default().wait((waited / 20).clamp(PAUSE_MIN, PAUSE_MAX));
    }
}
