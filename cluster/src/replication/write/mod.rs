//! Replicates one record to as many nodes as its partition has owners.
//!
//! [`Write`] decides and does nothing else: it never sends, sleeps or reads a clock. The caller
//! hands it [`Input`]s and carries out the [`Output`]s it appends, in order.
//!
//! It aims to store the record on as many distinct nodes as there are owners, counting hints.
//! Whenever a node fails or is late, it asks the next one. So an unreachable owner is replaced at
//! once, and an owner that responds after its stand-in counts, too. Nodes that are leaving a
//! partition in transit are sent the record as well, and count only once no other stand-in is left.
//!
//! If the durability policy involves zones, it also asks nodes until two zones have the record. For
//! a local acknowledgement it asks stand-ins in the coordinator's zone too, and replies without
//! waiting for the second zone.
//!
//! Invariants: every write replies exactly once and is done exactly once, in this order; a reply
//! counts different nodes that have synced, under any table; no node is asked twice under one
//! table; as long as a node is left to ask, there is a hint, synced or in flight, for every owner
//! that failed, is late, or is believed to be down.

#[cfg(test)]
mod tests;

use crate::id::{Millis, NodeId, TableEpoch};
use crate::placement::HomeRoute;
use crate::timing::hedge_allowance;
use crate::zones::{Durability, Topology};
use model::StoreRole;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// The timeouts of a write, and the copies that it needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Settings {
    /// Number of distinct nodes that must have synced before the write is acknowledged; at least 1.
    pub ack: usize,
    /// The zones that the acknowledged copies must span.
    pub durability: Durability,
    /// How long to wait for a near node before the next one is asked.
    pub owner_deadline: Millis,
    /// The longest time that the client waits.
    pub write_deadline: Millis,
}

/// The targets of a write, as the coordinator sees them now.
#[derive(Clone, Copy, Debug)]
pub struct WriteTargets<'a> {
    /// The epoch of the placement table from which the targets were chosen.
    pub epoch: TableEpoch,
    /// Owners and stand-ins under that table. The coordinator has its usual place among them.
    pub route: &'a HomeRoute,
    /// Nodes that are believed to be down, which are asked last.
    pub down: &'a BTreeSet<NodeId>,
    /// The zones and distances of the nodes.
    pub topology: &'a Arc<Topology>,
}

/// An event for a write's state machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Input {
    /// The given node has synced the record, as owner or as a hint, or already had it.
    Synced(NodeId),
    /// The given node will not store the record: it refused, or the call failed.
    Failed(NodeId),
    /// The given node is known to be slow. It is treated as late at once, but its response still
    /// counts.
    Slow(NodeId),
    /// A node refused because there is a newer table.
    StaleEpoch(TableEpoch),
    /// A timer tick, which lets the write check its timeouts.
    Tick,
}

/// An action that the caller performs for a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send the record to one of its owners.
    Store(NodeId),
    /// Have `holder` keep the record until every owner has it.
    Hint {
        /// The stand-in that stores the hint.
        holder: NodeId,
    },
    /// Respond to the client. Emitted exactly once.
    Reply(WriteOutcome),
    /// Get the table of this epoch or a later one, then call [`Write::reroute`].
    Refetch(TableEpoch),
    /// No output follows, and the record need not be kept in memory for this write any more.
    Done,
}

/// The result of replicating a write, as reported to the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WriteOutcome {
    /// This many different nodes have synced the record, at least [`Settings::ack`].
    Durable(usize),
    /// Too few nodes have synced the record in time. It may still become durable; sending it again
    /// is safe.
    Unavailable {
        /// How many different nodes have synced the record.
        durable: usize,
    },
}

