//! Starts, stops, kills and stalls the process of a node, cuts its power, or lets an attacker run
//! it.

use super::{ProcessState, SimCluster, StolenNode};
use crate::coverage::InjectedFault;
use std::ops::Range;
use std::time::Duration;
use storage::disk::DiskCrash;

impl SimCluster {
    /// Restores a node's power and starts its process from its disk. Does nothing if the node is
    /// already running.
    pub fn start(&mut self, node: usize) {
        if matches!(
            self.process(node),
            ProcessState::Up | ProcessState::Starting
        ) {
            return;
        }
        self.note(node, "starts");
        self.change_links(|links| links.darken(node, false));
        self.host(node).set(ProcessState::Starting);
        self.sim.bounce(self.address(node));
    }

    /// Starts a node with `--accept-clock-jump`, so that it trusts its clock even after a jump.
    pub fn start_with_clock_accepted(&mut self, node: usize) {
        self.host(node).accept_clock();
        self.start(node);
    }

    /// Has an attacker take over a node that is off. Until it is killed, the attacker's process
    /// answers for the node and lies to the others.
    pub fn steal(&mut self, node: usize, stolen: StolenNode) {
        self.faults.insert(InjectedFault::Theft);
        self.note(node, "is taken over by a Byzantine peer");
        self.host(node).steal(stolen);
        self.start(node);
    }

    /// Whether an attacker took a node over, now or before. The node's disk never held the data
    /// that the attacker sent.
    pub fn was_stolen(&self, node: usize) -> bool {
        self.host(node).was_stolen()
    }

    /// Asks a node to shut down gracefully, as SIGTERM does.
    pub fn stop(&mut self, node: usize) {
        self.faults.insert(InjectedFault::Stop);
        self.note(node, "is asked to stop");
        self.host(node).ask_to_stop();
    }

    /// Kills the process of a node, as SIGKILL does: its connections are closed by the system, its
    /// disk keeps everything.
    pub fn kill(&mut self, node: usize) {
        self.faults.insert(InjectedFault::Kill);
        self.note(node, "is killed");
        self.end(node, DiskCrash::KeepAll);
    }

    /// Cuts a node's power. Its connections go silent without being closed, and its disk keeps a
    /// random subset of the unsynced blocks.
    pub fn power_loss(&mut self, node: usize) {
        self.faults.insert(InjectedFault::PowerLoss);
        let torn = DiskCrash::Torn(self.chance.draw());
        self.lose_power(node, torn);
    }

    /// Schedules a power loss at the node's `call`-th disk operation from now, counting from 1.
    /// That operation and all later ones fail, and the node is off at the end of the step. Unsynced
    /// data is either torn or lost entirely, at random.
    pub fn power_loss_at(&mut self, node: usize, call: u64) {
        let torn = DiskCrash::Torn(self.chance.draw());
        let crash = if self.chance.below(2) == 0 {
            torn
        } else {
            DiskCrash::DropUnsynced
        };
        if let Some(fuse) = self.fuses.get_mut(node) {
            *fuse = crash;
        }
        self.disk(node).arm_fuse(call);
    }

    /// Freezes a node for `time`; see the module `stall` for the limits. Packets in flight to and
    /// from the node arrive afterwards.
    pub fn stall(&mut self, node: usize, time: Duration) {
        self.faults.insert(InjectedFault::Stall);
        self.note(node, "stalls");
        let now = self.elapsed();
        self.stalls.push((node, now..now + time));
        self.change_links(|links| links.hold(node, true));
        self.host(node).ask_to_stall(time);
    }

    /// The time ranges of the stalls in progress.
    pub fn stalls(&self) -> impl Iterator<Item = &Range<Duration>> {
        self.stalls.iter().map(|(_, time)| time)
    }

    pub(super) fn lose_power(&mut self, node: usize, crash: DiskCrash) {
        self.note(node, "loses power");
        self.change_links(|links| links.darken(node, true));
        self.end(node, crash);
    }

    /// Ends a process, whatever it is doing.
    pub(super) fn end(&mut self, node: usize, crash: DiskCrash) {
        self.stalls.retain(|(stalled, _)| *stalled != node);
        self.change_links(|links| links.hold(node, false));
        self.sim.crash(self.address(node));
        self.disk(node).crash(crash);
        self.host(node).set(ProcessState::Off);
    }
}
