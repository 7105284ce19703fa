//! Automatic membership: the leader admits, replaces, drains and removes nodes based on their
//! names.
//!
//! A node has a **name** that outlives its disk, and the **roster** lists the names that the
//! cluster is to have. [`MembershipFacts::decide`] only decides. Its changes are those that an
//! operator could ask for.
//!
//! Invariants:
//!
//! - A node without a name is never admitted, drained, replaced or removed.
//! - A member that is running is never replaced, and leaves only by a drain.
//! - An absent member is replaced or removed only if the responding members have a copy of every
//!   acknowledged record.
//! - No drain leaves fewer nodes than copies.
//! - The cluster does not shrink if the roster is missing, empty or recently changed.
//! - No drain begins during another one, and an operator's drain is never cancelled.

mod roster;
#[cfg(test)]
mod tests;

pub use roster::{Roster, RosterError};

use super::ControlState;
use crate::id::{Millis, NodeId};
use crate::placement::homes;
use crate::timing::{REMOVE_AFTER, REPLACE_AFTER};
use crate::zones::Durability;
use std::collections::{BTreeMap, BTreeSet};

/// The prefix of the control entries that store node names.
const NAME_ENTRIES: &str = "name/";

/// Returns the key of the control entry that stores a node's name.
pub fn name_entry(node: NodeId) -> String {
    format!("{NAME_ENTRIES}{node}")
}

/// The prefix of the control entries that mark a drain as automatic.
const DRAIN_ENTRIES: &str = "drain/";

/// Returns the key of the control entry that marks a node's drain as caused by the roster.
pub fn drain_entry(node: NodeId) -> String {
    format!("{DRAIN_ENTRIES}{node}")
}

impl ControlState {
    /// The name that was recorded for a node.
    pub fn name_of(&self, node: NodeId) -> Option<&str> {
        str::from_utf8(self.entry(&name_entry(node))?).ok()
    }
}

/// The leader's view of the cluster, from which it decides automatic membership changes.
#[derive(Clone, Copy, Debug)]
pub struct MembershipFacts<'a> {
    /// The current control state.
    pub state: &'a ControlState,
    /// The names that live members and candidates give for themselves.
    pub greeted: &'a BTreeMap<NodeId, String>,
    /// The live nodes that belong to no cluster yet.
    pub candidates: &'a BTreeSet<NodeId>,
    /// The members that show no sign of life, and for how long.
    pub absent: &'a BTreeMap<NodeId, Millis>,
    /// The members that answer, and report no loss or damage.
    pub intact: &'a BTreeSet<NodeId>,
    /// The roster, if there is one and it can be read.
    pub roster: Option<&'a Roster>,
    /// Whether the roster changed so recently that the change may still be a mistake.
    pub is_roster_new: bool,
    /// The members that were told to stop.
    pub stopping: &'a BTreeSet<NodeId>,
}

/// A membership change that the leader should propose next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MembershipStep {
    /// Record the name of a node.
    Name(NodeId, String),
    /// Delete the name of a node that is gone, or the mark of a drain that is over.
    Forget(String),
    /// Make this candidate node a member of the cluster.
    Admit(NodeId),
    /// Replace an absent member with the candidate that has the same name.
    Replace {
        /// The absent member.
        old: NodeId,
        /// The candidate node that replaces the absent member.
        new: NodeId,
    },
    /// Record that the coming drain of a member is automatic.
    MarkDrain(NodeId),
    /// Cancel an automatic drain.
    Keep(NodeId),
    /// Drain a member. It is removed once it holds nothing.
    Drain(NodeId),
    /// Remove an absent member.
    Remove(NodeId),
}

/// The reason why a membership change is held back, as shown to operators.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MembershipWait {
    /// The roster leaves out the name of a candidate.
    #[error("the new node {0} is not admitted: the roster does not name it")]
    Unlisted(String),
    /// Two live nodes have one name.
    #[error("the new node {0} is not admitted: node {1} is running and has the same name")]
    NameTaken(String, NodeId),
    /// An absent member may have the last copy of a record.
    #[error(
        "{name} (node {node}) is not replaced or removed, since it may have the last copy of some \
         records: {because}"
    )]
    LastCopy {
        /// The name of the absent member.
        name: String,
        /// The node id of the absent member.
        node: NodeId,
        /// Why the absent member's records may have no other copy.
        because: String,
    },
    /// The roster has a name that no member has: a node has yet to join, or a line is truncated.
    #[error("the cluster does not shrink while the roster names {0}, which is not a member")]
    UnknownName(String),
    /// The roster changed too recently to drain a node that it omits.
    #[error("the new roster leaves out {0}, which may be drained after `cluster.shrink_delay_ms`")]
    NewlyLeftOut(String),
    /// The roster omits most members, so it may be truncated.
    #[error(
        "the cluster does not shrink while the roster leaves out {left_out} of {members} members; \
         shorten it in smaller steps, or stop those nodes"
    )]
    MostLeftOut {
        /// Number of members that the roster omits.
        left_out: usize,
        /// Total number of members.
        members: usize,
    },
    /// A drain would leave fewer nodes than copies.
    #[error(
        "{name} is not drained: the cluster keeps {copies} copies, and would have only {staying} \
         of its nodes left; `stemedb node drain` overrides this"
    )]
    TooFewNodes {
        /// The name of the member that would leave the cluster.
        name: String,
        /// Number of members that would remain.
        staying: usize,
        /// The replication factor.
        copies: u8,
    },
}

