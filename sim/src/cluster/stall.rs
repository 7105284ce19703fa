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

/// The length that a simulation step must have for process stalls to work.
pub(super) const STEP: Duration = Duration::from_millis(1);
/// Number of tasks that tokio's current-thread executor runs between timer checks: the default
/// `event_interval`.
const TASKS_A_STEP: u32 = 61;

/// Stalls the current runtime for `time`, rounded down to whole steps, from the next task on.
pub(super) fn stall(time: Duration) {
    let steps = time.as_millis() / STEP.as_millis();
    for _ in 0..steps {
        for _ in 1..TASKS_A_STEP {
            tokio::spawn(std::future::ready(()));
        }
        tokio::spawn(async { move_on() });
    }
}

/// Advances the current runtime's clock by one step, without yielding.
fn move_on() {
    let advance = pin!(tokio::time::advance(STEP));
    // The first poll advances the clock; the rest of the future only yields.
    let moved = advance.poll(&mut Context::from_waker(Waker::noop()));
    assert!(moved.is_pending());
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::{Arc, Mutex};

    /// The times at which a task with a 10 ms period ran, on a host that stalls at 100 ms.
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
