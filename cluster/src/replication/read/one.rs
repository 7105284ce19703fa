//! Reads a partition from one owner.

use super::{Input, ReadReplica};
use crate::id::{Millis, NodeId, TableEpoch};
use std::collections::{BTreeMap, VecDeque};

/// The timeouts of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Settings {
    /// How long a node may be silent before the next eligible one is asked as well.
    pub hedge_after: Millis,
    /// How long to wait for eligible owners before asking an ineligible one. Also how long to wait
    /// for other owners before using the response of one that is not in sync.
    pub owner_deadline: Millis,
    /// The longest time that the client waits.
    pub read_deadline: Millis,
}

/// An action or the result of a read from one owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send the read request to this owner.
    Ask(NodeId),
    /// Get the table of this epoch or a later one, then call [`ReadOne::reroute`].
    Refetch(TableEpoch),
    /// The final output, which says whose response to use. Outstanding calls can be dropped.
    Reply(ReadOutcome),
}

/// Which owner's response a read uses, if any.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReadOutcome {
    /// Use this node's response.
    From(ReadReplica),
    /// None of the responding owners has been in sync since it started. Use their merged responses,
    /// whose staleness is unknown.
    FromNotInSync,
    /// No owner answered in time.
    Unavailable,
}

/// The state machine of one read of one partition. Owners are *eligible* if they are
/// [`ReadReplica::is_eligible`], and *not in sync* if they respond with [`Input::NotInSync`].
///
/// Invariants: the read replies exactly once, and asks no node twice under one table. It asks an
/// ineligible owner only once every eligible one has failed, was not in sync, or has been silent
/// for [`Settings::owner_deadline`]. It uses the response of an owner that is not in sync only once
/// every other owner has failed, is not in sync either, or has been silent for as long.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReadOne {
    settings: Settings,
    reply_by: Millis,
    /// Owners that can still be asked, the best first.
    candidates: VecDeque<ReadReplica>,
    waiting: BTreeMap<NodeId, ReadReplica>,
    /// Whether an owner has answered that is not in sync.
    has_answer_not_in_sync: bool,
    /// When an owner was last asked.
    asked_at: Millis,
    ahead: TableEpoch,
    done: bool,
}

impl ReadOne {
    /// Starts a read: asks the best of `owners`, eligible ones before others and then quick ones
    /// before slow ones.
    pub fn start(
        settings: Settings,
        epoch: TableEpoch,
        owners: &[ReadReplica],
        now: Millis,
        out: &mut Vec<Output>,
    ) -> Self {
        let mut read = Self {
            settings,
            reply_by: now + settings.read_deadline,
            candidates: VecDeque::new(),
            waiting: BTreeMap::new(),
            has_answer_not_in_sync: false,
            asked_at: now,
            ahead: epoch,
            done: false,
        };
        read.reroute(epoch, owners, now, out);
        read
    }

    /// Asks the owners under another table, unless that is older than the one requested. The
    /// deadline does not change.
    pub fn reroute(
        &mut self,
        epoch: TableEpoch,
        owners: &[ReadReplica],
        now: Millis,
        out: &mut Vec<Output>,
    ) {
        if self.done || epoch < self.ahead {
            return;
        }
        let mut candidates = owners.to_vec();
        candidates.sort_by_key(|candidate| {
            (!candidate.is_eligible, candidate.latency_us, candidate.node)
        });
        self.ahead = epoch;
        self.candidates = candidates.into();
        self.waiting.clear();
        self.has_answer_not_in_sync = false;
        self.ask_next(now, out);
        self.give_up(now, out);
    }

    /// Handles one event and appends the resulting outputs to `out`. `now` must never decrease.
    pub fn handle(&mut self, input: Input, now: Millis, out: &mut Vec<Output>) {
        if self.done {
            return;
        }
        match input {
            Input::Answered(node) => {
                if let Some(candidate) = self.waiting.get(&node) {
                    return self.reply(ReadOutcome::From(*candidate), out);
                }
            }
            Input::NotInSync(node) => {
                if self.waiting.remove(&node).is_some() {
                    self.has_answer_not_in_sync = true;
                    self.ask_next(now, out);
                }
            }
            Input::Failed(node) => {
                if self.waiting.remove(&node).is_some() {
                    self.ask_next(now, out);
                }
            }
            Input::StaleEpoch(epoch) => {
                if epoch > self.ahead {
                    self.ahead = epoch;
                    out.push(Output::Refetch(epoch));
                }
            }
            Input::Tick => {
                if self.next_at().is_some_and(|due| now >= due) {
                    self.ask_next(now, out);
                }
            }
        }
        self.give_up(now, out);
    }

    /// The deadline for the next [`Input::Tick`]; `None` once the read has replied.
    pub fn wake_at(&self) -> Option<Millis> {
        let due = self
            .next_at()
            .map_or(self.reply_by, |due| due.min(self.reply_by));
        (!self.done).then_some(due)
    }

