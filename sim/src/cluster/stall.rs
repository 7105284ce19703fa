//! A stall: for a while a process executes nothing, as after SIGSTOP or on a machine that swaps.
//!
//! turmoil always runs every host, so a stall keeps the host's executor busy instead. Idle tasks
//! are queued in front of the node's tasks, exactly as many as the executor runs in each step. The
//! last one of each step advances the host's time. The node's timers fire meanwhile, and the tasks
//! that they wake queue up behind. After the stall these tasks run late and at once, in the order
//! in which they were due. The caller holds the packets for the host, which arrive after that.
//!
//! The start of a stall is not exact: the node may still see, in the first steps, packets that
//! arrived just before.

use std::future::Future;
use std::pin::pin;
use std::task::{Context, Waker};
use std::time::Duration;

/// The step of a simulation in which hosts may stall.
pub(super) const STEP: Duration = Duration::from_millis(1);
/// How many tasks tokio's executor of one thread runs before it looks at timers (`event_interval`,
/// by default).
const TASKS_A_STEP: u32 = 61;

/// Stalls the runtime that this is called on for `time`, in whole steps, from the next task on.
pub(super) fn stall(time: Duration) {
    let steps = time.as_millis() / STEP.as_millis();
    for _ in 0..steps {
        for _ in 1..TASKS_A_STEP {
            tokio::spawn(std::future::ready(()));
        }
        tokio::spawn(async { move_on() });
    }
}

/// Moves the time of this runtime on by one step, at once.
fn move_on() {
    let advance = pin!(tokio::time::advance(STEP));
    // The first poll moves the clock; the rest of it would only yield.
    let moved = advance.poll(&mut Context::from_waker(Waker::noop()));
    assert!(moved.is_pending());
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::{Arc, Mutex};

    /// When a task that wants to run every 10 ms did so, on a host that stalls from 100 ms on.
    fn runs(stalled: Duration) -> Vec<u128> {
        let ran = Arc::new(Mutex::new(Vec::new()));
        let mut sim = turmoil::Builder::new()
            .rng_seed(1)
            .tick_duration(STEP)
            .build();
        let seen = Arc::clone(&ran);
        sim.host("stalls", move || {
            let seen = Arc::clone(&seen);
            async move {
                tokio::spawn(async move {
                    loop {
                        tokio::time::sleep(STEP * 10).await;
                        seen.lock().unwrap().push(turmoil::elapsed().as_millis());
                    }
                });
                tokio::time::sleep(STEP * 100).await;
                stall(stalled);
                std::future::pending().await
            }
        });
        sim.client("waits", async {
            tokio::time::sleep(STEP * 3000).await;
            Ok(())
        });
        sim.run().unwrap();
        let ran = ran.lock().unwrap();
        ran.clone()
    }

    #[test]
    fn a_stalled_host_executes_nothing_and_its_time_goes_on() {
        let stalled = runs(STEP * 2000);
        let gap = stalled
            .windows(2)
            .map(|pair| pair[1] - pair[0])
            .max()
            .unwrap();
        assert!((1995..=2011).contains(&gap), "{gap}");
        assert!(stalled.last().unwrap() > &2900, "{stalled:?}");
        assert!(
            runs(Duration::ZERO)
                .windows(2)
                .all(|pair| pair[1] - pair[0] < 12)
        );
    }
}
