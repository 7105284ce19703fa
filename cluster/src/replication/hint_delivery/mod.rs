//! Delivers hints: the records that this node holds for owners that were away.
//!
//! [`HintDelivery`] only decides: it never reads, sends or deletes a record itself. It scans all
//! hints repeatedly, one window at a time. It asks every owner which ids it has synced, sends it
//! the others, and discharges (drops) the hints whose records all owners have. If this node is an
//! owner itself, it is asked like any other. Partitions that moved away are handed over as a whole,
//! by [`crate::anti_entropy::handover`].
//!
//! A returning owner compares with the other owners at once, and fetches their records from them.
//! So this node first sends it only the records that no other owner has, and the rest after a
//! while. Until it is in sync, it is not even asked about records that another owner may have. This
//! node does not rely on an unresponsive owner to supply others.
//!
//! Invariants: an id is discharged only once every owner in the newest table has confirmed it under
//! that table; no owner is sent a record that it has confirmed, or more records than it accepts; at
//! most one call to a node is in progress at a time, and one [`Output::Discharge`]; memory is
//! bounded by [`Settings::window`]; nothing expires.

mod node;
#[cfg(test)]
mod tests;

use crate::id::{Millis, NodeId, TableEpoch};
use crate::placement::PlacementTable;
use crate::replication::hint_delivery::node::{CallKind, DeliveryCall, HintOwner};
use model::{Home, RecordId};
use std::collections::{BTreeMap, BTreeSet};

/// The partition and record id of a hint.
pub type HintPlace = (Home, RecordId);

/// Limits on the cost of hint delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Maximum number of hints in memory at a time; at least 1.
    pub window: usize,
    /// Maximum number of ids in one [`Output::Confirm`]; at least 1.
    pub confirm_ids: usize,
    /// Maximum number of records in one [`Output::Store`], even if the receiver accepts more; at
    /// least 1.
    pub store_records: usize,
    /// How long hint delivery waits for an owner to respond to an RPC.
    pub timeout: Millis,
    /// How long an owner may take to respond before it counts as unable to supply other owners.
    pub silent_after: Millis,
    /// The pause after a failed call, and before the next call to a receiver that accepts no
    /// records now. It doubles with each failure.
    pub pause_min: Millis,
    /// The longest pause after a failed call.
    pub pause_max: Millis,
    /// The pause after a scan of all hints.
    pub rest: Millis,
    /// The delay before rescanning partitions that have an unreachable owner, unless that owner
    /// returns sooner.
    pub revisit: Millis,
    /// Maximum ids per second spent on rescanning partitions that have an unreachable owner; at
    /// least 1. Rescans become rarer as hints pile up, so the cost of a long outage does not keep
    /// growing.
    pub revisited_per_second: u64,
    /// How long after its return an owner is not sent records that another owner has.
    pub left_to_owners: Millis,
}

/// An event for the hint delivery state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The result of `Output::Read`: the hints after the requested position, ascending.
    Held {
        /// The hints, up to the requested limit.
        places: Vec<HintPlace>,
        /// Whether there are no more hints. Also true if they cannot be read now.
        last: bool,
    },
    /// A node reports which of the ids that it was asked about it has synced as an owner, or knows
    /// to be erased.
    Confirmed {
        /// The id of the request that the owner responded to.
        call: u64,
        /// The responding node.
        by: NodeId,
        /// The ids that the node has synced or knows to be erased.
        synced: BTreeSet<RecordId>,
    },
    /// A node reports which of the records that it was sent it has synced, or knows to be erased.
    Stored {
        /// The id of the request that the owner responded to.
        call: u64,
        /// The responding node.
        by: NodeId,
        /// The ids that the node has synced or knows to be erased.
        synced: BTreeSet<RecordId>,
        /// Number of records that the node accepts next; 0 means none for a while. This applies
        /// even if the call is obsolete.
        takes_next: usize,
    },
    /// A call failed, or was refused as a whole.
    Failed {
        /// The id that the request had in `Output::Confirm` or `Output::Store`.
        call: u64,
        /// The node that was called.
        by: NodeId,
    },
    /// The given node appears to be back, so a call to it is due at once.
    Up(NodeId),
    /// The given node is in sync with another owner again, so its hints are checked at once.
    Same(NodeId),
    /// The last request to release delivered hints has finished, or cannot be carried out now.
    Discharged,
    /// A timer tick, which lets hint delivery do any work that is due.
    Tick,
}

