//! Which paths are open between this node and each member: gossip by UDP, calls from this node to
//! the member by TCP, and calls from the member to this node by TCP. A firewall may block one of
//! them and leave the others open.
//!
//! [`Reachability`] records the results of calls, and makes none itself. Members call each other
//! every second, whatever gossip reports, so the state of each path is known within seconds. Calls
//! decide which members can be asked and can store a record. A member that answers calls is up,
//! even if gossip does not hear it. One that does not answer them cannot be used, even if gossip
//! hears it.

use crate::id::{Millis, NodeId};
use crate::timing::{GONE_AFTER, QUIET_REPORT_EVERY, UNANSWERED_MAX, UNCALLED_MAX};
use std::collections::BTreeMap;

/// A member is slow if at least this many of its last sixteen reports were late.
const LATE_MIN: u32 = 5;
/// A member is still running if it calls this long after it stopped answering.
const OUTLIVES_MIN: Millis = Millis(1_000);

/// Which path between this node and a member is blocked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlockedPath {
    /// No path is known to be blocked.
    Nothing,
    /// The member answers calls, but its gossip does not arrive.
    Gossip,
    /// The member gossips, but does not answer calls.
    CallsThere,
    /// The member answers calls, but makes none to this node, so its writes do not reach this node.
    CallsHere,
    /// Neither gossip nor answers arrive, but the member keeps calling this node.
    EverythingThere,
    /// Nothing arrives from the member: it is down, or every path is blocked.
    Everything,
}

impl BlockedPath {
    /// Whether RPCs from this node reach the member.
    pub fn answers(self) -> bool {
        matches!(self, Self::Nothing | Self::Gossip | Self::CallsHere)
    }

    /// Whether the member is running, although RPCs from this node do not reach it.
    pub fn hides_a_live_node(self) -> bool {
        matches!(self, Self::CallsThere | Self::EverythingThere)
    }
}

/// The results of the calls between this node and each member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reachability(BTreeMap<NodeId, CallHistory>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct CallHistory {
    /// The times of the first and last call in the current run of successful calls; `None` if the
    /// last call failed.
    answered: Option<(Millis, Millis)>,
    /// When the current run of failed calls began; `None` if the last call succeeded.
    unanswered: Option<Millis>,
    /// When the member last responded to a call.
    last_answer: Option<Millis>,
    /// Whether the member may be [quiet](crate::timing), and so call less often.
    may_be_quiet: bool,
    /// When the member last called this node.
    came: Option<Millis>,
    /// A bit for each of the last sixteen reports, set if the report was late although the member
    /// answered other calls.
    late: u16,
    /// Whether the last call timed out, as opposed to being refused.
    is_overdue: bool,
}

impl CallHistory {
    fn uncalled_max(&self) -> Millis {
        UNCALLED_MAX + QUIET_REPORT_EVERY * u64::from(self.may_be_quiet)
    }
}

impl Reachability {
    /// Records whether a member answered a call.
    pub fn called(&mut self, node: NodeId, answers: bool, now: Millis) {
        let calls = self.0.entry(node).or_default();
        calls.is_overdue = false;
        if answers {
            // After a stall of this node the time starts again, since no member can have called it
            // meanwhile.
            let since = calls
                .answered
                .filter(|(_, last)| now - *last < calls.uncalled_max())
                .map_or(now, |(since, _)| since);
            (calls.answered, calls.unanswered) = (Some((since, now)), None);
            calls.last_answer = Some(now);
        } else {
            (calls.answered, calls.unanswered) = (None, calls.unanswered.or(Some(now)));
        }
    }

    /// Records that a call to a member timed out.
    pub fn timed_out(&mut self, node: NodeId, now: Millis) {
        self.called(node, false, now);
        self.0.entry(node).or_default().is_overdue = true;
    }

    /// Whether the last call to a member timed out. A process that has exited would refuse the
    /// connection at once instead.
    pub fn is_overdue(&self, node: NodeId) -> bool {
        self.0.get(&node).is_some_and(|calls| calls.is_overdue)
    }

    /// Whether any member called this node shortly before `at`, or since.
    pub fn was_reached_around(&self, at: Millis) -> bool {
        (self.0.values()).any(|calls| {
            calls
                .came
                .is_some_and(|came| at - came < calls.uncalled_max())
        })
    }

