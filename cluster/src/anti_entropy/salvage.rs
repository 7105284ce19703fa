//! Salvages the records of a removed node: a live member takes the ones that owners lack, and keeps
//! them for the owners.
//!
//! [`Salvage`] only decides. For each partition, it sends all record ids to one live member (a
//! *salvager*), which reports the records that every owner has synced. The other records are sent
//! to that member, and checked again later. The removed node never deletes a record: operators
//! decide what happens to its disk.
//!
//! Invariants: a salvage ends once, and only when the last check of every partition showed that its
//! owners have all the records. One partition is in progress at a time. Nothing expires: without a
//! live member, the salvage waits.

use crate::id::{Millis, NodeId};
use model::Home;
use std::collections::{BTreeSet, VecDeque};

/// The retry backoff of a salvage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The pause after a failure, or before records that were sent are checked again. It doubles
    /// with each attempt that makes no progress.
    pub pause_min: Millis,
    /// The maximum pause between attempts.
    pub pause_max: Millis,
}

/// An event for the salvage state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The partitions in which this node stores records, including hints.
    Found(BTreeSet<Home>),
    /// The members that are believed to be alive.
    Salvagers(BTreeSet<NodeId>),
    /// All records of the current partition were checked.
    Given {
        /// Number of records that some owner still lacks.
        left: u64,
    },
    /// The records could not be read, or the member did not answer.
    Failed,
    /// A timer tick, which lets the salvage make an attempt that is due.
    Tick,
}

/// An action that the caller performs for a salvage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Output {
    /// List the partitions in which this node stores records. Answered by [`Input::Found`] or
    /// [`Input::Failed`].
    Find,
    /// Send a member all record ids of a partition, then the records that some owner lacks.
    /// Answered by [`Input::Given`] or [`Input::Failed`].
    Give {
        /// The partition to send.
        home: Home,
        /// The receiving member.
        to: NodeId,
    },
    /// The owners have all records that this node held.
    Over,
}

/// A removed node's progress in handing over its records.
#[derive(Clone, Debug, PartialEq, Eq)]
enum SalvageStage {
    /// The partitions have not been listed yet.
    Empty,
    Finding,
    Giving {
        /// Partitions to check in this round, the current one first.
        queue: VecDeque<Home>,
        /// Partitions to check again in the next round.
        again: VecDeque<Home>,
        under_way: bool,
    },
    Over,
}

/// The state machine by which a removed node hands over the records that owners lack.
#[derive(Clone, Debug)]
pub struct Salvage {
    settings: Settings,
    salvagers: Vec<NodeId>,
    /// Round-robin index of the member that is sent the records. It advances after each failure.
    turn: usize,
    stage: SalvageStage,
    /// The number of attempts in a row without progress.
    vain: u32,
    due: Millis,
}

impl Salvage {
    /// Starts a salvage that is due at once.
    pub fn start(settings: Settings, now: Millis) -> Self {
        Self {
            settings,
            salvagers: Vec::new(),
            turn: 0,
            stage: SalvageStage::Empty,
            vain: 0,
            due: now,
        }
    }

    /// Number of partitions that are not known to be complete on their owners; `None` until the
    /// partitions are listed.
    pub fn left(&self) -> Option<usize> {
        match &self.stage {
            SalvageStage::Empty | SalvageStage::Finding => None,
            SalvageStage::Giving { queue, again, .. } => Some(queue.len() + again.len()),
            SalvageStage::Over => Some(0),
        }
    }

    /// When the next [`Input::Tick`] is due; `None` if another event has to come first.
    pub fn wake_at(&self) -> Option<Millis> {
        let waits = match &self.stage {
            SalvageStage::Empty => true,
            SalvageStage::Giving { under_way, .. } => !under_way && !self.salvagers.is_empty(),
            SalvageStage::Finding | SalvageStage::Over => false,
        };
        waits.then_some(self.due)
    }