/// The state machine that replicates one write and decides when to acknowledge it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Write {
    settings: Settings,
    reply_by: Millis,
    owners: BTreeSet<NodeId>,
    topology: Arc<Topology>,
    /// Nodes that can still be asked, the most promising first.
    candidates: VecDeque<(CandidateRank, NodeId)>,
    /// Nodes that were asked and have not answered, each with its deadline; `None` once it is late.
    waiting: BTreeMap<NodeId, Option<Millis>>,
    durable: BTreeSet<NodeId>,
    /// Nodes that were asked to store the record as a hint. They still count after the placement
    /// table changes, since hints are delivered to the current owners.
    hinted: BTreeSet<NodeId>,
    /// Nodes that are leaving the partition and were sent the record, and whether they have synced
    /// it. They hand their records over to the owners, as with hints, so they can stand in for an
    /// owner.
    leaving: BTreeMap<NodeId, bool>,
    /// The epoch of the current table, or of the newer one that was requested.
    ahead: TableEpoch,
    replied: bool,
    done: bool,
}

/// The priority of a candidate node; the lowest rank is asked first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct CandidateRank {
    is_down: bool,
    /// 0 for an owner, 1 for a stand-in, 2 for a node that is leaving the partition.
    role: u8,
}

impl Write {
    /// Starts a write: asks the owners, and a stand-in for each owner that is believed to be down.
    pub fn start(
        settings: Settings,
        targets: WriteTargets<'_>,
        now: Millis,
        out: &mut Vec<Output>,
    ) -> Self {
        let mut write = Self {
            settings: Settings {
                ack: settings.ack.max(1),
                ..settings
            },
            reply_by: now + settings.write_deadline,
            owners: BTreeSet::new(),
            topology: Arc::clone(targets.topology),
            candidates: VecDeque::new(),
            waiting: BTreeMap::new(),
            durable: BTreeSet::new(),
            hinted: BTreeSet::new(),
            leaving: BTreeMap::new(),
            ahead: targets.epoch,
            replied: false,
            done: false,
        };
        write.reroute(targets, now, out);
        write
    }

    /// Reroutes the write under a new placement table. Copies that are already synced still count;
    /// all other nodes are treated as not asked yet.
    ///
    /// Targets by an older table than the requested one are ignored. The deadline and a reply
    /// already sent do not change.
    pub fn reroute(&mut self, targets: WriteTargets<'_>, now: Millis, out: &mut Vec<Output>) {
        if self.done || targets.epoch < self.ahead {
            return;
        }
        self.ahead = targets.epoch;
        self.owners = targets.route.owners.iter().copied().collect();
        self.topology = Arc::clone(targets.topology);
        self.candidates = by_hope(targets)
            .filter(|(_, node)| !self.durable.contains(node))
            .collect();
        self.waiting.clear();
        let leaving = targets
            .route
            .leaving
            .iter()
            .filter(|node| !targets.down.contains(node));
        self.leaving = leaving
            .filter(|node| !self.durable.contains(node))
            .map(|node| (*node, false))
            .collect();
        out.extend(self.leaving.keys().map(|node| Output::Store(*node)));
        self.go_on(now, out);
    }

    /// Handles one event and appends the resulting actions to `out`. `now` must never decrease.
    pub fn handle(&mut self, input: Input, now: Millis, out: &mut Vec<Output>) {
        if self.done {
            return;
        }
        match input {
            Input::Synced(node) if self.leaves(node) => drop(self.leaving.insert(node, true)),
            Input::Failed(node) if self.leaves(node) => {
                self.leaving.remove(&node);
                self.candidates.retain(|(_, candidate)| *candidate != node);
            }
            Input::Synced(node) => {
                self.waiting.remove(&node);
                self.candidates.retain(|(_, candidate)| *candidate != node);
                self.durable.insert(node);
            }
            Input::Failed(node) => drop(self.waiting.remove(&node)),
            Input::Slow(node) => {
                if let Some(deadline) = self.waiting.get_mut(&node) {
                    *deadline = None;
                }
            }
            Input::StaleEpoch(epoch) => self.refetch(epoch, out),
            Input::Tick => {}
        }
        self.go_on(now, out);
    }

    /// The deadline for the next [`Input::Tick`]; `None` once the write is done.
    pub fn wake_at(&self) -> Option<Millis> {
        let answer = (!self.replied).then_some(self.reply_by);
        let last = self
            .waiting
            .values()
            .all(Option::is_none)
            .then_some(self.reply_by);
        let next = self
            .waiting
            .values()
            .flatten()
            .copied()
            .chain(answer)
            .chain(last)
            .min();
        next.filter(|_| !self.done)
    }