    /// Records whether a member that answers calls sent its report in time.
    pub fn reported(&mut self, node: NodeId, is_late: bool) {
        let calls = self.0.entry(node).or_default();
        calls.late = calls.late << 1 | u16::from(is_late);
    }

    /// Whether a member is up, but so busy that its reports are often late.
    pub fn is_slow(&self, node: NodeId) -> bool {
        self.0
            .get(&node)
            .is_some_and(|calls| calls.late.count_ones() >= LATE_MIN)
    }

    /// Whether the last call to a member got no response.
    pub fn is_silent(&self, node: NodeId) -> bool {
        self.0
            .get(&node)
            .is_some_and(|calls| calls.unanswered.is_some())
    }

    /// Returns the time since which none of `nodes` has responded. `None` unless the last call to
    /// each of them failed.
    pub fn all_silent_since(&self, nodes: impl IntoIterator<Item = NodeId>) -> Option<Millis> {
        nodes.into_iter().try_fold(None, |latest, node| {
            let calls = self.0.get(&node)?;
            Some(latest.max(Some(calls.last_answer.unwrap_or(calls.unanswered?))))
        })?
    }

    /// Whether a member has answered a call since this node started.
    pub fn has_answered(&self, node: NodeId) -> bool {
        (self.0.get(&node)).is_some_and(|calls| calls.last_answer.is_some())
    }

    /// Sets whether a member may be [quiet](crate::timing), and call seldom.
    pub fn allow_quiet(&mut self, node: NodeId, may_be_quiet: bool) {
        self.0.entry(node).or_default().may_be_quiet = may_be_quiet;
    }

    /// Records a call of a member to this node.
    pub fn came(&mut self, node: NodeId, now: Millis) {
        self.0.entry(node).or_default().came = Some(now);
    }

    /// Forgets all nodes that are not members.
    pub fn retain(&mut self, is_member: impl Fn(NodeId) -> bool) {
        self.0.retain(|node, _| is_member(*node));
    }

    /// Whether a member that gossip never heard has answered no call for so long that it is down,
    /// not just late.
    pub fn is_gone(&self, node: NodeId, now: Millis) -> bool {
        self.0
            .get(&node)
            .and_then(|calls| calls.unanswered)
            .is_some_and(|since| now - since >= GONE_AFTER)
    }