    /// Handles one event and appends the resulting actions to `out`. `now` must never decrease.
    pub fn handle(&mut self, input: Input, now: Millis, out: &mut Vec<Output>) {
        match (input, &mut self.stage) {
            (Input::Found(homes), SalvageStage::Finding) => {
                (self.vain, self.due) = (0, now);
                self.stage = SalvageStage::Giving {
                    queue: homes.into_iter().collect(),
                    again: VecDeque::new(),
                    under_way: false,
                };
            }
            (Input::Failed, SalvageStage::Finding) => {
                self.stage = SalvageStage::Empty;
                self.put_off(now);
            }
            (
                Input::Given { left },
                SalvageStage::Giving {
                    queue,
                    again,
                    under_way: under_way @ true,
                },
            ) => {
                *under_way = false;
                let home = queue.pop_front();
                if left == 0 {
                    self.vain = 0;
                } else {
                    again.extend(home);
                }
            }
            (
                Input::Failed,
                SalvageStage::Giving {
                    under_way: under_way @ true,
                    ..
                },
            ) => {
                *under_way = false;
                self.turn = self.turn.wrapping_add(1);
                self.put_off(now);
            }
            (Input::Salvagers(salvagers), _) => self.salvagers = salvagers.into_iter().collect(),
            (Input::Found(_) | Input::Given { .. } | Input::Failed | Input::Tick, _) => {}
        }
        self.go_on(now, out);
    }

    fn go_on(&mut self, now: Millis, out: &mut Vec<Output>) {
        if let SalvageStage::Giving {
            queue,
            again,
            under_way: false,
        } = &mut self.stage
            && queue.is_empty()
        {
            if again.is_empty() {
                self.stage = SalvageStage::Over;
                return out.push(Output::Over);
            }
            std::mem::swap(queue, again);
            self.put_off(now);
        }
        if now < self.due {
            return;
        }
        match &mut self.stage {
            SalvageStage::Empty => {
                self.stage = SalvageStage::Finding;
                out.push(Output::Find);
            }
            SalvageStage::Giving {
                queue,
                under_way: under_way @ false,
                ..
            } if !self.salvagers.is_empty() => {
                let salvager = self.salvagers.get(self.turn % self.salvagers.len());
                if let (Some(home), Some(to)) = (queue.front(), salvager) {
                    *under_way = true;
                    out.push(Output::Give {
                        home: *home,
                        to: *to,
                    });
                }
            }
            SalvageStage::Giving { .. } | SalvageStage::Finding | SalvageStage::Over => {}
        }
    }

    fn put_off(&mut self, now: Millis) {
        let pause = Millis(
            self.settings
                .pause_min
                .0
                .saturating_mul(1 << self.vain.min(32)),
        );
        self.vain = self.vain.saturating_add(1);
        self.due = now + pause.min(self.settings.pause_max);
    }
}

#[cfg(test)]
mod tests {
    use crate::anti_entropy::salvage::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    const SETTINGS: Settings = Settings {
        pause_min: Millis(100),
        pause_max: Millis(400),
    };
    const A: NodeId = NodeId(1);
    const B: NodeId = NodeId(2);

    fn homes(numbers: impl IntoIterator<Item = u16>) -> BTreeSet<Home> {
        numbers.into_iter().filter_map(Home::from_number).collect()
    }

    fn step(salvage: &mut Salvage, input: Input, now: u64) -> Vec<Output> {
        let mut out = Vec::new();
        salvage.handle(input, Millis(now), &mut out);
        out
    }

    fn give(home: u16, to: NodeId) -> Vec<Output> {
        homes([home])
            .into_iter()
            .map(|home| Output::Give { home, to })
            .collect()
    }

