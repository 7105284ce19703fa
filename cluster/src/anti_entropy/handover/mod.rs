//! Hands over the records of partitions that this node no longer owns. A former owner keeps a
//! partition until every current owner has confirmed all of its records.
//!
//! [`Handover`] only decides: it never reads, sends or deletes a record itself. It periodically
//! checks which locally stored partitions are owned only by other nodes
//! ([`crate::anti_entropy::former_homes`]). Each is compared with one owner after another, and the
//! missing records are sent. Once no owner lacks any, the partition is dropped.
//!
//! Invariants: a partition is dropped only if each of its owners, by the newest table that this
//! node knows, was found to have all its records. Each comparison must have begun after this node
//! listed the partition, and the partition's set must still be the same. A new table or a changed
//! set restarts the partition's handover. At most [`Settings::homes_max`] partitions are in
//! progress at a time. Nothing expires.

#[cfg(test)]
mod tests;

use crate::anti_entropy::former_homes;
use crate::id::{Millis, NodeId, TableEpoch};
use crate::placement::PlacementTable;
use model::Home;
use model::set::SetSum;
use std::collections::{BTreeMap, BTreeSet};

/// Limits on the cost of a handover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Maximum number of partitions that are compared or dropped at a time, at least 1.
    pub homes_max: usize,
    /// The pause between two checks of which partitions this node stores.
    pub look_every: Millis,
    /// The initial backoff after a failed comparison or drop. It doubles with each failure.
    pub pause_min: Millis,
    /// The maximum backoff after a failed comparison or drop.
    pub pause_max: Millis,
}

/// An event for the handover state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The result of a check: the set sum of each partition in which this node stores records other
    /// than hints.
    Held(BTreeMap<Home, SetSum>),
    /// The store cannot list its partitions at the moment.
    Unknown,
    /// The comparison of a partition with one of its owners has ended.
    Compared {
        /// The id of the output that requested this comparison.
        call: u64,
        /// Whether the owner has synced all of this node's records in the partition.
        has_all: bool,
    },
    /// A drop is over, successful or not.
    Dropped {
        /// The id of the `Output::Drop` that requested this drop.
        call: u64,
        /// Whether the partition was dropped.
        done: bool,
    },
    /// The given peer appears to be back, so failed comparisons with it are retried at once.
    Up(NodeId),
    /// A timer tick, which lets the handover do any work that is due.
    Tick,
}

/// An action that the caller performs for a handover. Each must be answered by one input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Output {
    /// List the partitions in which this node stores records.
    Look,
    /// Compare all records of a partition with an owner, and send the owner those that it lacks.
    Compare {
        /// An id for this comparison, to be passed back in `Input::Compared`.
        call: u64,
        /// The partition to compare.
        home: Home,
        /// The current owner to compare the partition with.
        with: NodeId,
        /// The epoch of the placement table that this decision is based on.
        epoch: TableEpoch,
    },
    /// Drop a partition, provided that the table epoch and the partition's set sum are unchanged.
    Drop {
        /// An id for this drop, to be passed back in `Input::Dropped`.
        call: u64,
        /// The partition to drop.
        home: Home,
        /// The epoch of the placement table that this decision is based on.
        epoch: TableEpoch,
        /// The checksum that the partition's record set must still have for the drop to proceed.
        held: SetSum,
    },
}

/// A partition that this node stores although only other nodes own it.
#[derive(Clone, Debug)]
struct OrphanedHome {
    /// The partition's set sum. Confirmations count only while it stays the same.
    held: SetSum,
    confirmed: BTreeSet<NodeId>,
    /// The number of the call in progress, and its peer if it is a comparison.
    call: Option<(u64, Option<NodeId>)>,
    /// The earliest time of the next call.
    due: Millis,
    failures: u32,
    /// The peer of the last comparison if that failed. The other owners are asked first.
    failed: Option<NodeId>,
}

impl OrphanedHome {
    fn new(held: SetSum, now: Millis) -> Self {
        Self {
            held,
            confirmed: BTreeSet::new(),
            call: None,
            due: now,
            failures: 0,
            failed: None,
        }
    }

    fn succeeded(&mut self) {
        (self.failures, self.failed) = (0, None);
    }

    fn put_off(&mut self, with: Option<NodeId>, now: Millis, settings: &Settings) {
        let pause = Millis(
            settings
                .pause_min
                .0
                .saturating_mul(1 << self.failures.min(32)),
        );
        self.failures = self.failures.saturating_add(1);
        (self.due, self.failed) = (now + pause.min(settings.pause_max), with);
    }
}

/// The state machine that hands over the partitions that a node no longer owns.
#[derive(Clone, Debug)]
pub struct Handover {
    settings: Settings,
    me: NodeId,
    table: PlacementTable,
    former_homes: BTreeMap<Home, OrphanedHome>,
    /// When the next check is due; `None` while one is in progress.
    look_at: Option<Millis>,
    calls: u64,
    /// The outstanding calls, including those whose response will be ignored.
    running: BTreeSet<u64>,
}

impl Handover {
    /// Starts a handover by `me` under `table`, with a check at once.
    pub fn start(
        settings: Settings,
        me: NodeId,
        table: PlacementTable,
        now: Millis,
        out: &mut Vec<Output>,
    ) -> Self {
        let former_homes = BTreeMap::new();
        let running = BTreeSet::new();
        let mut handover = Self {
            settings,
            me,
            table,
            former_homes,
            look_at: Some(now),
            calls: 0,
            running,
        };
        handover.go_on(now, out);
        handover
    }