    /// When to ask the next candidate, or to stop waiting, if nothing happens before.
    fn next_at(&self) -> Option<Millis> {
        let eligible_is_asked = self.waiting.values().any(|candidate| candidate.is_eligible);
        let Settings {
            hedge_after,
            owner_deadline,
            ..
        } = self.settings;
        match self.candidates.front() {
            Some(next) if next.is_eligible || !eligible_is_asked => {
                Some(self.asked_at + hedge_after)
            }
            Some(_) => Some(self.asked_at + owner_deadline),
            None => self
                .has_answer_not_in_sync
                .then_some(self.asked_at + owner_deadline),
        }
    }

    /// Asks the next candidate. One that is not eligible has to wait while an eligible one may
    /// still answer.
    fn ask_next(&mut self, now: Millis, out: &mut Vec<Output>) {
        let eligible_is_asked = self.waiting.values().any(|candidate| candidate.is_eligible);
        let Some(next) = self.candidates.front().copied() else {
            return;
        };
        if !next.is_eligible
            && eligible_is_asked
            && now < self.asked_at + self.settings.owner_deadline
        {
            return;
        }
        self.candidates.pop_front();
        self.waiting.insert(next.node, next);
        self.asked_at = now;
        out.push(Output::Ask(next.node));
    }

    fn give_up(&mut self, now: Millis, out: &mut Vec<Output>) {
        let answer_by = if self.has_answer_not_in_sync {
            self.asked_at + self.settings.owner_deadline
        } else {
            self.reply_by
        };
        let all_asked = self.candidates.is_empty();
        if now >= self.reply_by || (all_asked && (self.waiting.is_empty() || now >= answer_by)) {
            let outcome = if self.has_answer_not_in_sync {
                ReadOutcome::FromNotInSync
            } else {
                ReadOutcome::Unavailable
            };
            #[cfg(feature = "planted")]
            if self.has_answer_not_in_sync {
                planted::reached(planted::Decision::ReadFromNotInSync);
            }
            self.reply(outcome, out);
        }
    }

    fn reply(&mut self, outcome: ReadOutcome, out: &mut Vec<Output>) {
        self.done = true;
        out.push(Output::Reply(outcome));
    }
}

#[cfg(test)]
mod tests {
    use super::Output::{Ask, Refetch, Reply};
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    const SETTINGS: Settings = Settings {
        hedge_after: Millis(20),
        owner_deadline: Millis(150),
        read_deadline: Millis(1_000),
    };

    fn eligible(node: u64, latency_us: u64) -> ReadReplica {
        ReadReplica {
            node: NodeId(node),
            is_eligible: true,
            latency_us,
        }
    }

    fn ineligible(node: u64) -> ReadReplica {
        ReadReplica {
            is_eligible: false,
            ..eligible(node, 0)
        }
    }

    fn story(owners: &[ReadReplica], steps: &[(u64, Input)]) -> Vec<Output> {
        let mut out = Vec::new();
        let mut read = ReadOne::start(SETTINGS, TableEpoch(1), owners, Millis(0), &mut out);
        steps
            .iter()
            .for_each(|(at, input)| read.handle(*input, Millis(*at), &mut out));
        out
    }

    #[test]
    fn the_coordinator_is_asked_first_and_then_owners_by_latency() {
        let out = story(
            &[eligible(1, 900), eligible(2, 0), eligible(3, 400)],
            &[
                (1, Input::Failed(NodeId(2))),
                (2, Input::Failed(NodeId(3))),
                (3, Input::Answered(NodeId(1))),
            ],
        );
        let asked = [2, 3, 1].map(|node| Ask(NodeId(node)));
        assert_eq!(
            out,
            [&asked[..], &[Reply(ReadOutcome::From(eligible(1, 900)))]].concat()
        );
    }

    #[test]
    fn a_silent_owner_is_hedged_and_the_first_answer_counts() {
        let steps = [
            (19, Input::Tick),
            (20, Input::Tick),
            (25, Input::Answered(NodeId(1))),
        ];
        let late = (26, Input::Answered(NodeId(2)));
        let out = story(
            &[eligible(1, 1), eligible(2, 2)],
            &[&steps[..], &[late]].concat(),
        );
        assert_eq!(
            out,
            [
                Ask(NodeId(1)),
                Ask(NodeId(2)),
                Reply(ReadOutcome::From(eligible(1, 1)))
            ]
        );
    }

    #[test]
    fn an_ineligible_owner_is_asked_only_if_no_eligible_one_answers() {
        let silent = story(
            &[ineligible(1), eligible(2, 9)],
            &[(20, Input::Tick), (149, Input::Tick)],
        );
        assert_eq!(silent, [Ask(NodeId(2))]);
        let late = story(
            &[ineligible(1), eligible(2, 9)],
            &[(150, Input::Tick), (151, Input::Answered(NodeId(1)))],
        );
        assert_eq!(
            late,
            [
                Ask(NodeId(2)),
                Ask(NodeId(1)),
                Reply(ReadOutcome::From(ineligible(1)))
            ]
        );
        let failed = story(
            &[ineligible(1), eligible(2, 9)],
            &[(5, Input::Failed(NodeId(2)))],
        );
        assert_eq!(failed, [Ask(NodeId(2)), Ask(NodeId(1))]);
    }

