//! The clocks of a node. The only module that reads the machine's own; everything else takes a
//! [`NodeClock`].

use rustix::time::{ClockId, clock_gettime};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// A node's source of time.
pub trait NodeClock: Send + Sync + std::fmt::Debug + 'static {
    /// Milliseconds since the Unix epoch, as the wall clock has them. May jump either way.
    fn wall_ms(&self) -> u64;

    /// Time since some moment before the node started. It never goes back, and goes on while the
    /// machine sleeps, as the wall clock does. Only then can a wall clock that was set be told from
    /// a machine that was suspended.
    fn monotonic(&self) -> Duration;
}

/// The monotonic clock that counts suspended time. On Linux the clock of [`std::time::Instant`]
/// does not (`clock_getres(2)`); elsewhere it does.
#[cfg(target_os = "linux")]
const STEADY: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const STEADY: ClockId = ClockId::Monotonic;

/// The machine's own clocks.
#[derive(Debug)]
pub struct SystemClock {
    started: Duration,
}

impl SystemClock {
    /// Starts counting monotonic time.
    pub fn start() -> Self {
        Self { started: steady() }
    }
}

fn steady() -> Duration {
    // The time since the machine was booted is never negative.
    Duration::try_from(clock_gettime(STEADY)).unwrap_or_default()
}

impl NodeClock for SystemClock {
    #[expect(clippy::disallowed_methods, reason = "this module owns the clock")]
    fn wall_ms(&self) -> u64 {
        let since = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default();
        u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
    }

    fn monotonic(&self) -> Duration {
        steady().saturating_sub(self.started)
    }
}
