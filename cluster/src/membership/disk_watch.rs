//! Detects a disk that hangs or crawls, from the operations that a node is waiting for.
//!
//! Time is counted in ticks, so a pause of the whole process is not blamed on the disk.

use crate::id::Millis;

/// The interval between two calls of [`DiskWatch::tick`].
pub const TICK: Millis = Millis(250);
/// The pause between two probes. A probe syncs a file, so that an idle node tests its disk too.
pub const PROBE_EVERY: Millis = Millis(1_000);
/// A probe is overdue after this time.
const PROBE_MAX: Millis = Millis(2_000);
/// A stalled disk stays so while a probe takes longer than this, so that the node does not flap.
const RECOVERED_PROBE_MAX: Millis = Millis(1_000);
/// A commit is overdue after this time. It also needs the CPU, which may be busy.
const COMMIT_MAX: Millis = Millis(4_000);
/// How long operations may be overdue before the disk counts as stalled. If all disks fail at once,
/// the nodes learn that from each other's reports within this time.
const OVERDUE_MAX: Millis = Millis(3_000);
/// The disk is well again once nothing has been overdue for this long. In this time a probe of a
/// crawling disk would be overdue again.
const WELL_AFTER: Millis = Millis(PROBE_EVERY.0 + PROBE_MAX.0 + 1_000);

/// The condition of a node's disk, from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskCondition {
    /// No operation has been overdue lately.
    #[default]
    Well,
    /// An operation has been overdue lately.
    Slow,
    /// Operations complete, but they have been overdue for seconds in total.
    Crawling,
    /// An operation has been overdue for seconds, and is still pending.
    Hung,
}

/// The operations that a node is waiting for. Each has a number that differs from the last one's.
#[derive(Clone, Copy, Debug, Default)]
pub struct PendingOperations {
    /// The sync that tests the disk.
    pub probe: Option<u64>,
    /// The writer's change of the log and the index.
    pub commit: Option<u64>,
}

/// Tracks how long a node has waited for its disk.
#[derive(Clone, Copy, Debug, Default)]
pub struct DiskWatch {
    probe: OperationTimer,
    commit: OperationTimer,
    /// The total time with an overdue operation since the disk was last well.
    overdue: Millis,
    /// The time since an operation was last overdue.
    calm: Millis,
}

impl DiskWatch {
    /// Notes the operations that are pending now, and returns the disk's condition.
    pub fn tick(&mut self, pending: PendingOperations) -> DiskCondition {
        let probe = self.probe.tick(pending.probe);
        let commit = self.commit.tick(pending.commit);
        let overdue_now = (probe - PROBE_MAX).max(commit - COMMIT_MAX);
        if overdue_now > Millis(0) {
            self.overdue = self.overdue + TICK;
            self.calm = Millis(0);
        } else if self.overdue >= OVERDUE_MAX && probe > RECOVERED_PROBE_MAX {
            self.calm = Millis(0);
        } else if self.calm < WELL_AFTER {
            self.calm = self.calm + TICK;
        } else {
            self.overdue = Millis(0);
        }
        match self.overdue {
            Millis(0) => DiskCondition::Well,
            total if total < OVERDUE_MAX => DiskCondition::Slow,
            _ if overdue_now < OVERDUE_MAX => DiskCondition::Crawling,
            _ => DiskCondition::Hung,
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct OperationTimer {
    operation: Option<u64>,
    waited: Millis,
}

impl OperationTimer {
    /// Returns how long the operation has been pending.
    fn tick(&mut self, pending: Option<u64>) -> Millis {
        let is_same = pending.is_some() && pending == self.operation;
        self.operation = pending;
        self.waited = if is_same {
            self.waited + TICK
        } else {
            Millis(0)
        };
        self.waited
    }
}

#[cfg(test)]
mod tests {
    use super::DiskCondition::{Crawling, Hung, Slow, Well};
    use super::*;

    /// Returns each change of the condition within a minute, with its time in milliseconds.
    fn changes(pending_at: impl Fn(u64) -> PendingOperations) -> Vec<(u64, DiskCondition)> {
        let mut watch = DiskWatch::default();
        let times = (0..240).map(|tick| tick * TICK.0);
        let mut seen = Vec::from_iter(times.map(|ms| (ms, watch.tick(pending_at(ms)))));
        seen.dedup_by_key(|(_, condition)| *condition);
        seen.split_off(1)
    }

    fn probe(probe: Option<u64>) -> PendingOperations {
        PendingOperations {
            probe,
            commit: None,
        }
    }

    fn commit(commit: Option<u64>) -> PendingOperations {
        PendingOperations {
            probe: None,
            commit,
        }
    }

    #[test]
    fn a_hung_disk_is_found_within_ten_seconds_and_is_well_soon_after_it_returns() {
        assert_eq!(
            changes(|ms| probe((ms < 30_000).then_some(1))),
            [
                (2_250, Slow),
                (5_000, Hung),
                (30_000, Crawling),
                (34_000, Well)
            ]
        );
        assert_eq!(changes(|_| commit(Some(1))), [(4_250, Slow), (7_000, Hung)]);
    }

    #[test]
    fn a_disk_that_takes_four_seconds_for_each_sync_does_not_flap() {
        let seen = changes(|ms| probe((ms % 5_000 < 4_000).then_some(ms / 5_000)));
        assert_eq!(seen, [(2_250, Slow), (8_250, Crawling)]);
    }

    #[test]
    fn a_stalled_disk_is_not_well_while_its_syncs_are_nearly_overdue() {
        let seen = changes(|ms| probe(Some(ms.max(8_000) / 2_000)));
        assert_eq!(seen, [(2_250, Slow), (5_000, Hung), (10_000, Crawling)]);
    }

    #[test]
    fn one_slow_sync_is_not_a_stall() {
        let seen = changes(|ms| probe((ms < 5_000).then_some(1)));
        assert_eq!(seen, [(2_250, Slow), (9_000, Well)]);
    }

    #[test]
    fn a_writer_that_is_always_busy_is_well_while_it_makes_progress() {
        assert_eq!(changes(|ms| commit(Some(ms / 3_000))), []);
    }
}