/// An action that the caller performs for hint delivery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Read hints, ordered by partition and id.
    Read {
        /// The hint after which to continue; `None` to start at the beginning.
        after: Option<HintPlace>,
        /// Maximum number of hints to return.
        limit: usize,
        /// Partitions to skip.
        but: BTreeSet<Home>,
    },
    /// Ask an owner which of these records it has synced.
    Confirm {
        /// An id for this request, to be passed back with its result.
        call: u64,
        /// The owner; it may be this node.
        to: NodeId,
        /// The partition and id of each record to ask the owner about.
        places: BTreeSet<HintPlace>,
    },
    /// Send these records to an owner, which stores them.
    Store {
        /// An id for this request, to be passed back with its result.
        call: u64,
        /// The owner; it may be this node.
        to: NodeId,
        /// The partition and id of each record to send to the owner.
        places: BTreeSet<HintPlace>,
    },
    /// Discharge these hints: every owner has their records.
    Discharge(BTreeSet<HintPlace>),
}

/// Whether an owner has a record, as far as this scan knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OwnerCopy {
    Unknown,
    Not,
    Synced,
    /// The owner did not accept the record.
    Refused,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DeliveryPhase {
    Resting(Millis),
    Reading,
    Working,
}

/// The state machine that delivers this node's hints to their owners.
#[derive(Clone, Debug)]
pub struct HintDelivery {
    settings: Settings,
    table: PlacementTable,
    phase: DeliveryPhase,
    /// The last hint that this scan has read, and whether no hint follows it.
    cursor: Option<HintPlace>,
    ended: bool,
    window: BTreeMap<HintPlace, BTreeMap<NodeId, OwnerCopy>>,
    nodes: BTreeMap<NodeId, HintOwner>,
    /// Whether delivered hints are being released from the store.
    discharging: bool,
    /// Partitions that this scan has not finished, and in which it left hints for an unreachable
    /// owner.
    left: BTreeSet<Home>,
    /// Partitions that are skipped for now, because an owner was unreachable.
    postponed: BTreeSet<Home>,
    /// When the last scan of all partitions began, and when the next one is due.
    all_since: Millis,
    all_next: Millis,
    /// How many ids this scan has read.
    passed: u64,
    calls: u64,
    /// The time of the last step.
    now: Millis,
}

impl HintDelivery {
    /// Starts the delivery under `table`, with a scan at once.
    pub fn start(
        settings: Settings,
        table: PlacementTable,
        now: Millis,
        out: &mut Vec<Output>,
    ) -> Self {
        let mut replay = Self {
            settings,
            table,
            phase: DeliveryPhase::Resting(now),
            cursor: None,
            ended: true,
            window: BTreeMap::new(),
            nodes: BTreeMap::new(),
            discharging: false,
            left: BTreeSet::new(),
            postponed: BTreeSet::new(),
            all_since: now,
            all_next: now,
            passed: 0,
            calls: 0,
            now,
        };
        replay.go_on(now, out);
        replay
    }

    /// Applies a new table: confirmations under the old one no longer count. Older tables are
    /// ignored.
    pub fn retable(&mut self, table: PlacementTable, now: Millis, out: &mut Vec<Output>) {
        if table.epoch() <= self.epoch() {
            return;
        }
        self.table = table;
        let owners = self.table.nodes();
        self.nodes.retain(|node, _| owners.contains(node));
        self.nodes.values_mut().for_each(HintOwner::forget_call);
        self.left.clear();
        self.postponed.clear();
        let places: Vec<_> = std::mem::take(&mut self.window).into_keys().collect();
        self.fill(places);
        self.go_on(now, out);
    }