/// The decision for one node: a step, `None` if nothing is due, or a reason to wait.
type NodeDecision = Result<Option<MembershipStep>, MembershipWait>;

impl MembershipFacts<'_> {
    /// The next change, and the reasons why others wait. Names are recorded first, and the cluster
    /// grows before it shrinks.
    pub fn decide(&self) -> (Option<MembershipStep>, Vec<MembershipWait>) {
        let arrivals = self.candidates.iter().map(|node| self.arrival(*node));
        let departures = self.members().map(|node| self.departure(node));
        let mut step = self.naming().or_else(|| self.unmarking());
        let mut waits = Vec::new();
        for decision in arrivals.chain(departures) {
            match decision {
                Ok(due) => step = step.or(due),
                Err(wait) => waits.push(wait),
            }
        }
        waits.dedup();
        (step, waits)
    }

    fn members(&self) -> impl Iterator<Item = NodeId> {
        self.state
            .members()
            .into_iter()
            .flat_map(BTreeMap::keys)
            .copied()
    }

    fn is_unlisted(&self, name: &str) -> bool {
        self.roster.is_some_and(|roster| roster.leaves_out(name))
    }

    /// Returns the next step that brings the recorded names in line with the reported ones. A
    /// candidate's name is recorded before admission, so that the node can be replaced however soon
    /// it dies.
    fn naming(&self) -> Option<MembershipStep> {
        let known: BTreeSet<_> = self.members().chain(self.candidates.clone()).collect();
        let mut named = self.greeted.iter().filter(|(node, _)| known.contains(node));
        let unrecorded = named.find(|(node, name)| self.state.name_of(**node) != Some(name));
        if let Some((node, name)) = unrecorded {
            return Some(MembershipStep::Name(*node, name.clone()));
        }
        let needed: BTreeSet<_> = known.into_iter().map(name_entry).collect();
        let mut entries = self.state.entries(NAME_ENTRIES);
        let (entry, _) = entries.find(|(entry, _)| !needed.contains(*entry))?;
        Some(MembershipStep::Forget(entry.to_owned()))
    }

    /// Returns a step that deletes an obsolete automatic-drain marker: one whose node is neither
    /// draining nor omitted from the roster.
    fn unmarking(&self) -> Option<MembershipStep> {
        let leaving = self
            .members()
            .filter(|node| self.unlisted_name(*node).is_some());
        let needed: BTreeSet<_> = leaving
            .chain(self.state.draining())
            .map(drain_entry)
            .collect();
        let mut entries = self.state.entries(DRAIN_ENTRIES);
        let (entry, _) = entries.find(|(entry, _)| !needed.contains(*entry))?;
        Some(MembershipStep::Forget(entry.to_owned()))
    }

    /// The name of a member, if the roster leaves it out.
    fn unlisted_name(&self, node: NodeId) -> Option<&str> {
        self.state
            .name_of(node)
            .filter(|name| self.is_unlisted(name))
    }

    fn arrival(&self, new: NodeId) -> NodeDecision {
        let Some(name) = self.greeted.get(&new) else {
            return Ok(None);
        };
        if self.is_unlisted(name) {
            return Err(MembershipWait::Unlisted(name.clone()));
        }
        let is_namesake = |node: &NodeId| *node != new && self.state.name_of(*node) == Some(name);
        let others = self.members().chain(self.candidates.iter().copied());
        let namesakes: Vec<_> = others.filter(is_namesake).collect();
        if let Some(live) = namesakes.iter().find(|it| !self.absent.contains_key(it)) {
            return Err(MembershipWait::NameTaken(name.clone(), *live));
        }
        let Some(&old) = namesakes.first() else {
            return Ok(Some(MembershipStep::Admit(new)));
        };
        self.must_have_other_copies(old, name)?;
        let is_due = self.absent.get(&old) >= Some(&REPLACE_AFTER);
        Ok(is_due.then_some(MembershipStep::Replace { old, new }))
    }

    fn departure(&self, node: NodeId) -> NodeDecision {
        let Some((roster, name)) = self.roster.zip(self.state.name_of(node)) else {
            return Ok(None);
        };
        let is_draining = |node| self.state.draining().any(|other| other == node);
        let is_marked = self.state.entry(&drain_entry(node)).is_some();
        if roster.lists(name) && is_marked && is_draining(node) {
            return Ok(Some(MembershipStep::Keep(node)));
        }
        if !roster.leaves_out(name) {
            return Ok(None);
        }
        if self.is_roster_new {
            return match is_draining(node) || self.stopping.contains(&node) {
                true => Ok(None),
                false => Err(MembershipWait::NewlyLeftOut(name.to_owned())),
            };
        }
        let stays = |node: &NodeId| self.unlisted_name(*node).is_none() && !is_draining(*node);
        let staying = self.members().filter(stays).count();
        let copies = self.copies();
        if staying < usize::from(copies) {
            return Err(MembershipWait::TooFewNodes {
                name: name.to_owned(),
                staying,
                copies,
            });
        }
        // Stopping the node confirms the roster, and the orchestrator may kill the node if it is
        // not drained.
        if !self.stopping.contains(&node) {
            self.must_be_plausible(roster)?;
        }
        let Some(absence) = self.absent.get(&node) else {
            let step = match is_marked {
                true => MembershipStep::Drain(node),
                false => MembershipStep::MarkDrain(node),
            };
            return Ok(self.state.draining().next().is_none().then_some(step));
        };
        self.must_have_other_copies(node, name)?;
        Ok((*absence >= REMOVE_AFTER).then_some(MembershipStep::Remove(node)))
    }

    /// Checks that the roster does not look truncated.
    fn must_be_plausible(&self, roster: &Roster) -> Result<(), MembershipWait> {
        let names: BTreeSet<_> = self
            .members()
            .filter_map(|it| self.state.name_of(it))
            .collect();
        if let Some(unknown) = roster
            .names()
            .iter()
            .find(|it| !names.contains(it.as_str()))
        {
            return Err(MembershipWait::UnknownName(unknown.clone()));
        }
        let members = self.members().count();
        let left_out = names.iter().filter(|name| roster.leaves_out(name)).count();
        if left_out * 2 > members {
            return Err(MembershipWait::MostLeftOut { left_out, members });
        }
        Ok(())
    }

    fn copies(&self) -> u8 {
        (self.state.settings()).map_or(1, |settings| settings.replication_factor.get())
    }

    /// Checks that the intact members have every acknowledged record of an absent one.
    fn must_have_other_copies(&self, node: NodeId, name: &str) -> Result<(), MembershipWait> {
        let wait = |because| MembershipWait::LastCopy {
            name: name.to_owned(),
            node,
            because,
        };
        let is_uncovered = |home: &_| {
            self.state.table().is_some_and(|table| {
                table.holds(node, *home)
                    && !table.readers(*home).any(|it| self.intact.contains(&it))
            })
        };
        let uncovered = homes().filter(is_uncovered).count();
        if uncovered > 0 {
            return Err(wait(format!(
                "{uncovered} of its partitions have no copy on a running, intact node"
            )));
        }
        // Any node may hold hints for an owner, so the placement table alone is not enough.
        let missing: Vec<_> = (self.members().filter(|it| !self.intact.contains(it))).collect();
        if self.could_acknowledge(&missing) {
            let missing: Vec<_> = missing.iter().map(NodeId::to_string).collect();
            return Err(wait(format!(
                "a write may have reached only {}, which are down or damaged",
                missing.join(" and ")
            )));
        }
        Ok(())
    }

    /// Whether these members suffice to acknowledge a write.
    fn could_acknowledge(&self, nodes: &[NodeId]) -> bool {
        let policy = self.state.ack_policy();
        let zones = |is_counted: &dyn Fn(&NodeId) -> bool| {
            let members = self.state.members().into_iter().flatten();
            let counted = members.filter(|(node, _)| is_counted(node));
            let zones: BTreeSet<_> = counted.map(|(_, member)| &member.zone).collect();
            zones.len()
        };
        let needs_two_zones = policy.durability == Durability::Zones && zones(&|_| true) > 1;
        nodes.len() >= usize::from(policy.copies.min(self.copies()))
            && (!needs_two_zones || zones(&|node| nodes.contains(node)) > 1)
    }
}
