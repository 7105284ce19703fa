//! Pending timers: those of foca, the verdicts on suspected nodes, and greetings.
//!
//! It reads no clock. Time in which this node stalled does not count: all pending timers are
//! postponed by it. So a node that resumes first reads the packets that arrived meanwhile, and does
//! not take its own stall for silence of the others.

use super::identity::MemberIdentity;
use crate::Millis;
use foca::{Incarnation, Timer, TimerToken};
use std::collections::BTreeMap;

/// A timer that is due at some time.
#[derive(Clone, Debug)]
pub(super) enum DueTimer {
    /// A timer that the foca gossip library scheduled.
    Foca(Timer<MemberIdentity>),
    /// The suspicion timeout of a node has expired.
    Verdict(SuspicionEnd),
    /// Greet the seeds and members that are not up.
    Announce,
}

/// A suspicion. The node counts as down unless it answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SuspicionEnd {
    /// The suspected node.
    pub(super) member: MemberIdentity,
    /// The suspected incarnation; a refutation carries a higher one.
    pub(super) incarnation: Incarnation,
    /// foca's token of the timer.
    pub(super) token: TimerToken,
    /// When the suspicion began, shifted forward by any stalls of this node.
    pub(super) since: Millis,
}

impl SuspicionEnd {
    /// The timer to hand back to foca.
    pub(super) fn timer(&self) -> Timer<MemberIdentity> {
        let Self {
            member: member_id,
            incarnation,
            token,
            ..
        } = *self;
        Timer::ChangeSuspectToDown {
            member_id,
            incarnation,
            token,
        }
    }

    /// Whether both are the same suspicion, whatever their times.
    fn repeats(&self, other: &Self) -> bool {
        (self.member, self.incarnation, self.token)
            == (other.member, other.incarnation, other.token)
    }
}

/// Pending timers, by time and then in the order they were set.
#[derive(Debug, Default)]
pub(super) struct GossipTimers {
    pending: BTreeMap<(Millis, u64), DueTimer>,
    set: u64,
}

impl GossipTimers {
    /// Sets a timer. A second verdict on the same suspicion is ignored.
    pub(super) fn set(&mut self, at: Millis, due: DueTimer) {
        if let DueTimer::Verdict(verdict) = &due
            && self.verdicts().any(|pending| pending.repeats(verdict))
        {
            return;
        }
        self.set += 1;
        self.pending.insert((at, self.set), due);
    }

    /// When the next timer is due; `None` if no timer is pending.
    pub(super) fn next(&self) -> Option<Millis> {
        self.pending.first_key_value().map(|((at, _), _)| *at)
    }

    /// Removes and returns the next timer, if it is due.
    pub(super) fn take(&mut self, now: Millis) -> Option<DueTimer> {
        self.next().filter(|at| *at <= now)?;
        self.pending.pop_first().map(|(_, due)| due)
    }

    /// Postpones all timers after a stall of this node.
    pub(super) fn shift(&mut self, by: Millis) {
        self.pending = std::mem::take(&mut self.pending)
            .into_iter()
            .map(|((at, set), mut due)| {
                if let DueTimer::Verdict(verdict) = &mut due {
                    verdict.since = verdict.since + by;
                }
                ((at + by, set), due)
            })
            .collect();
    }

    /// Cancels foca's timers and all suspicion timeouts, keeping only the announcement timer.
    pub(super) fn forget_gossip(&mut self) {
        self.pending
            .retain(|_, due| matches!(due, DueTimer::Announce));
    }

    fn verdicts(&self) -> impl Iterator<Item = &SuspicionEnd> {
        self.pending.values().filter_map(|due| match due {
            DueTimer::Verdict(verdict) => Some(verdict),
            DueTimer::Foca(_) | DueTimer::Announce => None,
        })
    }
}