    /// The epoch of the placement table that hint delivery uses.
    pub fn epoch(&self) -> TableEpoch {
        self.table.epoch()
    }

    /// Handles one event and appends the resulting actions to `out`. `now` must never decrease.
    pub fn handle(&mut self, input: Input, now: Millis, out: &mut Vec<Output>) {
        match input {
            Input::Held { places, last } => self.held(places, last),
            Input::Confirmed { call, by, synced } => {
                if let Some(done) = self.answered(by, call, now) {
                    self.note(by, &done.places, &synced, OwnerCopy::Not);
                }
            }
            Input::Stored {
                call,
                by,
                synced,
                takes_next,
            } => {
                if let Some(done) = self.answered(by, call, now) {
                    self.note(by, &done.places, &synced, OwnerCopy::Refused);
                }
                if let Some(node) = self.nodes.get_mut(&by) {
                    node.takes(takes_next, now, &self.settings);
                }
            }
            Input::Failed { call, by } => {
                if self
                    .nodes
                    .get_mut(&by)
                    .and_then(|node| node.take_call(call))
                    .is_some()
                {
                    self.failed(by, now);
                }
            }
            Input::Up(node) => self.is_back(node, now),
            Input::Same(node) => {
                self.nodes.entry(node).or_default().is_same();
                self.look_again(node);
            }
            Input::Discharged => self.discharging = false,
            Input::Tick => {}
        }
        self.go_on(now, out);
    }

    /// The deadline for the next [`Input::Tick`]; `None` if nothing is due before a response
    /// arrives.
    pub fn wake_at(&self) -> Option<Millis> {
        match self.phase {
            DeliveryPhase::Resting(until) => (!self.discharging).then_some(until),
            DeliveryPhase::Reading => None,
            DeliveryPhase::Working => self
                .nodes
                .values()
                .filter_map(|node| node.wake_at(self.now))
                .min(),
        }
    }

    /// Takes the outstanding call that a response belongs to. `None` if the response is late, or
    /// belongs to an older table.
    fn answered(&mut self, by: NodeId, call: u64, now: Millis) -> Option<DeliveryCall> {
        let node = self.nodes.get_mut(&by)?;
        let done = node.take_call(call)?;
        if node.is_failing() {
            self.is_back(by, now);
        }
        Some(done)
    }

    /// Notes that a node is back: partitions that were skipped because of it are scanned again.
    fn is_back(&mut self, node: NodeId, now: Millis) {
        self.nodes
            .entry(node)
            .or_default()
            .is_back(now, &self.settings);
        self.look_again(node);
    }

    fn look_again(&mut self, node: NodeId) {
        self.left.retain(|home| !self.table.owns(node, *home));
        self.postponed.retain(|home| !self.table.owns(node, *home));
    }

    fn failed(&mut self, node: NodeId, now: Millis) {
        self.nodes
            .entry(node)
            .or_default()
            .failed(now, &self.settings);
    }

    fn note(
        &mut self,
        by: NodeId,
        places: &BTreeSet<HintPlace>,
        synced: &BTreeSet<RecordId>,
        otherwise: OwnerCopy,
    ) {
        for place in places {
            if let Some(has) = self
                .window
                .get_mut(place)
                .and_then(|owners| owners.get_mut(&by))
            {
                *has = if synced.contains(&place.1) {
                    OwnerCopy::Synced
                } else {
                    otherwise
                };
            }
        }
    }

    fn held(&mut self, places: Vec<HintPlace>, last: bool) {
        if self.phase != DeliveryPhase::Reading {
            return;
        }
        self.cursor = places.last().copied().or(self.cursor);
        self.ended = last;
        self.passed = self.passed.saturating_add(places.len() as u64);
        self.phase = DeliveryPhase::Working;
        self.fill(places);
    }

