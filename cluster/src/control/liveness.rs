//! Detects that the control plane commits nothing although enough voters are alive.
//!
//! Having a leader does not prove progress: it stays leader even while all its messages time out.
//! So this module watches the applied index, and the snapshot that a node is receiving.

use crate::id::Millis;

/// After this long without progress the control plane is stalled. An election on the slowest disk
/// that Raft's timeouts allow for takes less.
const STALLED_AFTER: Millis = Millis(15_000);

/// A node's view of Raft at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommitSample {
    /// Whether enough voters are alive. If not, other findings name the cause.
    pub sees_quorum: bool,
    /// Whether the node hears a leader, or leads and is heard by a quorum.
    pub is_led: bool,
    /// The index of the last entry that this node applied.
    pub applied: u64,
    /// The index of the last entry that this node knows of: in its own log, or applied by another
    /// member.
    pub known: u64,
    /// How many bytes of a snapshot this node has received; 0 if it is receiving none.
    pub snapshot_bytes: u64,
}

/// Tracks how long the control plane has made no progress.
#[derive(Clone, Copy, Debug, Default)]
pub struct CommitWatch {
    applied: u64,
    /// The most bytes of a snapshot that have arrived since an entry was last applied. A transfer
    /// that keeps starting again is no progress.
    snapshot_bytes: u64,
    waits_since: Option<Millis>,
}

impl CommitWatch {
    /// Records a sample. Returns how long the control plane has been stalled, or `None` below
    /// `STALLED_AFTER`.
    pub fn observe(&mut self, sample: CommitSample, now: Millis) -> Option<Millis> {
        let has_applied = sample.applied > self.applied;
        let has_advanced = has_applied || sample.snapshot_bytes > self.snapshot_bytes;
        let is_idle = sample.is_led && sample.applied >= sample.known;
        let waits = sample.sees_quorum && !has_advanced && !is_idle;
        self.applied = sample.applied;
        self.snapshot_bytes = match has_applied {
            true => 0,
            false => self.snapshot_bytes.max(sample.snapshot_bytes),
        };
        self.waits_since = waits.then(|| self.waits_since.unwrap_or(now));
        let waited = now - self.waits_since?;
        (waited >= STALLED_AFTER).then_some(waited)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDLE: CommitSample = CommitSample {
        sees_quorum: true,
        is_led: true,
        applied: 7,
        known: 7,
        snapshot_bytes: 0,
    };

    /// Feeds one sample per second for twenty seconds, and returns whether a stall is reported.
    fn is_stalled(sample: impl Fn(u64) -> CommitSample) -> bool {
        let mut watch = CommitWatch::default();
        let seen = (0..=20).map(|second| watch.observe(sample(second), Millis(second * 1_000)));
        seen.collect::<Vec<_>>().pop().flatten().is_some()
    }

    #[test]
    fn an_entry_that_is_never_applied_is_a_stall_and_so_is_a_leader_that_nobody_hears() {
        assert!(is_stalled(|_| CommitSample { known: 8, ..IDLE }));
        assert!(is_stalled(|_| CommitSample {
            is_led: false,
            ..IDLE
        }));
        assert!(is_stalled(|second| CommitSample {
            is_led: second.is_multiple_of(2),
            known: 8 + second,
            ..IDLE
        }));
    }

    #[test]
    fn a_snapshot_is_progress_unless_it_keeps_starting_again() {
        let receiving = |snapshot_bytes| CommitSample {
            known: 900,
            snapshot_bytes,
            ..IDLE
        };
        assert!(!is_stalled(receiving));
        assert!(is_stalled(|second| receiving(second % 3)));
    }

    #[test]
    fn idleness_slow_progress_and_a_lost_quorum_are_no_stall() {
        assert!(!is_stalled(|_| IDLE));
        assert!(!is_stalled(|second| CommitSample {
            applied: second / 10,
            ..IDLE
        }));
        assert!(!is_stalled(|_| CommitSample {
            sees_quorum: false,
            known: 8,
            ..IDLE
        }));
    }
}
