//! Tracks when this node last knew that its control state was current.

use ::cluster::Millis;
use ::cluster::timing::LEADER_GONE_AFTER;
use std::sync::atomic::{AtomicU64, Ordering};

/// This node's last contact with a leader, by its monotonic clock.
#[derive(Debug)]
pub(crate) struct LeaderContact {
    leader_at: AtomicU64,
    current_at: AtomicU64,
}

impl LeaderContact {
    /// Creates the tracker. The node's start counts as a contact.
    pub(super) fn new(now: Millis) -> Self {
        Self {
            leader_at: AtomicU64::new(now.0),
            current_at: AtomicU64::new(now.0),
        }
    }

    /// When this node last heard from a leader, or was the leader, while a quorum was alive. A
    /// leader that is cut off together with this node commits nothing, so it does not count.
    pub(crate) fn current_at(&self) -> Millis {
        Millis(self.current_at.load(Ordering::Relaxed))
    }

    /// When this node last heard from a leader.
    pub(super) fn leader_at(&self) -> Millis {
        Millis(self.leader_at.load(Ordering::Relaxed))
    }

    /// Records that a message from a Raft leader arrived at `now`.
    pub(super) fn hear_leader(&self, now: Millis) {
        self.leader_at.store(now.0, Ordering::Relaxed);
    }

    /// Notes that this node sees a quorum, and whether it leads.
    pub(super) fn see_quorum(&self, now: Millis, leads: bool) {
        let last_contact = Millis(self.leader_at.load(Ordering::Relaxed));
        if leads || now < last_contact + LEADER_GONE_AFTER {
            self.current_at.store(now.0, Ordering::Relaxed);
        }
    }
}
