//! A node's clocks. This is the only module that reads the system clocks; all other code takes a
//! [`NodeClock`].

use rustix::time::{ClockId, clock_gettime};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// A node's source of time.
pub trait NodeClock: Send + Sync + std::fmt::Debug + 'static {
    /// Wall-clock time in milliseconds since the Unix epoch. May jump forwards or backwards.
    fn wall_ms(&self) -> u64;

    /// Time elapsed since some moment before the node started. It never goes backwards and, like
    /// the wall clock, keeps running while the machine is suspended. Otherwise a suspension would
    /// look like a jump of the wall clock.
    fn monotonic(&self) -> Duration;
}

/// The monotonic clock that counts suspended time. On Linux the clock of [`std::time::Instant`]
/// does not (`clock_getres(2)`); elsewhere it does.
#[cfg(target_os = "linux")]
const STEADY: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const STEADY: ClockId = ClockId::Monotonic;

/// The operating system's clocks.
#[derive(Debug)]
pub struct SystemClock {
    started: Duration,
}

impl SystemClock {
    /// Creates a clock whose monotonic time starts now.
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
