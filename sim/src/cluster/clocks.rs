//! Makes the clocks of nodes jump, drift or skip time.

use super::SimCluster;
use crate::coverage::InjectedFault;
use std::time::Duration;

impl SimCluster {
    /// Sets how far the wall clock of a node is ahead, in milliseconds; negative for behind. A
    /// change is a jump.
    pub fn set_skew_ms(&mut self, node: usize, skew_ms: i64) {
        if skew_ms != 0 {
            self.faults.insert(InjectedFault::WrongClock);
        }
        tracing::info!(target: "sim", node, skew_ms, "the wall clock is set");
        self.host(node).environment.clock.set_skew_ms(skew_ms);
    }

    /// Advances every node's wall clock by `time` without simulating that period. Call it while no
    /// node runs.
    pub fn skip(&mut self, time: Duration) {
        self.faults.insert(InjectedFault::SkippedTime);
        tracing::info!(target: "sim", ?time, "time is skipped");
        (0..self.nodes()).for_each(|node| self.host(node).environment.clock.skip(time));
    }

    /// Simulates that the machine hosting all nodes was suspended for `time`. Nodes can detect this
    /// only from their clocks. If `is_counted` is false, as in a hypervisor pause, only the wall
    /// clocks advance.
    pub fn suspend(&mut self, time: Duration, is_counted: bool) {
        tracing::info!(target: "sim", ?time, is_counted, "the machine slept");
        for host in &self.nodes {
            let clock = &host.environment.clock;
            if is_counted {
                clock.suspend(time)
            } else {
                clock.skip(time)
            }
        }
    }

    /// Makes a node's clocks run fast by `ppm` parts per million; negative for slow.
    pub fn set_fast_ppm(&mut self, node: usize, ppm: i64) {
        tracing::info!(target: "sim", node, ppm, "the clock drift is set");
        self.host(node).environment.clock.set_fast_ppm(ppm);
    }

    /// Steps a node's wall clock to cancel its accumulated drift.
    pub fn set_right(&mut self, node: usize) {
        self.host(node).environment.clock.set_right();
    }
}