    /// Which path between this node and a member is blocked. `is_gossiping` tells whether gossip
    /// hears it.
    pub fn closed(&self, node: NodeId, is_gossiping: bool, now: Millis) -> BlockedPath {
        let calls @ CallHistory {
            answered,
            unanswered,
            came,
            ..
        } = self.0.get(&node).copied().unwrap_or_default();
        let is_silent = unanswered.is_some_and(|since| now - since >= UNANSWERED_MAX);
        let is_passed_by = answered.is_some_and(|(since, _)| {
            now - came.map_or(since, |came| came.max(since)) >= calls.uncalled_max()
        });
        let still_calls = unanswered.zip(came).is_some_and(|(since, came)| {
            came >= since + OUTLIVES_MIN && now - came < calls.uncalled_max()
        });
        match (is_gossiping, answered.is_some()) {
            (true, false) if is_silent => BlockedPath::CallsThere,
            (false, false) if still_calls => BlockedPath::EverythingThere,
            (false, false) => BlockedPath::Everything,
            (_, true) if is_passed_by => BlockedPath::CallsHere,
            (false, true) => BlockedPath::Gossip,
            (true, _) => BlockedPath::Nothing,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(2);

    /// The result after ten seconds in which this node called a peer every second, and the peer
    /// called back.
    fn found(answers: bool, comes: bool, is_gossiping: bool) -> BlockedPath {
        let mut reach = Reachability::default();
        for second in 0..=10 {
            let now = Millis(second * 1_000);
            reach.called(PEER, answers, now);
            if comes {
                reach.came(PEER, now);
            }
        }
        reach.closed(PEER, is_gossiping, Millis(10_000))
    }

    #[test]
    fn each_blocked_path_is_told_apart() {
        assert_eq!(found(true, true, true), BlockedPath::Nothing);
        assert_eq!(found(true, true, false), BlockedPath::Gossip);
        assert_eq!(found(false, true, true), BlockedPath::CallsThere);
        assert_eq!(found(true, false, true), BlockedPath::CallsHere);
        assert_eq!(found(false, true, false), BlockedPath::EverythingThere);
        assert_eq!(found(false, false, false), BlockedPath::Everything);
        let nobody_was_called = Reachability::default();
        assert_eq!(
            nobody_was_called.closed(PEER, true, Millis(99_000)),
            BlockedPath::Nothing,
            "gossip decides"
        );
        assert_eq!(
            nobody_was_called.closed(PEER, false, Millis(99_000)),
            BlockedPath::Everything
        );
    }

    #[test]
    fn the_last_calls_of_a_dead_member_are_no_sign_of_life() {
        let mut reach = Reachability::default();
        reach.called(PEER, false, Millis(1_000));
        reach.came(PEER, Millis(1_200));
        let closed = |reach: &Reachability, now| reach.closed(PEER, false, Millis(now));
        assert_eq!(closed(&reach, 4_000), BlockedPath::Everything);
        reach.came(PEER, Millis(4_000));
        assert_eq!(closed(&reach, 8_999), BlockedPath::EverythingThere);
        assert_eq!(closed(&reach, 9_000), BlockedPath::Everything);
    }

    #[test]
    fn one_lost_call_blocks_nothing_and_one_answer_opens_a_path() {
        let mut reach = Reachability::default();
        reach.came(PEER, Millis(0));
        reach.called(PEER, true, Millis(0));
        reach.called(PEER, false, Millis(1_000));
        assert!(reach.is_silent(PEER));
        assert_eq!(
            reach.closed(PEER, true, Millis(3_999)),
            BlockedPath::Nothing
        );
        reach.called(PEER, false, Millis(4_000));
        assert_eq!(
            reach.closed(PEER, true, Millis(4_000)),
            BlockedPath::CallsThere
        );
        reach.called(PEER, true, Millis(5_000));
        assert_eq!(
            reach.closed(PEER, true, Millis(5_000)),
            BlockedPath::Nothing
        );
    }

    #[test]
    fn a_member_is_slow_after_repeated_late_reports_until_it_is_in_time() {
        let mut reach = Reachability::default();
        for late in [true, true, false, true, true] {
            reach.reported(PEER, late);
        }
        assert!(!reach.is_slow(PEER));
        reach.reported(PEER, true);
        assert!(reach.is_slow(PEER));
        (0..11).for_each(|_| reach.reported(PEER, false));
        assert!(!reach.is_slow(PEER));
    }

    #[test]
    fn a_missed_deadline_is_told_from_a_refusal() {
        let mut reach = Reachability::default();
        reach.timed_out(PEER, Millis(0));
        assert!(reach.is_silent(PEER) && reach.is_overdue(PEER));
        reach.called(PEER, false, Millis(1_000));
        assert!(reach.is_silent(PEER) && !reach.is_overdue(PEER));
    }

    #[test]
    fn a_node_counts_as_reached_for_a_while_after_a_call() {
        let mut reach = Reachability::default();
        assert!(!reach.was_reached_around(Millis(0)));
        reach.came(PEER, Millis(9_000));
        let proves = [0, 13_999, 14_000].map(|at| reach.was_reached_around(Millis(at)));
        assert_eq!(proves, [true, true, false]);
    }

    #[test]
    fn a_member_that_never_answers_is_gone_after_a_while() {
        let mut reach = Reachability::default();
        assert!(!reach.is_gone(PEER, Millis(60_000)), "it was never called");
        reach.called(PEER, false, Millis(1_000));
        reach.called(PEER, false, Millis(15_999));
        assert!(!reach.is_gone(PEER, Millis(15_999)) && reach.is_gone(PEER, Millis(16_000)));
        reach.called(PEER, true, Millis(16_000));
        assert!(!reach.is_gone(PEER, Millis(16_000)));
    }

    #[test]
    fn a_node_that_stalled_does_not_blame_the_others() {
        let mut reach = Reachability::default();
        reach.came(PEER, Millis(0));
        reach.called(PEER, true, Millis(0));
        reach.called(PEER, true, Millis(60_000));
        assert_eq!(
            reach.closed(PEER, true, Millis(60_000)),
            BlockedPath::Nothing
        );
        reach.called(PEER, true, Millis(64_000));
        reach.called(PEER, true, Millis(65_000));
        assert_eq!(
            reach.closed(PEER, true, Millis(65_000)),
            BlockedPath::CallsHere
        );
    }
}