    /// The nodes that have synced the record.
    pub fn holders(&self) -> impl Iterator<Item = (NodeId, StoreRole)> {
        self.durable
            .iter()
            .map(|node| match self.hinted.contains(node) {
                true => (*node, StoreRole::Hint),
                false => (*node, StoreRole::Owned),
            })
    }

    /// Whether nodes in two zones have synced the record.
    pub fn is_in_two_zones(&self) -> bool {
        self.are_in_two_zones(self.durable.iter().copied())
    }

    fn are_in_two_zones(&self, nodes: impl Iterator<Item = NodeId>) -> bool {
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::NodesCountedAsZones) {
            return nodes.count() >= 2;
        }
        let mut zones = nodes.filter_map(|node| self.topology.zone(node));
        (zones.next()).is_some_and(|first| zones.any(|zone| zone != first))
    }

    /// Requests the newer table, once for each epoch.
    ///
    /// The node that refused keeps its deadline. If the table arrives before that, the node is
    /// asked again under it.
    fn refetch(&mut self, epoch: TableEpoch, out: &mut Vec<Output>) {
        if epoch > self.ahead {
            self.ahead = epoch;
            out.push(Output::Refetch(epoch));
        }
    }

    fn go_on(&mut self, now: Millis, out: &mut Vec<Output>) {
        for deadline in self.waiting.values_mut() {
            *deadline = deadline.filter(|deadline| now < *deadline);
        }
        self.ask(now, out);
        self.reply(now, out);
        if self.replied && (self.is_complete() || self.is_exhausted(now)) {
            self.done = true;
            out.push(Output::Done);
        }
    }

    /// Asks further nodes until enough copies are synced or expected.
    fn ask(&mut self, now: Millis, out: &mut Vec<Output>) {
        while let Some((_, node)) =
            (self.next_candidate()).and_then(|at| self.candidates.remove(at))
        {
            let sent = self.leaving.remove(&node);
            if sent == Some(true) {
                self.durable.insert(node);
            } else {
                let allowance = hedge_allowance(self.topology.distance(node));
                let deadline = now + self.settings.owner_deadline + allowance;
                self.waiting.insert(node, Some(deadline));
            }
            if self.owners.contains(&node) {
                out.push(Output::Store(node));
            } else {
                self.hinted.insert(node);
                #[cfg(feature = "planted")]
                planted::reached(planted::Decision::StandInAsked);
                #[cfg(feature = "planted")]
                if planted::is(planted::PlantedBug::StandInCountsWhenAsked) {
                    self.durable.insert(node);
                }
                out.extend(sent.is_none().then_some(Output::Hint { holder: node }));
            }
        }
    }

    /// The index in `candidates` of the next node to ask; `None` if no node is needed or left.
    fn next_candidate(&self) -> Option<usize> {
        let topology = &self.topology;
        let is_own = |node: &NodeId| !topology.is_in_other_zone(*node);
        let is_new = |node| (self.expected()).all(|it| topology.zone(it) != topology.zone(node));
        let candidates = || self.candidates.iter().copied();
        if self.wants_more() {
            // Prefer a stand-in in a zone without a copy, then one in this zone, so that the record
            // crosses zones only once.
            let best = (candidates().enumerate())
                .min_by_key(|(_, (rank, node))| (*rank, !is_new(*node), !is_own(node)));
            return best.map(|(at, _)| at);
        }
        let Settings {
            ack, durability, ..
        } = self.settings;
        let lacks_own = durability == Durability::Local
            && !self.replied
            && self.expected().filter(is_own).count() < ack;
        let lacks_zone = durability != Durability::Nodes && !self.are_in_two_zones(self.expected());
        candidates().position(|(rank, node)| {
            (lacks_own && is_own(&node) && !rank.is_down) || (lacks_zone && is_new(node))
        })
    }

    /// The nodes that were asked to store the record, and have neither responded nor timed out.
    fn in_time(&self) -> impl Iterator<Item = NodeId> {
        (self.waiting.iter()).filter_map(|(node, deadline)| deadline.map(|_| *node))
    }

    /// The nodes that have synced, and those that were asked and are not late.
    fn expected(&self) -> impl Iterator<Item = NodeId> {
        self.durable.iter().copied().chain(self.in_time())
    }

    /// Whether the record has as many copies as its partition has owners. Unless the durability is
    /// `Nodes`, the copies must also span two zones, and every owner that was asked must have
    /// responded or timed out.
    fn is_complete(&self) -> bool {
        self.copies_for_owners() >= self.owners.len()
            && (self.settings.durability == Durability::Nodes
                || (self.is_in_two_zones() && !self.in_time().any(|it| self.owners.contains(&it))))
    }

    /// Whether copies on these nodes are enough to acknowledge the write.
    fn suffice(&self, nodes: impl Iterator<Item = NodeId> + Clone) -> bool {
        nodes.clone().count() >= self.settings.ack
            && (self.settings.durability != Durability::Zones || self.are_in_two_zones(nodes))
    }

    /// Whether a second zone is preferred, and may still answer in time.
    fn awaits_second_zone(&self, now: Millis) -> bool {
        self.settings.durability == Durability::PreferZones
            && now < self.reply_by
            && !self.is_in_two_zones()
            && self.are_in_two_zones(self.expected())
    }

    /// Whether a node was sent the record only because it is leaving the partition, and does not
    /// count as a copy yet.
    fn leaves(&self, node: NodeId) -> bool {
        self.leaving.contains_key(&node)
    }

    /// Whether another node must be asked: synced and pending copies are fewer than the partition's
    /// owners, or than the client's acknowledgement needs.
    fn wants_more(&self) -> bool {
        let in_time = self.in_time().count();
        let owners = self.copies_for_owners() + in_time < self.owners.len();
        let client = !self.replied && self.durable.len() + in_time < self.settings.ack;
        owners || client
    }

    fn reply(&mut self, now: Millis, out: &mut Vec<Output>) {
        let durable = self.durable.len();
        let possible = self.durable.iter().chain(self.waiting.keys());
        let possible = possible.chain(self.candidates.iter().map(|(_, node)| node));
        let outcome = if self.suffice(self.durable.iter().copied()) && !self.awaits_second_zone(now)
        {
            WriteOutcome::Durable(durable)
        } else if !self.suffice(possible.copied()) || now >= self.reply_by {
            #[cfg(feature = "planted")]
            planted::reached(planted::Decision::WriteUnavailable);
            WriteOutcome::Unavailable { durable }
        } else {
            return;
        };
        if !std::mem::replace(&mut self.replied, true) {
            out.push(Output::Reply(outcome));
        }
    }

    /// Number of nodes that have the record as an owner or as a hint. A node that owned the
    /// partition only under an older table does not count.
    fn copies_for_owners(&self) -> usize {
        self.durable
            .iter()
            .filter(|node| self.owners.contains(node) || self.hinted.contains(node))
            .count()
    }

    /// Whether no node is left to ask, and any late ones have passed the client's deadline.
    fn is_exhausted(&self, now: Millis) -> bool {
        let all_late = self.waiting.values().all(Option::is_none) && now >= self.reply_by;
        self.next_candidate().is_none() && (self.waiting.is_empty() || all_late)
    }
}

/// All nodes, the most promising first: owners, stand-ins, leaving nodes, and then those believed
/// to be down in the same order.
fn by_hope(targets: WriteTargets<'_>) -> impl Iterator<Item = (CandidateRank, NodeId)> {
    let HomeRoute {
        owners,
        leaving,
        stand_ins,
    } = targets.route;
    [false, true].into_iter().flat_map(move |is_down| {
        (0..)
            .zip([owners, stand_ins, leaving])
            .flat_map(move |(role, nodes)| {
                let nodes =
                    (nodes.iter()).filter(move |node| targets.down.contains(node) == is_down);
                nodes.map(move |node| (CandidateRank { is_down, role }, *node))
            })
    })
}
