//! The contents of a node's control log, for code that compares the logs of several nodes.
//!
//! This module is read-only: it takes no part in Raft and modifies no log.

use super::failure::ControlFailure;
use super::types::{Entry, LogId, Vote};
use super::wire::decode;
use cluster::NodeId;
use cluster::control::{ControlCommand, ControlState, HighWater};
use openraft::{EmptyNode, EntryPayload};
use std::collections::{BTreeMap, BTreeSet};
use storage::control::HeldControl;

/// A Raft leader id: a term and a node. At most one node leads under each id, and a greater id
/// supersedes a smaller one. One term may have several.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Leadership {
    /// The Raft term.
    pub term: u64,
    /// The node that leads.
    pub node: NodeId,
}

/// An entry of the control log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeptEntry {
    /// The leader that wrote the entry.
    pub under: Leadership,
    /// The encoded entry, as it is on disk.
    pub bytes: Vec<u8>,
    /// The entry's command; `None` for Raft's own blank and membership entries.
    pub command: Option<ControlCommand>,
    /// The new voters, if the entry changes the membership; otherwise empty. Joint consensus has
    /// two sets.
    pub voters: Vec<BTreeSet<NodeId>>,
}

/// The decoded contents of one node's Raft log, for comparison with those of other nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeptControlLog {
    /// The node's last vote, or the leader that it knows.
    pub vote: Option<Leadership>,
    /// The entries that are still in the log, by index.
    pub entries: BTreeMap<u64, KeptEntry>,
    /// Index of the last entry that this node knows to be committed; other nodes may know of more.
    pub committed: Option<u64>,
    /// The snapshot, if any: the index of its last entry, and the state after that entry.
    pub snapshot: Option<(u64, ControlState)>,
}

impl KeptControlLog {
    /// Decodes an entire control log.
    ///
    /// # Errors
    ///
    /// [`ControlFailure::Kept`] or [`ControlFailure::Ahead`] for contents that this release cannot
    /// have written.
    pub fn of(log: &HeldControl) -> Result<Self, ControlFailure> {
        let vote: Option<Vote> = log
            .vote()
            .map(decode)
            .transpose()
            .map_err(ControlFailure::Kept)?;
        let committed: Option<LogId> = match log.committed() {
            Some(committed) => decode(committed).map_err(ControlFailure::Kept)?,
            None => None,
        };
        let state = |kept: &storage::control::ControlSnapshot| {
            Ok((kept.index, ControlState::decode(&kept.state)?))
        };
        let snapshot = log
            .snapshot()
            .map(state)
            .transpose()
            .map_err(ControlFailure::Ahead)?;
        let entries = log
            .entries(..)
            .map(|(index, bytes)| Ok((index, entry(bytes)?)));
        Ok(Self {
            vote: vote.map(|vote| leadership(vote.leader_id.term, vote.leader_id.node_id)),
            entries: entries.collect::<Result<_, ControlFailure>>()?,
            committed: committed
                .map(|id| id.index)
                .max(snapshot.as_ref().map(|(index, _)| *index)),
            snapshot,
        })
    }

    /// The state after the last entry that is known to be committed.
    pub fn state(&self) -> ControlState {
        let (from, mut state) = self.snapshot.clone().unwrap_or_default();
        let committed = self.committed.unwrap_or_default();
        for (_, entry) in self
            .entries
            .iter()
            .filter(|(index, _)| (from + 1..=committed).contains(*index))
        {
            if let Some(command) = &entry.command {
                state.apply(command);
            }
        }
        state
    }

    /// Returns the log's last vote and commit index. Other nodes remember them to detect a rollback
    /// of this node's disk.
    pub fn high_water(&self) -> HighWater {
        let vote = self
            .vote
            .map_or((0, NodeId(0)), |vote| (vote.term, vote.node));
        HighWater {
            vote,
            decided: self.committed.unwrap_or_default(),
        }
    }

    /// Returns each state from the snapshot up to the last entry known to be committed. Skips
    /// states produced by time marks, which occur every second.
    pub fn states(&self) -> Vec<ControlState> {
        let (from, mut state) = self.snapshot.clone().unwrap_or_default();
        let mut states = vec![state.clone()];
        let committed = self.committed.unwrap_or_default();
        for (_, entry) in self
            .entries
            .iter()
            .filter(|(index, _)| (from + 1..=committed).contains(*index))
        {
            let Some(command) = &entry.command else {
                continue;
            };
            state.apply(command);
            if !matches!(command, ControlCommand::Mark(_)) {
                states.push(state.clone());
            }
        }
        states
    }
}

fn entry(bytes: &[u8]) -> Result<KeptEntry, ControlFailure> {
    let entry: Entry = decode(bytes).map_err(ControlFailure::Kept)?;
    let under = leadership(entry.log_id.leader_id.term, entry.log_id.leader_id.node_id);
    let mut command = None;
    let mut voters = Vec::new();
    match entry.payload {
        EntryPayload::Normal(said) => {
            command = Some(ControlCommand::decode(&said).map_err(ControlFailure::Ahead)?)
        }
        EntryPayload::Membership(members) => voters = sets_of_voters(&members),
        EntryPayload::Blank => {}
    }
    Ok(KeptEntry {
        under,
        bytes: bytes.to_vec(),
        command,
        voters,
    })
}

/// Returns the voter sets of a membership. A commit needs a majority of each set.
pub(super) fn sets_of_voters(
    members: &openraft::Membership<u64, EmptyNode>,
) -> Vec<BTreeSet<NodeId>> {
    members
        .get_joint_config()
        .iter()
        .map(|voters| voters.iter().copied().map(NodeId).collect())
        .collect()
}

fn leadership(term: u64, node: u64) -> Leadership {
    Leadership {
        term,
        node: NodeId(node),
    }
}