    fn fill(&mut self, places: Vec<HintPlace>) {
        for (home, id) in places {
            let owners = self
                .table
                .owners(home)
                .iter()
                .map(|owner| (*owner, OwnerCopy::Unknown))
                .collect();
            self.window.insert((home, id), owners);
        }
    }

    /// Whether the owner `to` is catching up and may get this record from another owner, so that
    /// the hint need not be sent yet.
    fn is_brought(&self, to: NodeId, owners: &BTreeMap<NodeId, OwnerCopy>, now: Millis) -> bool {
        self.nodes
            .get(&to)
            .is_some_and(|node| node.is_catching_up(now))
            && self.may_have(to, owners, now, |_| true)
    }

    /// Whether to postpone asking the newly returned owner `to` about this record, because another
    /// owner may supply it. Owners that have just returned themselves do not count as suppliers.
    fn is_spared(&self, to: NodeId, owners: &BTreeMap<NodeId, OwnerCopy>, now: Millis) -> bool {
        let is_spared =
            |node: &NodeId| self.nodes.get(node).is_some_and(|node| node.is_spared(now));
        is_spared(&to) && self.may_have(to, owners, now, |owner| !is_spared(owner))
    }

    /// Whether an owner other than `to` has this record, or may have it. Only owners that pass
    /// `count` are considered.
    fn may_have(
        &self,
        to: NodeId,
        owners: &BTreeMap<NodeId, OwnerCopy>,
        now: Millis,
        count: impl Fn(&NodeId) -> bool,
    ) -> bool {
        let is_silent = |owner: &NodeId| {
            self.nodes
                .get(owner)
                .is_some_and(|node| node.is_silent(now))
        };
        owners
            .iter()
            .filter(|(owner, _)| **owner != to && count(owner))
            .any(|(owner, has)| match has {
                OwnerCopy::Synced => true,
                OwnerCopy::Unknown => !is_silent(owner),
                OwnerCopy::Not | OwnerCopy::Refused => false,
            })
    }

    fn go_on(&mut self, now: Millis, out: &mut Vec<Output>) {
        self.now = now;
        if self.phase == DeliveryPhase::Working {
            self.give_up_calls(now);
            self.discharge(out);
            self.call(now, out);
            self.leave_window(now);
        }
        let rested = matches!(self.phase, DeliveryPhase::Resting(until) if now >= until)
            && !self.discharging;
        if rested || (self.phase == DeliveryPhase::Working && self.window.is_empty() && !self.ended)
        {
            self.read(rested, now, out);
        } else if self.phase == DeliveryPhase::Working && self.window.is_empty() {
            self.phase = DeliveryPhase::Resting(now + self.settings.rest);
        }
    }

    fn read(&mut self, from_the_beginning: bool, now: Millis, out: &mut Vec<Output>) {
        if from_the_beginning {
            self.cursor = None;
            self.passed = 0;
            if now >= self.all_next {
                self.postponed.clear();
                (self.all_since, self.all_next) = (now, now + self.settings.revisit);
            }
        }
        self.phase = DeliveryPhase::Reading;
        out.push(Output::Read {
            after: self.cursor,
            limit: self.settings.window.max(1),
            but: self.postponed.clone(),
        });
    }

    fn give_up_calls(&mut self, now: Millis) {
        let late: Vec<_> = self
            .nodes
            .iter()
            .filter(|(_, node)| node.is_late(now))
            .map(|(id, _)| *id)
            .collect();
        for id in late {
            self.nodes.entry(id).or_default().forget_call();
            self.failed(id, now);
        }
    }

    fn discharge(&mut self, out: &mut Vec<Output>) {
        if self.discharging {
            return;
        }
        let all = |owners: &BTreeMap<NodeId, OwnerCopy>| {
            owners.values().all(|has| *has == OwnerCopy::Synced)
        };
        #[cfg(feature = "planted")]
        let all = |owners: &BTreeMap<NodeId, OwnerCopy>| {
            let by_one = planted::is(planted::PlantedBug::HintDischargedByOneOwner);
            all(owners) || (by_one && owners.values().any(|has| *has == OwnerCopy::Synced))
        };
        let done: BTreeSet<_> = self
            .window
            .iter()
            .filter(|(_, o)| all(o))
            .map(|(place, _)| *place)
            .collect();
        self.window.retain(|place, _| !done.contains(place));
        self.discharging = !done.is_empty();
        #[cfg(feature = "planted")]
        if self.discharging {
            planted::reached(planted::Decision::HintDischarged);
        }
        out.extend(self.discharging.then_some(Output::Discharge(done)));
    }