    #[test]
    fn every_home_is_checked_until_its_owners_have_all_of_it() {
        let mut salvage = Salvage::start(SETTINGS, Millis(0));
        assert_eq!(step(&mut salvage, Input::Tick, 0), [Output::Find]);
        assert_eq!(step(&mut salvage, Input::Found(homes([3, 7])), 1), []);
        assert_eq!(
            (salvage.left(), salvage.wake_at()),
            (Some(2), None),
            "without a salvager it waits"
        );
        assert_eq!(
            step(&mut salvage, Input::Salvagers([A].into()), 2),
            give(3, A)
        );
        assert_eq!(step(&mut salvage, Input::Given { left: 5 }, 3), give(7, A));
        assert_eq!(step(&mut salvage, Input::Given { left: 0 }, 4), []);
        assert_eq!(
            (salvage.left(), salvage.wake_at()),
            (Some(1), Some(Millis(104)))
        );
        assert_eq!(
            step(&mut salvage, Input::Tick, 104),
            give(3, A),
            "the records that were sent are checked again"
        );
        assert_eq!(
            step(&mut salvage, Input::Given { left: 0 }, 105),
            [Output::Over]
        );
        assert_eq!(step(&mut salvage, Input::Tick, 9_999), [], "once");
    }

    #[test]
    fn after_a_failure_the_next_member_is_tried() {
        let mut salvage = Salvage::start(SETTINGS, Millis(0));
        step(&mut salvage, Input::Tick, 0);
        assert_eq!(step(&mut salvage, Input::Failed, 0), [], "the disk");
        assert_eq!(step(&mut salvage, Input::Tick, 100), [Output::Find]);
        step(&mut salvage, Input::Salvagers([A, B].into()), 100);
        assert_eq!(
            step(&mut salvage, Input::Found(homes([3])), 100),
            give(3, A)
        );
        assert_eq!(step(&mut salvage, Input::Failed, 200), []);
        assert_eq!(step(&mut salvage, Input::Tick, 299), []);
        assert_eq!(step(&mut salvage, Input::Tick, 300), give(3, B));
        assert_eq!(
            step(&mut salvage, Input::Salvagers(BTreeSet::new()), 301),
            []
        );
        assert_eq!(step(&mut salvage, Input::Failed, 302), []);
        assert_eq!(salvage.wake_at(), None, "there is no salvager");
    }

    #[test]
    fn an_empty_node_is_done_at_once() {
        let mut salvage = Salvage::start(SETTINGS, Millis(0));
        step(&mut salvage, Input::Tick, 0);
        assert_eq!(
            step(&mut salvage, Input::Found(BTreeSet::new()), 0),
            [Output::Over]
        );
    }

    proptest! {
        /// For any sequence of responses, the salvage ends exactly when the last response for every
        /// partition says that no record is missing.
        #[test]
        fn salvage_ends_once_the_last_check_of_each_home_finds_nothing_missing(
            numbers in vec(0..257u16, 0..6),
            answers in vec(prop_oneof![Just(None), (0..3u64).prop_map(Some)], 0..40),
        ) {
            let mut salvage = Salvage::start(SETTINGS, Millis(0));
            let mut now = 0;
            let mut answers = answers.into_iter();
            let found = homes(numbers);
            let mut last = std::collections::BTreeMap::new();
            let mut out = step(&mut salvage, Input::Salvagers([A, B].into()), now);
            for _ in 0..1_000 {
                now += 50;
                prop_assert!(out.len() <= 1);
                let input = match out.pop() {
                    None => Input::Tick,
                    Some(Output::Find) => Input::Found(found.clone()),
                    Some(Output::Give { home, .. }) => match answers.next().unwrap_or(Some(0)) {
                        None => Input::Failed,
                        Some(left) => {
                            last.insert(home, left);
                            Input::Given { left }
                        }
                    },
                    Some(Output::Over) => {
                        prop_assert_eq!(last.keys().copied().collect::<BTreeSet<_>>(), found);
                        prop_assert!(last.values().all(|left| *left == 0));
                        return Ok(());
                    }
                };
                out = step(&mut salvage, input, now);
            }
            prop_assert!(false, "it is never over");
        }
    }
}