    /// Applies a new table: confirmations under the old one no longer count. Older tables are
    /// ignored.
    pub fn retable(&mut self, table: PlacementTable, now: Millis, out: &mut Vec<Output>) {
        if table.epoch() <= self.epoch() {
            return;
        }
        self.table = table;
        // List the stored partitions again, and ignore the results of outstanding calls.
        self.former_homes.clear();
        self.look_at = self.look_at.map(|_| now);
        self.go_on(now, out);
    }

    /// The epoch of the placement table that the handover uses.
    pub fn epoch(&self) -> TableEpoch {
        self.table.epoch()
    }

    /// Number of partitions left to hand over, as of the last check.
    pub fn former_homes(&self) -> usize {
        self.former_homes.len()
    }

    /// Handles one event and appends the resulting actions to `out`. `now` must never decrease.
    pub fn handle(&mut self, input: Input, now: Millis, out: &mut Vec<Output>) {
        match input {
            Input::Held(held) => self.held(held, now),
            Input::Unknown => self.look_at = Some(now + self.settings.look_every),
            Input::Compared { call, has_all } => self.compared(call, has_all, now),
            Input::Dropped { call, done } => self.dropped(call, done, now),
            Input::Up(node) => {
                let waiting = self
                    .former_homes
                    .values_mut()
                    .filter(|orphan| orphan.failed == Some(node));
                waiting.for_each(|orphan| orphan.due = orphan.due.min(now));
            }
            Input::Tick => {}
        }
        self.go_on(now, out);
    }

    /// The deadline for the next [`Input::Tick`]; `None` if nothing is due before a response
    /// arrives.
    pub fn wake_at(&self) -> Option<Millis> {
        let idle = self
            .former_homes
            .values()
            .filter(|orphan| orphan.call.is_none())
            .map(|orphan| orphan.due);
        idle.min()
            .filter(|_| self.has_room())
            .into_iter()
            .chain(self.look_at)
            .min()
    }

    fn held(&mut self, held: BTreeMap<Home, SetSum>, now: Millis) {
        self.look_at = Some(now + self.settings.look_every);
        let former = former_homes(&self.table, self.me, held.keys().copied());
        let before = std::mem::take(&mut self.former_homes);
        let kept = |home: &Home, sum: SetSum| {
            before
                .get(home)
                .filter(|orphan| orphan.held == sum)
                .cloned()
        };
        let found = held.into_iter().filter(|(home, _)| former.contains(home));
        self.former_homes = found
            .map(|(home, sum)| {
                (
                    home,
                    kept(&home, sum).unwrap_or_else(|| OrphanedHome::new(sum, now)),
                )
            })
            .collect();
    }

    /// Marks a call as finished, and returns its partition and peer. `None` if the call is
    /// obsolete.
    fn answered(&mut self, call: u64) -> Option<(Home, &mut OrphanedHome, Option<NodeId>)> {
        self.running.remove(&call);
        let mut former_homes = self.former_homes.iter_mut();
        let (home, orphan) = former_homes
            .find(|(_, orphan)| orphan.call.is_some_and(|(number, _)| number == call))?;
        let (_, with) = orphan.call.take()?;
        Some((*home, orphan, with))
    }

    fn compared(&mut self, call: u64, has_all: bool, now: Millis) {
        let settings = self.settings;
        let Some((_, orphan, Some(with))) = self.answered(call) else {
            return;
        };
        if has_all {
            orphan.confirmed.insert(with);
            orphan.succeeded();
        } else {
            orphan.put_off(Some(with), now, &settings);
        }
    }

    fn dropped(&mut self, call: u64, done: bool, now: Millis) {
        let settings = self.settings;
        let Some((home, orphan, _)) = self.answered(call) else {
            return;
        };
        if done {
            self.former_homes.remove(&home);
        } else {
            // The set has changed since: only another check shows which records must be confirmed.
            orphan.confirmed.clear();
            orphan.put_off(None, now, &settings);
            self.look_at = self.look_at.map(|_| now);
        }
    }

    fn has_room(&self) -> bool {
        self.running.len() < self.settings.homes_max.max(1)
    }

    fn go_on(&mut self, now: Millis, out: &mut Vec<Output>) {
        if self.look_at.is_some_and(|at| at <= now) {
            self.look_at = None;
            out.push(Output::Look);
        }
        while self.has_room() {
            let due = self
                .former_homes
                .iter_mut()
                .filter(|(_, orphan)| orphan.call.is_none() && orphan.due <= now);
            let Some((home, orphan)) = due.min_by_key(|(home, orphan)| (orphan.due, **home)) else {
                return;
            };
            self.calls += 1;
            let call = self.calls;
            let home = *home;
            let epoch = self.table.epoch();
            let held = orphan.held;
            let with = next_owner(&self.table, home, orphan);
            #[cfg(feature = "planted")]
            if with.is_none() {
                planted::reached(planted::Decision::HomeDropped);
            }
            orphan.call = Some((call, with));
            self.running.insert(call);
            out.push(match with {
                Some(with) => Output::Compare {
                    call,
                    home,
                    with,
                    epoch,
                },
                None => Output::Drop {
                    call,
                    home,
                    epoch,
                    held,
                },
            });
        }
    }
}

/// The next owner to compare with; `None` if all have confirmed.
fn next_owner(table: &PlacementTable, home: Home, orphan: &OrphanedHome) -> Option<NodeId> {
    #[cfg(feature = "planted")]
    if planted::is(planted::PlantedBug::FormerOwnerDropsTooEarly) {
        return None;
    }
    let missing = table
        .owners(home)
        .iter()
        .copied()
        .filter(|owner| !orphan.confirmed.contains(owner));
    missing.min_by_key(|owner| orphan.failed == Some(*owner))
}