    /// Calls every owner that has no call in progress: to send the records that it lacks first,
    /// then to ask about those that it may lack.
    fn call(&mut self, now: Millis, out: &mut Vec<Output>) {
        let owners: BTreeSet<_> = self
            .window
            .values()
            .flat_map(|owners| owners.keys().copied())
            .collect();
        for to in owners {
            let node = self.nodes.entry(to).or_default();
            if !node.may_be_called(now) {
                continue;
            }
            let most = node.takes_now().min(self.settings.store_records.max(1));
            let wanted = |wanted: OwnerCopy| {
                self.window
                    .iter()
                    .filter(move |(_, owners)| owners.get(&to) == Some(&wanted))
            };
            let lacking =
                wanted(OwnerCopy::Not).filter(|(_, owners)| !self.is_brought(to, owners, now));
            let lacking: BTreeSet<_> = lacking.map(|(place, _)| *place).take(most).collect();
            let unknown =
                wanted(OwnerCopy::Unknown).filter(|(_, owners)| !self.is_spared(to, owners, now));
            let unknown = unknown
                .map(|(place, _)| *place)
                .take(self.settings.confirm_ids.max(1));
            let unknown: BTreeSet<_> = unknown.collect();
            let (kind, places) = if lacking.is_empty() {
                (CallKind::Confirm, unknown)
            } else {
                (CallKind::Store, lacking)
            };
            if places.is_empty() {
                continue;
            }
            self.calls += 1;
            let call = self.calls;
            self.nodes.entry(to).or_default().call(DeliveryCall {
                number: call,
                places: places.clone(),
                silent_from: now + self.settings.silent_after,
                until: now + self.settings.timeout,
            });
            out.push(match kind {
                CallKind::Confirm => Output::Confirm { call, to, places },
                CallKind::Store => Output::Store { call, to, places },
            });
        }
    }

    /// Empties the window once its hints only wait for owners that are unreachable, or that other
    /// owners supply, and skips their partitions for now. A partition that this scan has not
    /// finished is not skipped, since a live owner may lack its next records. Hints that wait for a
    /// discharge are kept.
    fn leave_window(&mut self, now: Millis) {
        if self.discharging {
            return;
        }
        let nodes = &self.nodes;
        let is_open = |owners: &BTreeMap<NodeId, OwnerCopy>| {
            owners.iter().any(|(owner, has)| match has {
                OwnerCopy::Unknown | OwnerCopy::Not
                    if nodes.get(owner).is_some_and(|node| node.is_away(now)) =>
                {
                    false
                }
                OwnerCopy::Unknown => {
                    nodes.get(owner).is_some_and(HintOwner::is_called)
                        || !self.is_spared(*owner, owners, now)
                }
                OwnerCopy::Not => !self.is_brought(*owner, owners, now),
                OwnerCopy::Synced | OwnerCopy::Refused => false,
            })
        };
        if self.window.values().any(is_open) {
            return;
        }
        self.left.extend(
            std::mem::take(&mut self.window)
                .into_keys()
                .map(|(home, _)| home),
        );
        let unfinished = self
            .cursor
            .filter(|_| !self.ended)
            .and_then(|(home, _)| self.left.take(&home));
        let seen = std::mem::replace(&mut self.left, unfinished.into_iter().collect());
        if seen.is_empty() {
            return;
        }
        self.postponed.extend(seen);
        let takes =
            Millis(self.passed.saturating_mul(1_000) / self.settings.revisited_per_second.max(1));
        self.all_next = self.all_next.max(self.all_since + takes);
    }
}