    #[test]
    fn an_owner_that_is_not_in_sync_counts_only_if_no_other_answers() {
        let owners = [eligible(1, 1), eligible(2, 2)];
        let not_in_sync = Input::NotInSync(NodeId(1));
        let other = Input::Answered(NodeId(2));
        let asked = [Ask(NodeId(1)), Ask(NodeId(2))];
        let then = |reply| [&asked[..], &[Reply(reply)]].concat();
        assert_eq!(
            story(&owners, &[(5, not_in_sync), (9, other)]),
            then(ReadOutcome::From(eligible(2, 2)))
        );
        assert_eq!(
            story(&owners, &[(5, not_in_sync), (154, Input::Tick)]),
            asked
        );
        assert_eq!(
            story(&owners, &[(5, not_in_sync), (155, Input::Tick)]),
            then(ReadOutcome::FromNotInSync)
        );
        assert_eq!(
            story(&owners, &[(5, not_in_sync), (6, Input::Failed(NodeId(2)))]),
            then(ReadOutcome::FromNotInSync)
        );
        assert_eq!(
            story(
                &owners,
                &[(5, not_in_sync), (6, Input::NotInSync(NodeId(2)))]
            ),
            then(ReadOutcome::FromNotInSync)
        );
        assert_eq!(
            story(&[eligible(1, 1)], &[(5, not_in_sync)]),
            [Ask(NodeId(1)), Reply(ReadOutcome::FromNotInSync)]
        );
        assert_eq!(
            story(
                &[eligible(1, 1), ineligible(2)],
                &[(5, not_in_sync), (9, other)]
            ),
            then(ReadOutcome::From(ineligible(2)))
        );
    }

    #[test]
    fn a_read_fails_at_once_if_no_owner_is_left_and_else_at_the_deadline() {
        let failed = story(&[eligible(1, 0)], &[(5, Input::Failed(NodeId(1)))]);
        assert_eq!(failed, [Ask(NodeId(1)), Reply(ReadOutcome::Unavailable)]);
        let silent = story(
            &[eligible(1, 0)],
            &[(999, Input::Tick), (1_000, Input::Tick)],
        );
        assert_eq!(silent, [Ask(NodeId(1)), Reply(ReadOutcome::Unavailable)]);
        assert_eq!(story(&[], &[]), [Reply(ReadOutcome::Unavailable)]);
    }

    #[test]
    fn a_newer_table_is_fetched_once_and_its_owners_are_asked() {
        let mut out = Vec::new();
        let mut read = ReadOne::start(
            SETTINGS,
            TableEpoch(1),
            &[eligible(1, 0), eligible(2, 0)],
            Millis(0),
            &mut out,
        );
        read.handle(Input::StaleEpoch(TableEpoch(2)), Millis(1), &mut out);
        read.handle(Input::StaleEpoch(TableEpoch(2)), Millis(2), &mut out);
        read.reroute(TableEpoch(1), &[eligible(2, 0)], Millis(3), &mut out);
        read.reroute(TableEpoch(2), &[eligible(3, 0)], Millis(4), &mut out);
        read.handle(Input::Answered(NodeId(1)), Millis(5), &mut out);
        assert_eq!(
            out,
            [Ask(NodeId(1)), Refetch(TableEpoch(2)), Ask(NodeId(3))]
        );
    }

    proptest! {
        #[test]
        fn any_history_ends_in_one_reply_by_the_deadline(
            owners in prop::collection::btree_map(0..5_u64, (any::<bool>(), 0..9_u64), 0..5),
            events in prop::collection::vec((0..7_u64, 0..3_u8), 0..30),
        ) {
            let owners: Vec<_> = owners
                .into_iter()
                .map(|(node, (is_eligible, latency_us))| ReadReplica {
                    node: NodeId(node),
                    is_eligible,
                    latency_us,
                })
                .collect();
            let mut out = Vec::new();
            let mut now = Millis(0);
            let mut read = ReadOne::start(SETTINGS, TableEpoch(1), &owners, now, &mut out);
            let mut events = events.into_iter();
            while let Some(due) = read.wake_at() {
                prop_assert!(due > now, "a deadline that has passed");
                let asked: Vec<_> = read.waiting.keys().copied().collect();
                let input = events.next().and_then(|(pick, what)| {
                    let node = *asked.get(usize::try_from(pick).ok()?)?;
                    Some(
                        [
                            Input::Answered(node),
                            Input::NotInSync(node),
                            Input::Failed(node),
                        ][usize::from(what)],
                    )
                });
                now = if input.is_none() { due } else { now };
                read.handle(input.unwrap_or(Input::Tick), now, &mut out);
            }
            let asks: Vec<_> = out
                .iter()
                .filter(|output| matches!(output, Ask(_)))
                .map(|o| format!("{o:?}"))
                .collect();
            prop_assert_eq!(asks.iter().collect::<BTreeSet<_>>().len(), asks.len());
            prop_assert_eq!(
                out.iter()
                    .filter(|output| matches!(output, Reply(_)))
                    .count(),
                1
            );
            prop_assert!(now <= SETTINGS.read_deadline);
        }
    }
}
